package schedule

import (
	"cmp"
	"iter"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/node/queue/quota"
)

// This file explains why mail waits, and keeps no mail back itself. [link.serving], [Scheduler.connect] and [Scheduler.ready] do that.
// Four readers ask [Scheduler.check] for the reasons that they care about, in their own order, and put the answers into words:
//
//   - A listing says what a queue will do next: listedReasons in status.go.
//   - A delay notice or a bounce tells the sender what went wrong: senderReasons in delay_reason.go.
//   - A forecast lists all that delays one message, and adds up the times: forecastReasons in forecast.go. A provider hold shows
//     there as the message's retry.
//   - `route explain` lists the deliberate delays that new mail would meet: newMailReasons in new_mail.go.
//
// A new reason needs a constant and a case here, and a place in the list and in the words of each reader that should name it. If a
// front end needs it as a value, give it a [Wait] too. A reason that closes a connector for some time begins in opening.go, and reaches
// the readers through closure and closureAt.

// reason is a kind of obstacle. check has the exact conditions.
type reason uint8

const (
	byShutdown reason = iota + 1

	// An administrator or a rule has stopped the mail.
	byRule
	byBlock
	byFrozenMessage
	byFrozenQueue
	byFreezePattern
	byOutboundStop

	// The next hop takes no mail now.
	byNoRoute
	byRequest   // the other side has to ask for the mail
	byNeverOpen // the connector's schedule never opens
	bySchedule
	byLinkBackoff
	byConnectionBudget // the retry budget allows no connection

	// The message is not due.
	byProviderHold  // the smart host has refused mail of the queue; new mail is still tried
	byFutureRelease // its sender has asked for a later time
	byNoticedMail   // it is a delay notice, and waits for its message
	byReport        // see round.go
	byReturn        // other nodes have sent it back
	byRetry
	byRetryBudget

	// A limit is reached.
	byClientLimit      // the client's share of a daily limit, or a limit of its sending mailbox
	byClientLimitAlone // the same for a message that would be due otherwise
	bySiteLimit        // of a site or an account, and nothing is being sent
	byConnectionLimit  // or the uplink, and nothing is being sent
	behindSiteLimit    // whether or not other mail is being sent
	behindConnections  // likewise

	byAttempt // an attempt is in progress

	// Something has gone wrong earlier, and may be over.
	afterLinkError
	afterReturn
	afterDeferrals

	// New mail would be delayed, or may be.
	ifAccountPaused
	ifOverShare
	ifMailboxPaused
	ifStreak

	endOfReasons // lets TestEveryReasonHasAReader find a reason that no reader names
)

// freezeReasons has the freezes of a whole queue first, because thawing its messages would not release them.
var freezeReasons = []reason{byFrozenQueue, byFreezePattern, byOutboundStop, byRule, byBlock, byFrozenMessage}

// obstacle is a reason that applies, with its particulars. The zero value is none.
type obstacle struct {
	reason reason
	until  int64       // when it ends (Unix ms); 0 if that is not known
	detail string      // an error, the name of a rule or a block, or the description of a connection limit
	note   ondisk.Note // who has frozen the mail and why, which senders must not see
	limits []Cause     // those of a site, an account, a client or a mailbox; one unless the reason is about new mail
	alarm  *Alarm
}

// subject is the mail that a reader asks about: one message, the front of a queue, or mail that has not come yet.
type subject struct {
	queue *queue
	link  *link  // of its next hop, even if the queue is frozen
	entry *entry // nil unless it is in memory

	client quota.Client
	who    quota.Identity // the client of new mail, or "" for any
	note   ondisk.Note    // of a message that is frozen by itself
	due    int64          // by its own retry schedule (Unix ms)

	returned bool // see [Ref.Returned]
	inFlight bool
	withheld bool // it waits for a token of the retry budget
	ready    bool // a connection could take it
}

// subjectIn returns a subject with nothing but its queue, which need not exist.
func (s *Scheduler) subjectIn(q *queue) *subject {
	l := q.link
	if l == nil || s.frozen(q) { // a frozen queue is parked on a special link
		l = s.links[q.hop.Key()]
	}
	if l == nil {
		l = &link{hop: q.hop, by: s.sender(q.hop)}
	}
	return &subject{queue: q, link: l}
}

// obstacles yields those of some reasons that apply to a subject, in the same order. It changes nothing.
func (s *Scheduler) obstacles(m *subject, now int64, among ...reason) iter.Seq[obstacle] {
	return func(yield func(obstacle) bool) {
		for _, r := range among {
			o, applies := s.check(r, m, now)
			o.reason = r
			if applies && !yield(o) {
				return
			}
		}
	}
}

// firstObstacle returns the first of some reasons that applies to a subject, or zero.
func (s *Scheduler) firstObstacle(m *subject, now int64, among ...reason) obstacle {
	for o := range s.obstacles(m, now, among...) {
		return o
	}
	return obstacle{}
}

