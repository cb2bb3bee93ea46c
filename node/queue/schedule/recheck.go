package schedule

import (
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/node/mail"
)

// The retry intervals are made for long outages, but most troubles of a host end within seconds. So a configured host is tried
// again after firstRetry, and then after twice as long each time, until the intervals are shorter. A link whose connection has
// failed does that with one connection. A link whose host defers mail for a trouble of its own does it with one message, the
// canary. As soon as any host takes a message, the mail that it has deferred for such a trouble follows.
//
// None of this is stored, so after a restart the retry intervals apply.
const (
	firstRetry = int64(time.Second / time.Millisecond)
	// anyNumber is [fault].early where only the retry budget bounds the early attempts.
	anyNumber = math.MaxInt
	// mostDoublings makes a pause longer than an hour.
	mostDoublings = 12
)

// earlyPause is the wait (ms) after the nth failure, counted from 1.
func earlyPause(n int) int64 { return firstRetry << min(max(n-1, 0), mostDoublings) }

// retriesEarly reports whether nobody has chosen the intervals of a link.
func (l *link) retriesEarly() bool { return l.by.Retry.Early && !l.hop.Options.GlitchChosen }

// configured reports whether an administrator has named the hosts of a link.
func (l *link) configured() bool { return l.hop.Kind != mail.HopMX }

// earlyRetries is the state of a link whose host defers mail for a trouble of its own.
type earlyRetries struct {
	queues   map[*queue]struct{} // those with such mail since the host last took a message
	tookAt   int64               // when it last took one (Unix ms)
	canary   *entry
	canaries int // since then
}

// deferrals has the first and the last time (Unix ms) of one kind of deferral in a queue. Entries on disk are recognised by it.
type deferrals struct{ from, until int64 }

// add extends the times to a deferral, or starts anew if the last one is longer ago than forget (ms).
func (t *deferrals) add(failed, forget int64) {
	if t.until == 0 || failed-t.until > forget {
		t.from = failed
	}
	t.until = max(t.until, failed)
}

// troubledOnDisk reports whether an entry from disk was deferred for a trouble of the host. In doubt it was not.
func (q *queue) troubledOnDisk(r Ref) bool {
	return !r.Returned() && q.trouble.covers(r.Failed) && !q.otherDeferrals.covers(r.Failed)
}

func (t deferrals) covers(failed int64) bool {
	return t.until != 0 && t.from <= failed && failed <= t.until
}

// troubled reports whether all that is left of an entry may be retried early. It becomes [Ref].Troubled.
func (l *link) troubled(r Ref, outcomes []mail.Outcome, faults []fault) (is bool) {
	if !l.retriesEarly() && l.hop.Kind != mail.HopNode {
		return false
	}
	for i := range outcomes {
		if o := &outcomes[i]; o.Result == mail.Deferred {
			invited := o.RetryAfter > 0 && l.account != nil // the pause of the account keeps it back until then
			hasRetry := r.Attempts < faults[i].early
			if is = invited || !o.Unanswered && hasRetry; !is {
				break
			}
		}
	}
	return is
}

// earliest returns the first time (Unix ms) at which a troubled entry may be retried early. An entry that has followed other
// mail in vain waits ever longer.
func (t retries) earliest(r Ref) (at int64, may bool) {
	if !r.Troubled {
		return 0, false
	}
	if r.followed {
		return r.Failed + earlyPause(r.Attempts), true
	}
	return r.Failed, true
}

// nextRound returns when a troubled entry tries all its exits again (Unix ms). Its early retries must not put that off.
func (t retries) nextRound(r Ref) int64 {
	interval := t.intervals[0].Milliseconds()
	return r.Failed + interval - max(r.Failed-r.Created, 0)%interval
}

// isEarly reports whether neither the retry schedule nor an administrator has asked for an attempt.
func (t retries) isEarly(r Ref, now int64) bool {
	return r.Troubled && r.Failed >= t.retriedAt && now < t.nextRound(r)
}

