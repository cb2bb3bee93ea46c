package schedule

import (
	"cmp"
	"math"
	"slices"

	"github.com/postroad/postroad/node/mail"
)

// Act emits an EffectAction for an entry. If the entry is in flight or being written, the action waits until that is over.
// ref is the entry as the caller read it, and may be outdated.
func (s *Scheduler) Act(name string, ref Ref, o Action, now int64) Receipt {
	q := s.queues[name]
	if q == nil || s.closed {
		return ActionVoid
	}
	e := q.refs[ref.ID]
	if e == nil && !q.more {
		return ActionVoid
	}
	if e == nil {
		// The entry is only on disk, or gone. Marking it as in flight keeps a fill from handing it to a connection, so it
		// cannot change while the runner carries out the action.
		e = &entry{Ref: ref, queue: q, state: inFlight}
		s.keep(e)
		s.join(e)
		s.effect(Effect{Kind: EffectAction, Queue: name, Ref: e.Ref, Hop: q.hop, Action: o})
		return ActionStarted
	}
	e.actions = append(e.actions, o)
	if e.state != waiting {
		s.hurryReport(e)
		return ActionPending
	}
	s.withdraw(e)
	s.startAction(e)
	s.refresh(q, now)
	return ActionStarted
}

// Recall cancels the revocable actions that are pending on an entry, and returns their number. With dry, it only counts.
func (m *entries) Recall(name string, id mail.ID, dry bool) (n int) {
	q := m.queues[name]
	if q == nil || q.refs[id] == nil {
		return 0
	}
	e := q.refs[id]
	e.actions = slices.DeleteFunc(e.actions, func(o Action) bool {
		back := o.Revocable()
		if back {
			n++
		}
		if back = back && !dry; back {
			m.effect(Effect{Kind: EffectVoid, Action: o})
		}
		return back
	})
	return n
}

// Action is an operation on an entry, such as freeze or delete. The scheduler only decides when it may run.
type Action interface {
	// Revocable reports whether Recall cancels the action.
	Revocable() bool
}

// Receipt is the result of [Scheduler.Act].
type Receipt uint8

// Values of Receipt.
const (
	ActionVoid    Receipt = iota // the entry does not exist, or the scheduler is closed
	ActionStarted                // an EffectAction was emitted
	ActionPending                // an EffectAction follows when the entry is no longer busy
)

// startAction emits the next pending action of an entry that is no longer busy and is stored as e.Ref. The entry is in
// flight again afterwards. The result is false if no action is pending.
func (s *Scheduler) startAction(e *entry) bool {
	if len(e.actions) == 0 || s.closed {
		return false
	}
	o := e.actions[0]
	e.actions = e.actions[1:]
	e.state = inFlight
	e.conn = 0
	e.orphanedSince = 0
	s.keep(e)
	s.effect(Effect{Kind: EffectAction, Queue: e.queue.name, Ref: e.Ref, Hop: e.queue.hop, Action: o})
	return true
}

// Learn supplies the stored form of an entry that got an action before it was read from disk.
func (m *entries) Learn(name string, ref Ref) {
	if e := m.queues.inFlight(name, ref.ID); e != nil {
		ref.Client = cmp.Or(ref.Client, e.Client)
		e.Ref = ref
		e.queue.oldest = -1
	}
}

// Moved records that an entry was written to another queue, where it had been reserved. rest is the part that stayed in the
// old queue, or nil. Pending actions apply to both parts.
func (s *Scheduler) Moved(from, to string, next Ref, rest *Ref, now int64) {
	failedOver := false
	if e := s.queues.inFlight(from, next.ID); e != nil {
		if q := s.queues[to]; q != nil && q.refs[next.ID] != nil {
			q.refs[next.ID].actions = append(q.refs[next.ID].actions, e.actions...)
			if rest == nil {
				s.followHeld(from, q, next)
			}
			if failedOver = e.failover != nil && e.conn != 0; failedOver {
				q.refs[next.ID].failover = e.failover
				q.missed = append(q.missed, slices.DeleteFunc(slices.Clone(e.queue.missed), func(g mail.GUID) bool { return slices.Contains(q.missed, g) })...)
				q.lastErr, q.atRecipient = cmp.Or(e.failover.lastErr, q.lastErr), e.queue.atRecipient
				q.noteFailure(e.failover.lastErr, now)
			}
		}
		e.queue.leave(e.Ref)
		s.land(e, now)
		next.Client, next.Size = e.Client, e.Size
		if rest == nil {
			e.actions = nil
			s.drop(e)
			s.endCanary(e.queue.link, e, now)
		} else {
			e.Ref = *rest
			e.Client = next.Client
			s.admit(e, now)
		}
		s.refresh(e.queue, now)
	}
	s.Commit(to, next, now)
	if q := s.queues[to]; q != nil && failedOver && next.Failed != 0 {
		s.noteDeferral(q, next, now)
	}
}

// release emits an EffectRelease for each entry whose hold or deferred delivery is over. It returns when the queue's hold
// will end, or 0 if the hold has no end.
func (s *Scheduler) release(q *queue, now int64) (ends int64) {
	due := int64(math.MaxInt64)
	switch {
	case s.keepsHeld(q):
		return 0
	case q.key.Hold != "":
		until, held := s.inForce(q.key.Hold)
		if held && (until == 0 || now < until) {
			return until
		}
	case q.key.Held:
		due = now
	default:
		return 0
	}
	for !s.closed && q.window.len() > 0 && q.window.front().at <= due {
		e := q.window.front()
		s.withdraw(e)
		s.effect(Effect{Kind: EffectRelease, Queue: q.name, Ref: e.Ref, Hop: q.hop})
	}
	return 0
}
