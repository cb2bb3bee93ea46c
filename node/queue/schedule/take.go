package schedule

import (
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/hold"
)

// Taken is one entry given to a connection.
type Taken struct {
	Queue string
	Ref   Ref
	// Connecting is how long (ms) the entry has waited for its connection to open.
	Connecting int64
	// For these, see [mail.Transaction].
	Redial    bool
	ReadMarks []mail.GUID
}

// Take returns a connection's next message: one entry, and the due entries of the same message in other queues of the link.
// It returns nil if there is nothing to send now.
func (s *Scheduler) Take(id ConnID, now int64) []Taken {
	c := s.conns[id]
	if c == nil {
		return nil
	}
	c.alive = now
	s.markOpen(c, now)
	l := c.link
	if s.closed || c.unsound() || !l.serving(now) {
		return nil
	}
	if s.leaves(c, now) || c.paused() || !c.hasRoom(now) || l.heldHalfOpen(now) {
		return nil
	}
	paid := c.paid || c.handedOver
	c.paid = false // a turn cannot be saved up
	e := s.choose(c, now)
	if e == nil {
		return nil
	}
	if !paid {
		s.pay(l, now)
	}
	c.countTurn(e, now)
	e.state = inFlight
	s.uplink.reserve(c, e, now)
	c.begin(e, s.earlyUntil(e, now) != 0, now)
	s.watchStall(c, now)
	taken := []Taken{c.carry(e, now)}
	for _, o := range s.multi[e.ID] {
		// Recipients that were deferred together are retried together, because Graph writes those of each call into the header.
		due := o.at <= now || e.Failed != 0 && o.Failed == e.Failed && o.Troubled == e.Troubled
		// The transaction tells the next node whether the message was thawed, so other recipients need their own transaction.
		if o.state == waiting && o.queue.link == l && due && o.Exempt == e.Exempt {
			s.withdraw(o)
			taken = append(taken, c.carry(o, now))
		}
	}
	for _, t := range taken {
		s.refresh(s.queues[t.Queue], now)
	}
	return taken
}

// carry gives an entry in flight to a connection.
func (c *conn) carry(e *entry, now int64) Taken {
	e.conn, e.hop = c.id, e.queue.hops
	t := Taken{Queue: e.queue.name, Ref: e.Ref, Redial: c.needsRedial(e, now), ReadMarks: e.readMarks()}
	if !c.worked && !c.handedOver {
		t.Connecting = max(c.began-max(c.dialledAt, e.at), 0)
	}
	return t
}

// choose takes a connection's next entry out of its queue, and moves the queue to the end of its ring. It returns nil if
// nothing can be sent.
func (s *Scheduler) choose(c *conn, now int64) *entry {
	l := c.link
	l.resumeDue(now)
	e := s.nextFor(c, now)
	for ; e != nil && s.withhold(e, now); e = s.nextFor(c, now) {
		s.refresh(e.queue, now)
	}
	if e == nil {
		return nil
	}
	c.meantFor = nil
	e.queue.enterRing() // its timer may not have fired yet
	s.leaveWindow(e)
	l.took(e, now)
	return e
}

func (s *Scheduler) nextFor(c *conn, now int64) *entry {
	if e := c.outOfTurn(now); e != nil && s.uplink.admits(c, e) && !(c.onlySmall(now) && c.link.isLarge(e)) {
		return e
	}
	if e := c.link.favourite(now); e != nil && s.uplink.admits(c, e) {
		return e
	}
	return s.nextInTurn(c, now)
}

// nextInTurn returns the entry that is next by the turns of priorities, queues and clients, or nil.
func (s *Scheduler) nextInTurn(c *conn, now int64) *entry {
	l, onlySmall := c.link, c.onlySmall(now)
	first := l.nextPriority()
	for i := -1; i < len(l.rings); i++ {
		priority := i
		if i < 0 {
			priority = first
		}
		r := &l.rings[priority]
		q := r.first
		for ; q != nil && (q.window.len() == 0 || q.window.front().at > now); q = r.first {
			s.refresh(q, now) // this takes the queue out of the ring
		}
		if q == nil {
			continue
		}
		var e *entry
		switch {
		case onlySmall:
			if e = l.passLarge(priority, now); e == nil {
				continue
			}
		case q.lanes == nil:
			e = l.freshFirst(q.window.front(), r, now)
		default:
			ln := l.clients[priority].Serve(now)
			e = l.freshFirst(ln.waiting.front(), ln, now)
		}
		if !s.uplink.admits(c, e) {
			e = s.uplink.firstAdmitted(c, l.sendableAt(priority, now), 0)
		}
		if e != nil {
			return e
		}
	}
	return nil
}