// noteDeferral records that an attempt has deferred an entry of a queue.
func (s *Scheduler) noteDeferral(q *queue, r Ref, now int64) {
	forget := 2 * s.retriesOf(q).longest(1)
	if !r.Troubled {
		q.otherDeferrals.add(r.Failed, forget)
		return
	}
	q.trouble.add(r.Failed, forget)
	q.link.earlyRetries.add(q)
	s.planCanary(q.link, now)
}

func (a *earlyRetries) add(q *queue) {
	if a.queues == nil {
		a.queues = map[*queue]struct{}{}
	}
	a.queues[q] = struct{}{}
}

func (a *earlyRetries) shift(by int64) {
	shiftTimes(min(by, 0), &a.tookAt) // like the failures of entries, with which it is compared
}

func (a *earlyRetries) sortedQueues() []*queue {
	return slices.SortedFunc(maps.Keys(a.queues), func(x, y *queue) int { return strings.Compare(x.name, y.name) })
}

// planCanary brings the attempt of one troubled entry forward, unless the link has a canary already. The entries take turns,
// because the trouble may be that of one message after all.
func (s *Scheduler) planCanary(l *link, now int64) {
	a := &l.earlyRetries
	t := a.canary
	planned := t != nil && t.queue.refs[t.ID] == t && t.queue.link == l
	if planned || !l.configured() {
		return
	}
	a.canary = nil
	var first int64
	for _, q := range a.sortedQueues() {
		retries := s.retriesOf(q)
		for _, e := range q.window.all() {
			if at, may := retries.earliest(e.Ref); may && e.Failed > a.tookAt && (a.canary == nil || at < first) {
				a.canary, first = e, at
			}
		}
	}
	if e := a.canary; e != nil {
		// Simultaneous second tries must not lengthen the backoff.
		if !e.isUnderWay() || a.canaries == 0 {
			a.canaries++
		}
		e.reset(min(e.ownAt, max(first, now+earlyPause(a.canaries))))
		s.refresh(e.queue, now)
	}
}

// endCanary must follow when an entry that was in flight has been rewritten or removed.
func (s *Scheduler) endCanary(l *link, e *entry, now int64) {
	if l.earlyRetries.canary == e {
		l.earlyRetries.canary = nil
		s.planCanary(l, now)
	}
}

// recovered records that the host of a link has taken a message, and lets its troubled mail follow.
func (s *Scheduler) recovered(l *link, now int64) {
	a := &l.earlyRetries
	if len(a.queues) == 0 {
		a.tookAt = now
		return
	}
	queues := a.sortedQueues()
	*a = earlyRetries{tookAt: now}
	for _, q := range queues {
		for _, e := range slices.Clone(q.window.all()) {
			if at := s.ready(q, e.Ref, now); e.Troubled && at < e.ownAt {
				e.reset(at)
			}
		}
		q.early = q.early || q.more
		s.refresh(q, now)
	}
}

// followHop makes a queue's deferred mail due if its next hop has become another host. The waits were meant for the old one.
func (q *queue) followHop(now int64) {
	if h := q.hop; !dials(h) && h.Kind != mail.HopLocal && h.Kind != mail.HopDrop || h.Name == q.lastHop {
		return
	}
	if q.lastHop != "" {
		q.hops++
		q.retryElsewhere(now)
	}
	q.lastHop = q.hop.Name
}

// carryEarlyRetries must follow when a queue has moved from the link old. Its troubled mail becomes due, because routing has newer
// information than the deferrals.
func (s *Scheduler) carryEarlyRetries(q *queue, old *link, now int64) {
	if _, troubled := old.earlyRetries.queues[q]; !troubled {
		return
	}
	delete(old.earlyRetries.queues, q)
	s.planCanary(old, now)
	q.link.earlyRetries.add(q)
	for _, e := range slices.Clone(q.window.all()) {
		if e.Troubled && e.at > now {
			e.reset(now)
		}
	}
}

// sooner returns the times of a queue's troubled entries, which their stored tags do not tell.
func (q *queue) sooner() (times map[mail.ID]int64) {
	if q.trouble.until == 0 {
		return nil
	}
	times = map[mail.ID]int64{}
	for _, e := range q.window.all() {
		if e.Troubled {
			times[e.ID] = e.at
		}
	}
	return times
}
