package schedule

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
)

// List describes all queues, by name. Messages counts only what is in memory.
func (s *Scheduler) List(now int64) []Info {
	out := make([]Info, 0, len(s.queues))
	for _, q := range s.queues.sorted() {
		out = append(out, s.info(q, now))
	}
	return out
}

// Info describes one queue; ok is false if there is none with that name.
func (s *Scheduler) Info(name string, now int64) (i Info, ok bool) {
	q := s.queues[name]
	if q == nil {
		return i, false
	}
	return s.info(q, now), true
}

func (s *Scheduler) info(q *queue, now int64) Info {
	l := q.link
	i := Info{
		Name: q.name, ID: ondisk.QueueID(q.name), Kind: KindOf(q.key.Destination, q.hop), Opening: l.opening(now),
		retries: s.retriesOf(q), More: q.more, Destination: q.key.Destination,
		NextHop: q.hop.Name, HopKind: q.hop.Kind, Connector: q.hop.ConnectorName, VirtualServer: q.hop.VirtualServerName,
		State: Ready, Messages: int64(len(q.refs)),
		LastError: q.lastErr, Class: ondisk.ClassText(q.key.Class), Connections: len(l.conns), Window: min(l.concurrency.window, l.perLink()),
		LastAttempt: mail.TimeOf(l.lastTry), LastHost: l.lastHost, Remote: remote(q.hop),
	}
	if oldest := q.since(); oldest != 0 {
		i.OldestAge = time.Duration(max(now-oldest, 0)) * time.Millisecond
	}
	if l.lastErr != "" {
		i.LastError = l.lastErr
	}
	if ToBackup(&q.hop) {
		i.BackupOf = q.hop.Around
	}
	i.sooner = q.sooner()
	i.HeldUp = q.heldUp(now)
	i.Spam = s.spamIn(q, now)
	s.explain(q, &i, now)
	if i.OneByOne && q.key.WasReadBy(l.hop.Connector) && l.mayBeGateway() {
		i.WaitingFor += "; " + readText
	}
	if i.State == Retry && q.hop.Rules != "" {
		i.WaitingFor += "; the mail is protected by " + q.hop.Rules.AsRules()
	}
	q.explainShares(&i, now)
	for st := range l.sites {
		st.explain(&i)
	}
	i.FailedLogin = s.holds.FailedLoginOf(q.forHolds())
	if i.Alarm = s.holds.AlarmOf(q.forHolds()); i.Alarm != nil && i.State != Frozen && i.State != Active {
		// The alarm comes first, so nobody is to blame a missing route.
		i.Causes = slices.DeleteFunc(i.Causes, func(c Cause) bool { return c.Wait == WaitRoute })
		i.WaitingFor = strings.TrimSuffix(holdText(i.Alarm)+"; "+i.WaitingFor, "; ")
	}
	if i.LastError != "" || l.attempting(now) { // Otherwise only a limit or a schedule keeps the mail.
		i.StandingError = q.standingError(now)
	}
	if i.Alarm == nil {
		i.Excused = span(q.excused(now))
	}
	return i
}

// Operators are told what a queue will do next (explain), and senders are told what went wrong (delayReason). The two
// functions therefore check the same facts in a different order. Forecast lists all that delays a single message.

// explain fills in the state, the next attempt and what the queue waits for.
func (s *Scheduler) explain(q *queue, i *Info, now int64) {
	l := q.link
	head := int64(0)
	if q.window.len() > 0 {
		head = q.window.front().ownAt
	}
	switch {
	case s.closed:
		i.WaitingFor = "the server is stopping"
	case s.frozen(q):
		s.explainFrozen(q, i)
	case q.hop.Kind == mail.HopUnreachable:
		i.WaitFor(Cause{Wait: WaitRoute, Text: "a route to the destination"}, "")
		if q.hop.Reason != "" {
			i.WaitingFor += ": " + q.hop.Reason
		}
	case HoldsNotices(q.key):
		i.State, i.WaitingFor, i.LastError = Scheduled, NoticeWaitText, ""
	case q.key.Held:
		i.State = Scheduled
		i.NextAttempt = mail.TimeOf(head)
		i.WaitingFor = "the time that its sender asked for"
		if head != 0 {
			i.WaitingFor += "; the first at " + TimeText(head)
		}
	case l.closed(now):
		l.explainClosed(i, head, now)
	case l.nextTry > now && l.verdict == nil:
		i.WaitingFor = fmt.Sprintf("%s at %s: %s", l.phase(), TimeText(l.nextTry), l.lastErr)
		i.retry(max(head, l.nextTry))
	case q.collected > 0 && q.collected == len(q.refs):
		i.WaitingFor, i.LastError = collectedText, "" // no error keeps this mail here
	case head > now && q.window.front().Returned():
		i.WaitingFor = fmt.Sprintf("mail that came back, at %s: %s", TimeText(head), returnText)
		i.retry(head)
	case l.awaitsToken(now) && q.inRing:
		i.WaitingFor = withLastError(fmt.Sprintf("%s, which allows a connection at %s", budgetText, TimeText(l.reconnectAt(now))), i.LastError)
		i.retry(l.reconnectAt(now))
	case q.withheld > 0 && !q.inRing:
		i.OneByOne = true
		i.WaitingFor = fmt.Sprintf("%s, as %s allows: %s", phrase.RetryOfMessages, budgetText, cmp.Or(q.lastErr, q.failure))
		i.retry(min(q.window.front().at, max(l.budget().timer.at, now)))
	case head > now:
		// Only messages that the next hop deferred one by one are left.
		i.OneByOne = true
		i.WaitingFor = fmt.Sprintf("%s at %s", phrase.RetryOfMessages, TimeText(head))
		if q.lastErr != "" {
			i.WaitingFor += ": " + q.lastErr
		}
		i.retry(head)
	case q.window.len() > 0 && q.window.front().waitsForShare(now):
		i.NextAttempt = mail.TimeOf(q.window.front().at) // explainShares has the words
	case l.awaitedSite() != nil && len(l.conns) == l.idle:
		i.WaitFor(l.awaitedSite().waitCause(now), "")
	case s.waitsForRoom(l, now):
		i.WaitingFor = "a free connection: " + s.limitText(l)
	case l.attempting(now):
		if len(l.conns) > 0 {
			i.State = Active
			i.WaitingFor = cmp.Or(l.stallText(), l.bandwidthText(now), i.HeldUp.By)
		}
		if err := q.currentError(); err != "" {
			i.WaitingFor, i.LastError = withLastError(i.WaitingFor, err), err
		}
	}
}

