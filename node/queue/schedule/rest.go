package schedule

import (
	"slices"

	"github.com/postroad/postroad/node/mail"
)

// A connection that gets no message goes to sleep until an effect wakes it. It is idle unless it awaits a reply, or the
// uplink for its first message. An idle connection is closed to make room for another link; see also uplink_yield.go.

// Rest tells a connection what to do when it has got no message.
type Rest uint8

// Results of Idle.
const (
	RestSleep Rest = iota // wait for an EffectWake or EffectHangUp
	RestAgain             // call Take again, because mail is due
	RestClose             // close the connection
)

// Idle records that a connection has nothing to send and is willing to stay open.
func (s *Scheduler) Idle(id ConnID, now int64) Rest {
	c := s.conns[id]
	if c == nil || s.closed || s.leaves(c, now) {
		return RestClose
	}
	l := c.link
	if c.unsound() || l.verdict != nil || l.closed(now) {
		return RestClose
	}
	due := l.backlog > 0 && l.serving(now) && l.due(1, now) > 0 && !l.heldHalfOpen(now)
	idle := len(c.underway) == 0
	if due && !c.paused() && c.hasRoom(now) {
		if _, ok := s.askUplink(l, c, now); ok {
			c.calledAt = now
			return RestAgain
		}
		c.awaitedUplink = true
		idle = idle && c.worked // if it made room, the next connection would only wait in its place
	}
	if len(c.underway) == 0 {
		s.uplink.Release(c)
	}
	surplus := idle && l.needsSlots() && s.uplink.Crowded()
	drained := !due && (surplus || l.forcedAndDrained(now))
	if drained || idle && s.mustYield(c, true, now) || c.pausedLong(now) {
		return RestClose
	}
	if due && c.paused() {
		s.joinWaitList(l, &l.pausedBy().limit)
	}
	if idle {
		c.alive = now
	}
	c.sleep(idle)
	return RestSleep
}

// hangUp tells a sleeping connection to close. It still waits for its replies.
func (f *effects) hangUp(c *conn) {
	c.rouse()
	f.effect(Effect{Kind: EffectHangUp, Conn: c.id})
}

// hangUpAll tells all sleeping connections of a link to close.
func (f *effects) hangUpAll(l *link) {
	for len(l.asleep) > 0 {
		f.hangUp(l.asleep[len(l.asleep)-1])
	}
}

// reconsider decides anew about a sleeping connection that has got a reply.
func (s *Scheduler) reconsider(c *conn, now int64) {
	if !c.asleep {
		return
	}
	c.rouse()
	switch s.Idle(c.id, now) {
	case RestAgain:
		s.effect(Effect{Kind: EffectWake, Conn: c.id})
	case RestClose:
		s.effect(Effect{Kind: EffectHangUp, Conn: c.id})
	}
}

// sleeper returns the sleeping connection that should take the link's next message, or nil if none has room. That is the one
// with the least under way. Of equals it is the one that was used last, so that the others can time out. On a link that
// gathers batches, the last used connection with room comes first, unless it carries a large message or the next one is large.
func (l *link) sleeper(now int64) (best *conn) {
	next := l.head()
	gathers := l.gathersBatches() && next != nil && next.Size <= smallMessage
	for _, c := range slices.Backward(l.asleep) {
		if gathers && c.hasRoom(now) && c.carriesOnlySmall() {
			return c
		}
		if (best == nil || len(c.underway) < len(best.underway)) && c.hasRoom(now) {
			best = c
		}
	}
	return best
}

// gathersBatches reports whether small messages should share a connection while others are idle. A node stores all that has
// arrived on a connection with one sync and answers it with one write, so spreading the mail multiplies that work. Joining a
// batch can cost a message the wait for one more reply, which only a quick node makes negligible.
func (l *link) gathersBatches() bool { return l.hop.Kind == mail.HopNode && l.estimate.lead() < jitter }

// collectedBy returns by when (Unix ms) the connections that were just woken should have taken all due mail, or 0 if the mail needs
// another one. Without it, each message of a burst would wake a connection of its own. A writer can block, so the time is short.
func (l *link) collectedBy(now int64) int64 {
	if !l.gathersBatches() {
		return 0
	}
	room, by := 0, now+jitter.Milliseconds()
	for _, c := range l.conns {
		lateAt := c.calledAt + jitter.Milliseconds()
		willAsk := !c.asleep && now < lateAt && !c.leaving && !c.unsound()
		if willAsk && c.hasRoom(now) && c.carriesOnlySmall() {
			room += max(l.estimate.depth-len(c.underway), 0)
			by = min(by, lateAt)
		}
	}
	if room == 0 || l.due(room+1, now) > room {
		return 0
	}
	return by
}

// wake has a sleeping connection take mail, as soon as the link's site and the uplink allow it.
func (s *Scheduler) wake(c *conn, now int64) {
	l := c.link
	if st := l.pausedBy(); st != nil {
		s.joinWaitList(l, &st.limit)
		return
	}
	e, ok := s.askUplink(l, c, now)
	if !ok {
		s.leaveWaitList(l)
		return
	}
	s.uplink.reserve(c, e, now)
	if len(c.underway) == 0 {
		c.movedAt = now
	}
	c.rouse()
	c.calledAt = now
	c.paid = s.pay(l, now)
	s.effect(Effect{Kind: EffectWake, Conn: c.id})
}

// pausedLong reports whether a connection has to wait for longer than an idle one stays open.
func (c *conn) pausedLong(now int64) bool {
	return c.paused() && c.link.pausedBy().timer.at > now+lingerFor
}

// Unidle records that a connection has stopped waiting for mail. It reports whether an EffectWake or EffectHangUp was
// already emitted for it.
func (cs *connections) Unidle(id ConnID) bool {
	c := cs.conns[id]
	if c == nil || !c.asleep {
		return true
	}
	c.rouse()
	return false
}
