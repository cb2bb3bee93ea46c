package schedule

import (
	"cmp"
	"fmt"
	"maps"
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
	i.AlsoFrozen, i.AlsoWaits = s.alsoFrozen(q), q.alsoWaits(now)
	i.HeldUp = q.heldUp(now)
	i.Spam = s.spamIn(q, now)
	front := s.frontOf(q)
	i.explain(front, s.firstObstacle(front, now, listedReasons...), now)
	if i.OneByOne && q.key.WasReadBy(l.hop.Connector) && l.mayBeGateway() {
		i.WaitingFor += "; " + readText
	}
	if i.State == Retry && q.hop.Rules != "" {
		i.WaitingFor += "; the mail is protected by " + q.hop.Rules.AsRules()
	}
	s.explainClientLimits(q, &i, now)
	for st := range l.sites {
		st.explain(&i)
	}
	i.FailedLogin = s.holds.FailedLoginOf(q.forHolds())
	if i.Alarm = s.firstObstacle(front, now, byProviderHold).alarm; i.Alarm != nil && i.State != Frozen && i.State != Active {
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

// listedReasons are in the order of what a queue does next. Only the first that applies is shown. The limits of clients and a provider's
// hold are added to it.
var listedReasons = slices.Concat([]reason{byShutdown}, freezeReasons, []reason{
	byNoRoute, byNoticedMail, byFutureRelease, byRequest, byNeverOpen, bySchedule, byLinkBackoff, byReport, byReturn,
	byConnectionBudget, byRetryBudget, byRetry, byClientLimitAlone, bySiteLimit, byConnectionLimit, byAttempt,
})

// frontOf returns the subject that stands for a whole queue.
func (s *Scheduler) frontOf(q *queue) *subject {
	m := s.subjectIn(q)
	m.ready, m.withheld = q.inRing, q.withheld > 0 && !q.inRing
	if q.window.len() > 0 {
		m.entry = q.window.front()
		m.due, m.returned = m.entry.ownAt, m.entry.Returned()
	}
	return m
}

// explain fills in the state, the next attempt and what the queue waits for.
func (i *Info) explain(m *subject, o obstacle, now int64) {
	q, l := m.queue, m.link
	switch o.reason {
	case byShutdown:
		i.WaitingFor = "the server is stopping"
	case byFrozenQueue, byFreezePattern, byOutboundStop, byRule, byBlock, byFrozenMessage:
		i.explainFrozen(q, o)
	case byNoRoute:
		i.WaitFor(Cause{Wait: WaitRoute, Text: "a route to the destination"}, afterColon(o.detail))
	case byNoticedMail:
		i.State, i.WaitingFor, i.LastError = Scheduled, NoticeWaitText, ""
	case byFutureRelease:
		i.State = Scheduled
		i.NextAttempt = mail.TimeOf(o.until)
		i.WaitingFor = "the time that its sender asked for"
		if o.until != 0 {
			i.WaitingFor += "; the first at " + TimeText(o.until)
		}
	case byRequest, byNeverOpen, bySchedule:
		i.explainClosed(m, o)
	case byLinkBackoff:
		i.WaitingFor = fmt.Sprintf("%s at %s: %s", l.phase(), TimeText(o.until), o.detail)
		i.retry(max(m.due, o.until))
	case byReport:
		i.WaitingFor, i.LastError = collectedText, "" // no error keeps this mail here
	case byReturn:
		i.WaitingFor = fmt.Sprintf("mail that came back, at %s: %s", TimeText(o.until), returnText)
		i.retry(o.until)
	case byConnectionBudget:
		i.WaitingFor = withLastError(fmt.Sprintf("%s, which allows a connection at %s", budgetText, TimeText(o.until)), i.LastError)
		i.retry(o.until)
	case byRetryBudget:
		i.OneByOne = true
		i.WaitingFor = fmt.Sprintf("%s, as %s allows: %s", phrase.RetryOfMessages, budgetText, o.detail)
		i.retry(min(o.until, max(l.budget().timer.at, now)))
	case byRetry: // Only messages that the next hop deferred one by one are left.
		i.OneByOne = true
		i.WaitingFor = fmt.Sprintf("%s at %s%s", phrase.RetryOfMessages, TimeText(o.until), afterColon(o.detail))
		i.retry(o.until)
	case byClientLimitAlone:
		i.NextAttempt = mail.TimeOf(o.until) // explainClientLimits has the words
	case bySiteLimit:
		i.WaitFor(o.limits[0], "")
	case byConnectionLimit:
		i.WaitingFor = "a free connection: " + o.detail
	case byAttempt:
		if len(l.conns) > 0 {
			i.State = Active
			i.WaitingFor = cmp.Or(l.stallText(), l.bandwidthText(now), i.HeldUp.By)
		}
		if o.detail != "" {
			i.WaitingFor, i.LastError = withLastError(i.WaitingFor, o.detail), o.detail
		}
	}
}

// afterColon appends a detail to a sentence, unless it is empty.
func afterColon(detail string) string {
	if detail == "" {
		return ""
	}
	return ": " + detail
}

// explainFrozen fills in who stopped a queue and what lets it go.
func (i *Info) explainFrozen(q *queue, o obstacle) {
	i.State, i.Frozen, i.Whole = Frozen, o.note, o.reason == byFrozenQueue
	if q.pattern != nil {
		i.Pattern = q.pattern.Pattern.String()
	}
	const clocksStand = "; messages do not expire meanwhile"
	expiry := clocksStand
	if q.key.Hold != "" {
		expiry = "; messages are also frozen one by one, and do not expire meanwhile"
	}
	switch o.reason {
	case byRule:
		c := Cause{Wait: WaitRule, Name: o.detail, Text: "the end of rule " + o.detail, Until: o.until}
		if c.Until != 0 {
			i.NextAttempt = mail.TimeOf(c.Until)
			c.Text += " at " + TimeText(c.Until)
		}
		i.WaitFor(c, clocksStand)
	case byBlock:
		i.WaitFor(blockCause(o, "`"+UnblockCommand(o.detail)+"`: "+blockedBy(o.note)), clocksStand)
	case byFrozenMessage:
		i.WaitFor(Cause{Wait: WaitMessage, Text: "`message thaw`"}, clocksStand)
	case byFrozenQueue:
		i.WaitFor(CauseOf(o.note, WaitQueue, "`queue thaw`: "+o.note.Text()), expiry)
	case byFreezePattern:
		i.WaitFor(freezeOf(q.pattern.Pattern.wait(), o.note, q.pattern.Pattern.Flags()), expiry)
	case byOutboundStop:
		i.WaitFor(CauseOf(o.note, WaitOutbound, "`node outbound enable`: "+o.note.Text()), expiry)
	}
}

// explainClientLimits adds the limits of the first few clients or mailboxes to the reasons why a queue waits.
func (s *Scheduler) explainClientLimits(q *queue, i *Info, now int64) {
	if q.account == nil || q.lanes == nil || i.State == Active {
		return
	}
	const most = 5
	var causes []Cause
	m := s.subjectIn(q)
	for _, m.client = range slices.Sorted(maps.Keys(q.lanes.of)) {
		if o := s.firstObstacle(m, now, byClientLimit); o.reason != 0 && !slices.Contains(causes, o.limits[0]) {
			causes = append(causes, o.limits[0])
		}
		if len(causes) == most {
			break
		}
	}
	for _, c := range causes {
		if i.WaitingFor != "" {
			i.WaitingFor += "; "
		} else if c.Wait == WaitClientShare {
			i.Restrained = c.Name
		}
		i.WaitingFor += c.Text
		if c.Wait != WaitOther {
			i.Causes = append(i.Causes, c)
		}
	}
}

// holdText describes a provider hold as a reason for waiting.
func holdText(a *Alarm) string { return "the smart host, which refuses mail because " + a.Text }

// retry sets the state Retry, and the next attempt to due or to the connector's next opening after it.
func (i *Info) retry(due int64) {
	i.State = Retry
	switch o := i.Opening.closureAt(due); o.reason {
	case bySchedule:
		i.NextAttempt = mail.TimeOf(o.until)
		i.WaitingFor += fmt.Sprintf("; %s is closed then and opens at %s", i.Opening.what, TimeText(o.until))
	case byRequest:
		i.WaitingFor += "; it has to be asked for again then"
	case byNeverOpen:
		i.WaitingFor += fmt.Sprintf("; %s is never open", i.Opening.what)
	default:
		i.NextAttempt = mail.TimeOf(due)
	}
}

// explainClosed says when a link opens that its connector keeps closed, and when mail is due if that is later.
func (i *Info) explainClosed(m *subject, o obstacle) {
	if o.reason == byRequest {
		i.State = Remote
		i.WaitFor(Cause{Wait: WaitRequest, Text: "the other side to ask for its mail (ETRN, ATRN or TURN), or `queue retry`"}, "")
		return
	}
	i.State = Scheduled
	if o.reason == byNeverOpen {
		i.WaitFor(i.Opening.neverOpen(), "")
		return
	}
	at, _ := i.Opening.Chance(max(m.due, m.link.nextTry))
	i.NextAttempt = mail.TimeOf(at)
	i.WaitingFor = i.Opening.what + ", which opens at " + TimeText(o.until)
	switch {
	case m.link.nextTry > o.until:
		i.WaitingFor += fmt.Sprintf("; %s at %s", m.link.phase(), TimeText(at))
	case m.due > o.until:
		i.WaitingFor += "; retry of deferred messages at " + TimeText(at)
	}
}
