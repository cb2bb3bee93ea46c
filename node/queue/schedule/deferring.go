package schedule

import (
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codes"
)

// excused returns the part of a queue's age (ms) for which there is evidence that its smart host is not to blame. It is the whole age
// if the host has deferred all the mail for reasons of its own. The order of the retries must not change the result.
func (q *queue) excused(now int64) int64 {
	l, j := q.link, q.link.judged
	if j == nil || !l.toSmartHost() || j.blamed() || j.told.Avoided() {
		return 0
	}
	if slices.ContainsFunc(q.key.Visited, mail.IsReadMark) { // a backup would take that mail, so somebody must decide
		return 0
	}
	if l.nextTry > now || l.failures > 0 && l.attempting(now) {
		return 0
	}
	oldest, unexplained := q.since(), now
	byRecipient := q.atRecipient && q.refs[q.suspect] == nil
	if oldest == 0 || !byRecipient && j.tookAt <= oldest {
		return 0
	}
	for _, e := range q.refs {
		explained := e.Attempts > 0 && (byRecipient || e.Created < j.tookAt) // The host has accepted other mail since this came.
		if !explained && e.state != reserved && e.Created != 0 {
			unexplained = min(unexplained, e.Created)
		}
	}
	return max(unexplained-oldest, 0)
}

// DeferringHost describes the new messages that a connector's first smart host has failed since it last accepted one. Such a host
// passes probes, and on a quiet relay it is never suspended. This is only for alerts, and moves no mail.
type DeferringHost struct {
	Connector mail.GUID
	Reply     string
	Messages  int
	// Backup is the connector, and LaterHost the smart host, that has taken its mail meanwhile. Both may be empty.
	Backup, LaterHost string

	weight   int
	ownError bool
	domain   string
	at       int64 // of the last failure of its own mail (Unix ms)
}

// blameWeight is reached by two messages, by three at RCPT, or by twelve changing domains that the host cannot find.
const blameWeight = 12

// blamed needs only one message if the host has reported an error of its own, and a backup has accepted mail since.
func (j *judged) blamed() bool {
	d := &j.deferring
	return d.weight >= blameWeight || d.ownError && (d.Backup != "" || d.LaterHost != "")
}

func (j *judged) noteFailure(c *conn, o *mail.Outcome, f fault, domain string, now int64) {
	if j == nil || c.at.rank > 0 || !c.link.toSmartHost() {
		return
	}
	d := &j.deferring
	if d.Messages == 0 { // they may date from an earlier outage
		d.Backup, d.LaterHost = "", ""
	}
	d.ownError = d.ownError || f.culprit == codes.TheHost && o.Reply != nil
	switch {
	case domain == "":
		d.weight += blameWeight / 2
	case f.culprit != codes.AnAddress || codes.Read(*o.Reply, o.Command).Is(codes.BadSender):
		d.weight += blameWeight / 3
	case domain != d.domain:
		d.weight++
	}
	d.Connector, d.Reply, d.Messages, d.domain = j.hop.Connector, replyText(o), d.Messages+1, domain
	if !ToBackup(&c.link.hop) { // a backup may get no further mail that would clear it
		d.at = now
	}
}

// DeferringHosts lists the connectors whose smart hosts are to blame, unless they have had no mail for a week.
func (s *Scheduler) DeferringHosts(now int64) (all []DeferringHost) {
	for _, connector := range sortedGUIDs(s.judges) {
		if j := s.judges[connector]; j.blamed() && now-j.deferring.at < 7*day {
			all = append(all, j.deferring)
		}
	}
	return all
}