// check reports whether a reason applies to a subject, and returns its particulars.
func (s *Scheduler) check(r reason, m *subject, now int64) (o obstacle, applies bool) {
	q, l := m.queue, m.link
	retries := m.due > now && !q.key.Held
	switch r {
	case byShutdown:
		return o, s.closed
	case byRule:
		rule := ondisk.RuleOf(q.key.Hold)
		return obstacle{detail: rule, until: s.rules[q.key.Hold], note: m.note}, rule != ""
	case byBlock:
		return obstacle{detail: ondisk.BlockOf(q.key.Hold), note: s.blocks[q.key.Hold]}, q.key.Blocked()
	case byFrozenMessage:
		return obstacle{note: m.note}, q.key.Hold != "" && ondisk.RuleOf(q.key.Hold) == "" && !q.key.Blocked()
	case byFrozenQueue:
		o.note, applies = s.frozenQueues[q.name]
	case byFreezePattern:
		if q.pattern != nil {
			return obstacle{note: q.pattern.Note}, true
		}
	case byOutboundStop:
		if s.outbound != nil && remote(q.hop) {
			return obstacle{note: *s.outbound}, true
		}

	case byNoRoute:
		return obstacle{detail: q.hop.Reason}, q.hop.Kind == mail.HopUnreachable
	case byRequest, byNeverOpen, bySchedule:
		o = l.closure(now)
		return o, o.reason == r
	case byLinkBackoff:
		return obstacle{until: l.nextTry, detail: l.lastErr}, l.nextTry > now && l.verdict == nil
	case byConnectionBudget:
		if m.ready && l.nextTry <= now && l.awaitsToken(now) {
			return obstacle{until: l.reconnectAt(now), detail: l.lastErr}, true
		}
	case byProviderHold:
		o.alarm = s.holds.AlarmOf(q.forHolds())
		return o, o.alarm != nil

	case byFutureRelease:
		return obstacle{until: m.due}, q.key.Held && !HoldsNotices(q.key)
	case byNoticedMail:
		return obstacle{until: m.due}, HoldsNotices(q.key)
	case byReport:
		return o, q.collected > 0 && q.collected == len(q.refs)
	case byReturn:
		return obstacle{until: m.due}, retries && m.returned
	case byRetry:
		return obstacle{until: m.due, detail: q.lastErr}, retries && !m.returned
	case byRetryBudget:
		if m.withheld {
			return obstacle{until: m.entry.at, detail: cmp.Or(q.lastErr, q.failure)}, true
		}

	case byClientLimit:
		c, waits := q.clientLimitCause(m.client, now)
		return obstacle{limits: []Cause{c}}, waits && !m.inFlight
	case byClientLimitAlone:
		if m.entry != nil && m.entry.waitsForShare(now) {
			c, _ := q.clientLimitCause(m.entry.Client, now)
			return obstacle{until: m.entry.at, limits: []Cause{c}}, true
		}
	case bySiteLimit, behindSiteLimit:
		if st := l.awaitedSite(); st != nil && (r == behindSiteLimit || l.allIdle()) {
			return obstacle{limits: []Cause{st.waitCause(now)}}, true
		}
	case byConnectionLimit, behindConnections:
		if s.waitsForRoom(l, now) || r == behindConnections && l.waitsAt != nil {
			return obstacle{detail: s.limitText(l)}, true
		}

	case byAttempt:
		if l.attempting(now) {
			return obstacle{detail: q.currentError()}, true
		}

	case afterLinkError:
		return obstacle{detail: l.lastErr}, l.lastErr != ""
	case afterReturn:
		return o, m.returned
	case afterDeferrals:
		return obstacle{detail: q.lastErr}, q.lastErr != ""

	case ifAccountPaused, ifOverShare, ifMailboxPaused:
		if st := s.accountFor(q.hop); st != nil {
			o.limits = st.limitsOnNewMail(r, m.who, now)
		}
		return o, len(o.limits) > 0
	case ifStreak:
		return o, s.holds.HasStreak(&q.hop) && s.holds.AlarmOf(q.forHolds()) == nil
	}
	return o, applies
}

// closure returns why the link's connector is closed now, or zero.
func (l *link) closure(now int64) obstacle {
	switch {
	case !l.closed(now):
		return obstacle{}
	case l.hop.Options.Remote:
		return obstacle{reason: byRequest}
	}
	if opens, ok := l.hop.Options.Timetable.Next(time.UnixMilli(now), true); ok {
		return obstacle{reason: bySchedule, until: opens.UnixMilli()}
	}
	return obstacle{reason: byNeverOpen}
}

// closureAt is like closure for mail that becomes due at a later time.
func (o Opening) closureAt(due int64) obstacle {
	switch at, ok := o.Chance(due); {
	case ok && at == due:
		return obstacle{}
	case ok:
		return obstacle{reason: bySchedule, until: at}
	case o.remote:
		return obstacle{reason: byRequest}
	}
	return obstacle{reason: byNeverOpen}
}

// limitsOnNewMail returns the limits of one kind for which new mail with an account would wait noticeably. who may be empty.
func (st *site) limitsOnNewMail(r reason, who quota.Identity, now int64) (limits []Cause) {
	const mostMailboxes = 5
	a := st.account
	switch r {
	case ifAccountPaused:
		if st.limit.paused && (len(st.limit.waitList) > 0 || st.timer.at > now+lingerFor) {
			limits = append(limits, st.waitCause(now))
		}
	case ifOverShare:
		for _, over := range a.holding(now) {
			if who == "" || who == over.who {
				limits = append(limits, a.shareCause(over, now))
			}
		}
	case ifMailboxPaused:
		for _, m := range a.sortedMailboxes() {
			if m.until > now+lingerFor && len(limits) < mostMailboxes {
				limits = append(limits, m.waitCause(now))
			}
		}
	}
	return limits
}