// tried reports whether the entry failed before, or broke a connection.
func (e *entry) tried() bool { return e.Attempts > 0 || e.broken > 0 }

// inFlight returns an entry that Take or an effect has handed out, or nil.
func (qs queues) inFlight(name string, id mail.ID) *entry {
	if q := qs[name]; q != nil {
		if e := q.refs[id]; e != nil && e.state == inFlight {
			return e
		}
	}
	return nil
}

// Gone records that an entry in flight was removed from disk.
func (s *Scheduler) Gone(name string, id mail.ID, now int64) {
	if e := s.queues.inFlight(name, id); e != nil {
		s.land(e, now)
		s.noteHandOver(e.queue)
		delete(s.noticeWaits, noticeKeyOf(e.queue, id))
		e.queue.leave(e.Ref)
		s.drop(e)
		s.endCanary(e.queue.link, e, now)
		s.refresh(e.queue, now)
	}
	s.holds.Left(hold.Entry{Queue: name, Message: id})
}

// Requeued records that an entry in flight was rewritten in its queue as ref. A non-empty why becomes the queue's last error.
func (s *Scheduler) Requeued(name string, ref Ref, why string, now int64) {
	e := s.queues.inFlight(name, ref.ID)
	if e == nil {
		return
	}
	if why != "" {
		e.queue.lastErr = why
	}
	s.land(e, now)
	q := e.queue
	q.leave(e.Ref)
	attempted := ref.Attempts > e.Attempts || e.Attempts > 0 && e.Failed == 0 && ref.Failed != 0
	ref.Client, ref.Size = e.Client, e.Size
	if attempted {
		e.broken, e.suspectAfter = 0, 0
		ref.followed = e.followed || e.Troubled && e.Failed <= q.link.earlyRetries.tookAt
	} else {
		ref.Troubled, ref.followed = e.Troubled, e.followed
	}
	if attempted && e.hop != q.hops && !q.key.Unanswered() {
		q.recheckAt = max(now, ref.Failed) + 1 // the host that has deferred it is no longer its next hop
	}
	e.Ref = ref
	s.admit(e, now)
	e.resume(now)
	if attempted || e.failover == nil || len(e.failover.tried) == 0 {
		s.endCanary(q.link, e, now)
	}
	if attempted && ref.Failed != 0 {
		s.noteDeferral(q, ref, now)
	}
	s.refresh(q, now)
}

// Return puts an entry in flight back unchanged. broke says that its connection has broken. Once Limits.ProblemAfter breaks
// count against the entry, Return leaves it in flight and returns false, and the caller must defer it.
func (s *Scheduler) Return(name string, id mail.ID, broke bool, now int64) bool {
	e := s.queues.inFlight(name, id)
	if e == nil {
		return true
	}
	blamed := broke && e.mayHaveCausedBreak()
	if blamed {
		e.broken++
		e.suspectAfter = s.nextID
	}
	s.land(e, now)
	if blamed && e.broken >= s.limits.ProblemAfter {
		return false
	}
	at := s.ready(e.queue, e.Ref, now)
	if e.conn != 0 {
		at = min(at, e.at) // it was due, perhaps as a canary
	}
	if !s.startAction(e) {
		s.place(e, at, now)
	}
	e.resume(now)
	if !broke {
		e.keepTurn()
	}
	s.refresh(e.queue, now)
	return true
}

// mayHaveCausedBreak reports whether the break of its connection counts against an entry. A host that the queue has left says nothing
// about the message. A node's crash ends all its connections, so only a connection that was dialled after the last counted break is new evidence.
func (e *entry) mayHaveCausedBreak() bool {
	sameCrash := e.queue.hop.Kind == mail.HopNode && e.conn <= e.suspectAfter
	return e.hop == e.queue.hops && !sameCrash
}

// Postpone puts an entry in flight back until a time (Unix ms), because it cannot be handled now. Nothing changes on disk.
func (s *Scheduler) Postpone(name string, id mail.ID, why string, until, now int64) {
	e := s.queues.inFlight(name, id)
	if e == nil {
		return
	}
	if why != "" {
		e.queue.lastErr = why
	}
	s.land(e, now)
	e.quietUntil = until
	if !s.startAction(e) {
		s.place(e, max(until, s.ready(e.queue, e.Ref, now)), now)
	}
	s.refresh(e.queue, now)
}
