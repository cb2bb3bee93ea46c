package schedule

import (
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codes"
)

const (
	minute = int64(time.Minute / time.Millisecond)

	maxSlowSteps = 6
	// slowEvery is the minimum time (ms) between two steps down, so that the replies to concurrent transactions count as one complaint.
	slowEvery = minute / 6
	// fasterAfter is the time (ms) without a complaint before each step up.
	fasterAfter = minute
	// slowedFor is how long (ms) a slowdown lasts without further replies. It is longer than the usual retry intervals.
	slowedFor = 30 * minute
	// A slowdown starts from at least these values, even if the site got less mail before it complained.
	leastBaseRate, leastBaseConnections = 3600, 8
	// leastRate (messages per hour) leaves enough attempts to notice that a site accepts mail again.
	leastRate = 12
	// hintsInARow is the number of different recipients deferred with 4.7.x that add up to a complaint.
	hintsInARow = 3
)

// pushback is how clearly a reply asks us to slow down.
type pushback uint8

const (
	noPushback pushback = iota
	hint                // the reply may only be about one recipient or message
	complaint
)

func pushbackOf(r *mail.Reply) pushback {
	if r == nil || r.Code/100 != 4 {
		return noPushback
	}
	switch reading := codes.Read(*r, 0); {
	case reading.Is(codes.Greylisted):
		return noPushback
	case reading.Is(codes.Throttled):
		return complaint
	case r.Status == mail.StatusDropped: // 4.4.2 is a timeout
		return noPushback
	case r.Code == 421:
		return complaint
	case r.Status.Subject == mail.StatusNoPermission.Subject:
		return hint
	}
	return noPushback
}

// slowdown halves the rate and the connections of a site with each step. It starts from the site's real traffic, because
// halving a limit that was never reached would change nothing.
type slowdown struct {
	steps                     int
	baseRate, baseConnections int
	reason                    string
	slowedAt, quietSince      int64    // Unix ms
	hints                     []string // recipients with a hint since the site last accepted a message

	// Messages in the minute that began at countedFrom, and in the one before.
	sent, sentBefore int
	countedFrom      int64
}

func (d *slowdown) count(now int64) {
	if age := now - d.countedFrom; age >= minute {
		d.sentBefore = d.sent
		d.sent = 0
		d.countedFrom = now
		if age >= 2*minute {
			d.sentBefore = 0
		}
	}
	d.sent++
}

// rate returns the slowed value of a limit of messages per hour. 0 means no limit.
func (d *slowdown) rate(limit int) int {
	if d.steps == 0 {
		return limit
	}
	base := lesser(limit, d.baseRate)
	return max(base>>d.steps, min(base, leastRate))
}

// connections returns the slowed value of a connection limit.
func (d *slowdown) connections(limit int) int {
	if d.steps == 0 {
		return limit
	}
	return max(lesser(limit, d.baseConnections)>>d.steps, 1)
}

// hinted records a hint, and reports whether the hints now add up to a complaint.
func (d *slowdown) hinted(recipient string) bool {
	if len(d.hints) < hintsInARow && !slices.Contains(d.hints, recipient) {
		d.hints = append(d.hints, recipient)
	}
	return len(d.hints) == hintsInARow
}

// complained records a complaint that came with so many open connections, and reports whether it caused a step down.
func (d *slowdown) complained(reason string, open int, now int64) bool {
	d.reason, d.quietSince = reason, now
	if d.steps == 0 {
		d.baseRate = max(60*d.sent, 60*d.sentBefore, leastBaseRate)
		d.baseConnections = max(open, leastBaseConnections)
	} else if d.steps == maxSlowSteps || now-d.slowedAt < slowEvery {
		return false
	}
	d.steps++
	d.slowedAt = now
	return true
}

// accepted records a message that the site accepted, and reports whether it caused a step up.
func (d *slowdown) accepted(now int64) bool {
	d.hints = nil
	if d.steps == 0 || now-d.quietSince < fasterAfter {
		return false
	}
	d.quietSince = now
	if d.steps--; d.steps == 0 {
		d.reason = ""
	}
	return true
}

// lapse ends a slowdown after slowedFor without a complaint or a step up, and reports whether it did.
func (d *slowdown) lapse(now int64) bool {
	if d.steps == 0 || now-d.quietSince < slowedFor {
		return false
	}
	*d = slowdown{}
	return true
}

// replied slows the site of a connection down, or speeds it up, according to the outcomes of a transaction. An accepted message
// also lets the link's troubled mail follow, and may end a hold.
func (s *Scheduler) replied(c *conn, a *Attempt, faults []fault, now int64) {
	accepted := firstDelivered(a.Outcomes) >= 0
	if accepted {
		s.recovered(c.link, now)
		s.holds.Delivered(&c.link.hop, now)
	}
	if c.link.site == nil && c.link.account == nil {
		return
	}
	s.pauseAsAsked(c.link, a.Outcomes, now)
	if accepted {
		for st := range c.link.sites {
			if st.slowdown.accepted(now) {
				s.changeSpeed(st, true, now)
			}
		}
		return
	}
	if i := slices.IndexFunc(faults, func(f fault) bool { return f.pushback != noPushback }); i >= 0 {
		s.pushedBack(c.link, &a.Outcomes[i], faults[i].pushback, a.Targets[i].Address.Key(), now)
	}
}

// maxReason bounds the stored text of a reply, because every queue of the site shows it. The longest replies of providers fit.
const maxReason = 1000

func replyText(o *mail.Outcome) string {
	text := o.Text
	if o.Reply != nil {
		text = o.Reply.String()
	}
	if o.Remote != "" {
		text = o.Remote + ": " + text
	}
	if len(text) > maxReason {
		text = strings.ToValidUTF8(text[:maxReason], "") + "..."
	}
	return text
}

// pushedBack slows the sites of a link, if that is what the outcome asks for.
func (s *Scheduler) pushedBack(l *link, o *mail.Outcome, p pushback, recipient string, now int64) {
	if p == noPushback {
		return
	}
	for st := range l.sites {
		// Any domain can list a provider's host beside its own MX hosts, and those must not slow the provider's site.
		if host, _, _ := strings.Cut(o.Remote, " "); l.hop.Kind == mail.HopMX && !st.rule.matches(host) {
			continue
		}
		if p == complaint || p == hint && st.slowdown.hinted(recipient) {
			s.slowDown(st, o, now)
		}
	}
}

func (s *Scheduler) slowDown(st *site, o *mail.Outcome, now int64) {
	if st.slowdown.complained(replyText(o), st.limit.open, now) {
		st.messages.spend(st.interval(), now)
		s.pause(st, now)
		s.changeSpeed(st, false, now)
	}
}

func (s *Scheduler) changeSpeed(st *site, faster bool, now int64) {
	s.applyRule(st, now)
	info := st.info()
	s.effect(Effect{Kind: EffectSpeed, Site: &info, OK: faster})
	s.serveWaitLists([]*connLimit{&st.limit}, now)
}