// holdText describes a provider hold as a reason for waiting.
func holdText(a *Alarm) string { return "the smart host, which refuses mail because " + a.Text }

// ofSender names the virtual server whose limit it is.
func (l *link) ofSender() string {
	if l.hop.VirtualServerName == "" {
		return ""
	}
	return " of virtual server " + l.hop.VirtualServerName
}

// retry sets the state Retry, and the next attempt to due or to the connector's next opening after it.
func (i *Info) retry(due int64) {
	i.State = Retry
	at, ok := i.Opening.Chance(due)
	if ok {
		i.NextAttempt = mail.TimeOf(at)
	}
	switch {
	case ok && at == due:
	case ok:
		i.WaitingFor += fmt.Sprintf("; %s is closed then and opens at %s", i.Opening.what, TimeText(at))
	case i.Opening.remote:
		i.WaitingFor += "; it has to be asked for again then"
	default:
		i.WaitingFor += fmt.Sprintf("; %s is never open", i.Opening.what)
	}
}

// explainClosed says when a link opens that its connector keeps closed, and when mail is due
// if that is later.
func (l *link) explainClosed(i *Info, head, now int64) {
	o := &l.hop.Options
	if o.Remote {
		i.State = Remote
		i.WaitFor(Cause{Wait: WaitRequest, Text: "the other side to ask for its mail (ETRN, ATRN or TURN), or `queue retry`"}, "")
		return
	}
	i.State = Scheduled
	opens, ok := o.Timetable.Next(time.UnixMilli(now), true)
	if !ok {
		i.WaitFor(i.Opening.neverOpen(), "")
		return
	}
	at, _ := i.Opening.Chance(max(head, l.nextTry))
	i.NextAttempt = mail.TimeOf(at)
	i.WaitingFor = i.Opening.what + ", which opens at " + TimeText(opens.UnixMilli())
	switch {
	case l.nextTry > opens.UnixMilli():
		i.WaitingFor += fmt.Sprintf("; %s at %s", l.phase(), TimeText(at))
	case head > opens.UnixMilli():
		i.WaitingFor += "; retry of deferred messages at " + TimeText(at)
	}
}

// statusCongested is RFC 3463 X.4.5, mail system congestion.
var statusCongested = mail.Status{Class: 4, Subject: 4, Detail: 5}

// StoppedText is all that senders are told of a freeze. Only administrators see its author and its reason.
const StoppedText = "stopped by an administrator"

// DelayReason tells the sender, in a delay notice or bounce, why the mail is late.
type DelayReason struct {
	Status mail.Status
	Text   string
	Tried  int64        // when its next hop was last tried, Unix ms; 0: never, or not known
	Note   *ondisk.Note // set if the queue is frozen
}

// returnText says why mail waits that came back, see [ReturnDelay].
const returnText = "other nodes send it back"

func (s *Scheduler) delayReason(q *queue, returned bool, now int64) DelayReason {
	l := q.link
	if note, frozen := s.stop(q); frozen {
		return DelayReason{Status: mail.StatusNotAccepting, Text: StoppedText, Note: &note}
	}
	t := DelayReason{Status: statusCongested, Tried: l.lastTry}
	switch {
	case q.hop.Kind == mail.HopUnreachable:
		t.Status = mail.StatusNoAnswer
		t.Text = q.hop.Reason
		if !q.hop.Status.IsZero() {
			t.Status = q.hop.Status
			t.Status.Class = 4 // the message has not failed yet
		}
	case l.lastErr != "":
		t.Status = mail.StatusNoAnswer
		t.Text = l.lastErr
	case returned:
		t.Status = mail.StatusHopCount
		t.Text = returnText
	case q.key.Held:
		t.Status = mail.StatusNotAccepting
		t.Text = "held until the time that its sender asked for"
	case l.closed(now):
		t.Status = mail.StatusNotAccepting
		t.Text = l.closedText(now)
	case l.awaitedSite() != nil:
		t.Text = "it waits for " + l.awaitedSite().waitText(now)
	case l.waitsAt != nil || s.waitsForRoom(l, now):
		t.Text = "no connection is free: " + s.limitText(l)
	case q.lastErr != "":
		t.Text = "earlier messages were deferred: " + q.lastErr
	default:
		t.Text = "its turn has not come: other mail wants the same next hop"
	}
	return t
}

// closedText says to senders why a link is closed.
func (l *link) closedText(now int64) string {
	if l.hop.Options.Remote {
		return "the other side has not asked for its mail, which waits for that"
	}
	opens, ok := l.hop.Options.Timetable.Next(time.UnixMilli(now), true)
	if !ok {
		return l.opening(now).what + " is never open"
	}
	return l.opening(now).what + " is closed until " + TimeText(opens.UnixMilli())
}
