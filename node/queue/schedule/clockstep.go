package schedule

import (
	"time"

	"github.com/postroad/postroad/node/queue/health"
)

// The system clock can step: an administrator sets it, NTP corrects it after a boot, a
// suspended virtual machine wakes up. Durations must survive that, so retry waits keep
// their length and mail ages by the time that really passed. Times of day (schedules,
// deferred delivery, the end of a rule) follow the new clock.

// MinClockStep is the least difference (ms) that counts as a step; NTP slews smaller ones away.
const MinClockStep = 10_000

// startGrace is how long after the start no message expires. A node that was off for days, or booted with a wrong clock,
// must try each message first, and more than once, because greylisting defers the first attempt. The grace is longer than
// the glitch retries of a link.
const startGrace = int64(15 * time.Minute / time.Millisecond)

// clockStep is one step forward: by is its size in ms, and before is the time just before it.
type clockStep struct{ before, by int64 }

// clockSteps lists the forward steps since the process began, except those that a step back cancelled.
type clockSteps []clockStep

// since returns the sum of the steps after the given time.
func (j clockSteps) since(created int64) (by int64) {
	for _, one := range j {
		if created <= one.before {
			by += one.by
		}
	}
	return by
}

// with adds a step; a step back (by < 0) cancels the latest ones.
func (j clockSteps) with(by, now int64) clockSteps {
	if by > 0 {
		return append(j[:len(j):len(j)], clockStep{now - by, by})
	}
	out := append(clockSteps(nil), j...)
	for ; by < 0 && len(out) > 0; out = out[:len(out)-1] {
		last := &out[len(out)-1]
		if last.by+by > 0 {
			last.by += by
			break
		}
		by += last.by
	}
	return out
}

// ages computes the true age of mail, even if the clock was set after the mail arrived.
type ages struct {
	began int64 // when the process started (Unix ms); see startGrace
	steps clockSteps

	resumed, resumedAt int64 // see Resume
}

// Start records when the process began; see startGrace.
func (s *Scheduler) Start(now int64) {
	s.began = now
	s.setAccounts(now)
}

// Resume grants startGrace to a message that could not be sent for a while, such as one released from quarantine. Its
// entries may be only on disk, so it is identified by its creation time, and all older mail gets the grace too.
func (a *ages) Resume(created, now int64) {
	if now >= a.resumedAt+startGrace {
		a.resumed = 0
	}
	a.resumed = max(a.resumed, created+a.steps.since(created))
	a.resumedAt = now
}

// ClockStep shifts all waits after the clock stepped by so many ms (negative: back). now is
// the time by the new clock.
func (s *Scheduler) ClockStep(by, now int64) {
	s.steps = s.steps.with(by, now)
	for _, c := range s.conns {
		c.shift(by)
		if c.timer.at != 0 {
			s.timers.set(&c.timer, c.timer.at+by)
		}
	}
	for _, l := range s.links {
		l.shift(by)
		s.timers.refill(l.budget(), now)
		if l.judged == nil {
			l.addresses = newHosts()
		}
		switch {
		case l.nextTry > now:
			s.timers.set(&l.timer, l.nextTry)
		case l.timer.at != 0:
			s.timers.set(&l.timer, now) // the link must check its schedule again
		}
	}
	if s.uplink.timer.at != 0 {
		s.timers.set(&s.uplink.timer, now)
	}
	clear(s.traffic)
	s.records = memory[health.Record]{}
	for _, j := range s.judges {
		j.Shift(by)
		s.timers.refill(&j.budget, now)
		shiftTimes(by, &j.muteAt, &j.askedAt, &j.demandAt, &j.tookAt, &j.deferring.at)
		for _, a := range append(j.unresolved[:], j.resolved...) {
			a.Shift(by)
		}
		s.publish(j)
	}
	shiftTimes(by, &s.began, &s.resumed, &s.resumedAt)
	s.stepThrottles(by, now)
	s.holds.Shift(by)
	for _, q := range s.queues.sorted() {
		s.stepQueue(q, by, now)
	}
}

// shiftTimes moves the times that are set.
func shiftTimes(by int64, times ...*int64) {
	for _, at := range times {
		if *at != 0 {
			*at += by
		}
	}
}

func (s *Scheduler) stepQueue(q *queue, by, now int64) {
	q.addedAt += by
	shiftTimes(by, &q.fillSince, &q.blockedAt, &q.retriedAt, &q.forcedAt, &q.recheckAt)
	shiftTimes(by, &q.reprieve.frozenAt, &q.reprieve.thawedTo, &q.sweep.due)
	for _, e := range q.refs {
		shiftTimes(by, &e.orphanedSince, &e.quietUntil, &e.sparedUntil, &e.agesFrom)
		if e.Failed != 0 && by < 0 {
			e.Failed += by // retry intervals count from Failed, so it moves with e.at
		}
		e.begin(now)
	}
	q.deadline = 0
	for _, e := range append([]*entry(nil), q.window.all()...) {
		// After a step forward the entries are due early, which costs at most one attempt.
		if by < 0 && (!q.key.Held || HoldsNotices(q.key)) {
			e.reset(e.ownAt + by)
		}
		s.watch(e)
	}
	q.followClientLimits()
	s.refresh(q, now)
}

// begin makes an entry age from now if its creation time lies in the future, because another clock was wrong or this one was
// set back. A failure in the future is moved to now. Deferred delivery is left alone, because it ages from the time that its
// sender asked for.
func (e *entry) begin(now int64) {
	e.Failed = min(e.Failed, now)
	if e.agesFrom == 0 && e.Created > now && !e.queue.key.Held {
		e.agesFrom = now
	}
}

// SteppedSince is how far (ms) the clock stepped forward after that time.
func (a *ages) SteppedSince(created int64) int64 { return a.steps.since(created) }

// created returns when an entry began to age, corrected for clock steps.
func (a *ages) created(e *entry) int64 {
	if e.agesFrom != 0 {
		return e.agesFrom
	}
	return e.Created + a.steps.since(e.Created)
}
