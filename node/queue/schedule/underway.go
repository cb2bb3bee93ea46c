package schedule

import (
	"slices"
	"time"

	"github.com/postroad/postroad/node/mail"
)

// A connection takes a further message only while the work that it has under way is less than its round trip. Each message
// whose end is unanswered may arrive twice, and waits for all replies before it. A connection whose reply is overdue takes none.

// transaction is a message that a connection has taken, and that is not answered yet.
type transaction struct {
	entry    *entry
	takenAt  int64 // Unix ms
	movedAt  int64 // when it was taken, or more of it was last acknowledged (Unix ms)
	left     int64 // its bulk that is not acknowledged yet
	alone    bool  // nothing was ahead of it
	early    bool  // see retry_budget.go
	trickles bool  // its host limits it, and not the uplink
	// progress is the last report, and zero before the first.
	progress mail.TransferProgress
}

// transactions has the messages that a connection is sending, and their progress. Its times are Unix ms.
type transactions struct {
	underway    []transaction // the oldest first
	bulk        int64         // the sum of their octets that are left
	movedAt     int64         // when the connection last opened, was woken or got a reply
	pacedUntil  int64         // when Pace last let it write
	measured    bool          // a transaction has told its round trip
	carriedLong bool          // its node has acknowledged a part of a long transfer
}

func (ts *transactions) transactionOf(message mail.ID) *transaction {
	if i := slices.IndexFunc(ts.underway, func(t transaction) bool { return t.entry.ID == message }); i >= 0 {
		return &ts.underway[i]
	}
	return nil
}

// isBulky reports whether the oldest message of a connection has octets that count.
func (ts *transactions) isBulky() bool {
	return len(ts.underway) > 0 && bulk(ts.underway[0].entry.Size) > 0
}

// carriesOnlySmall looks at the sizes and not at bulk, because a large message that has arrived must still be stored.
func (ts *transactions) carriesOnlySmall() bool {
	return !slices.ContainsFunc(ts.underway, func(t transaction) bool { return t.entry.Size > smallMessage })
}

// Transfer implements [uplink.Conn].
func (ts *transactions) Transfer() (began, acked int64) {
	if len(ts.underway) == 0 {
		return 0, 0
	}
	return ts.underway[0].takenAt, ts.underway[0].progress.Acked
}

func (ts *transactions) shift(by int64) {
	shiftTimes(by, &ts.movedAt, &ts.pacedUntil)
	for i := range ts.underway {
		shiftTimes(by, &ts.underway[i].takenAt, &ts.underway[i].movedAt)
	}
}

// timed reports whether a link's mail goes to a host. Stores on this server and verdicts take all mail at once.
func (l *link) timed() bool { return dials(l.hop) && l.verdict == nil }

// begin records that a connection has taken an entry.
func (c *conn) begin(e *entry, early bool, now int64) {
	if c.link.timed() {
		c.underway = append(c.underway, transaction{entry: e, takenAt: now, movedAt: now, alone: len(c.underway) == 0, early: early})
		c.setLeft(&c.underway[len(c.underway)-1], bulk(e.Size))
	}
}

// land ends the transaction of an entry in flight, if a connection still has it.
func (s *Scheduler) land(e *entry, now int64) {
	e.probesUplink = false
	c := s.conns[e.conn]
	if c == nil {
		return
	}
	i := slices.IndexFunc(c.underway, func(t transaction) bool { return t.entry == e })
	if i < 0 {
		return
	}
	c.setLeft(&c.underway[i], 0)
	c.underway = slices.Delete(c.underway, i, i+1)
	c.movedAt = now
	if len(c.underway) == 0 {
		s.uplink.Release(c)
		s.serveUplink(missesPerSlot, now) // waiting links come before the connection's next message
	}
	s.grantTokens(c.link.budget(), now)
	s.reconsider(c, now)
	s.connect(c.link, now)
	s.resumeHalfOpen(c.link, now)
}

// ended records the end of a transaction that began with an entry, so that its connection may take the next. t has its
// measures, and is nil unless the host has answered.
func (s *Scheduler) ended(queue string, message mail.ID, t *mail.Transfer, now int64) {
	e := s.queues.inFlight(queue, message)
	if e == nil || s.conns[e.conn] == nil {
		return
	}
	c := s.conns[e.conn]
	if u := c.transactionOf(message); u != nil && t != nil {
		known := c.link.estimate
		if !t.Began.IsZero() {
			known.learn(t, e.Size, !c.measured)
			c.measured = true
		}
		if c.link.needsSlots() && !t.Split {
			s.uplink.transferred(e.Size, t.Sent.Sub(t.Began), now)
		}
		if u.alone && e.Size <= smallMessage && t.Reconnecting == 0 && !t.Split {
			known.alone.add(span(now - u.takenAt))
		}
	}
	s.land(e, now)
}

// Progressed records how far the oldest transaction of a connection has come. It returns true if the transfer should be broken.
func (s *Scheduler) Progressed(id ConnID, p mail.TransferProgress, now int64) (giveUp bool) {
	c := s.conns[id]
	if c == nil {
		return false
	}
	t := c.transactionOf(p.Message)
	if t == nil {
		return false
	}
	c.link.estimate.noteDelay(p.Line)
	c.measure(p.Line, p.Moved, now)
	s.publish(c.link.judged)
	t.progress = p
	if p.Connecting {
		t.movedAt = now
	} else if p.Moved {
		t.movedAt, c.alive = now, now
		c.setLeft(t, min(t.left, p.Size-p.Acked))
		if c.link.hop.Kind == mail.HopNode && bulk(p.Acked) > 0 {
			s.sends(c, now)
		}
		c.link.replacement.progressed(p.Acked)
	}
	if p.Rate > 0 {
		c.link.estimate.perMegabyte.add(1e6 * time.Second / time.Duration(p.Rate))
	}
	if t == &c.underway[0] && !p.Connecting && (s.leavesMuteHost(c, now) || c.givesUp(now)) {
		c.broken, c.replaced = true, c.replaced || c.hasAddress() && !c.timedOut
		return true
	}
	s.uplink.progressed(c, t, now)
	s.serveUplink(missesPerSlot, now)
	s.connect(c.link, now)
	return false
}

// Sized supplies the size of an entry that a connection has just taken from disk. It returns false if the message turns out to
// be large while the link or the uplink has no place for another large one. The caller must then return the entries.
func (s *Scheduler) Sized(queue string, message mail.ID, size int64, now int64) bool {
	e := s.queues.inFlight(queue, message)
	if e == nil || s.conns[e.conn] == nil {
		return true
	}
	c := s.conns[e.conn]
	e.Size = size
	if c.onlySmall(now) && c.link.isLarge(e) || !s.uplink.resize(c, e, now) {
		return false
	}
	if t := c.transactionOf(message); t != nil {
		c.setLeft(t, bulk(size))
		s.connect(c.link, now)
	}
	return true
}

// onlySmall reports whether a connection must leave large messages in their queues.
func (c *conn) onlySmall(now int64) bool { return !c.handedOver && c.link.fullOfLarge(now) }

// hasRoom reports whether a connection may take a message now.
func (c *conn) hasRoom(now int64) bool {
	l := c.link
	known := l.estimate
	ahead := len(c.underway)
	switch {
	case ahead == 0 || c.handedOver:
		return true
	case known.depth == 0 || now >= c.overdueAt():
		return false
	case ahead == 1 && !known.node && l.due(len(l.conns)+1, now) <= len(l.conns):
		// A foreign host may think for minutes about any message. Waiting for one reply costs less than that risk.
		return false
	}
	return time.Duration(ahead)*known.work.Duration+l.transferTime(c.bulk) <= known.worthAhead()
}

// expectedAt returns when a connection should next open, ask for mail or get a reply (Unix ms).
func (c *conn) expectedAt() int64 {
	known := c.link.estimate
	switch {
	case !c.opened:
		return c.dialledAt + known.opening.Milliseconds()
	case len(c.underway) == 0:
		return c.movedAt
	}
	t := &c.underway[0]
	return max(t.movedAt+known.reply().Milliseconds(), c.movedAt+known.work.Milliseconds()) + c.link.transferTime(t.left).Milliseconds()
}

// overdueAt returns from when nothing is expected of a connection any more (Unix ms).
func (c *conn) overdueAt() int64 {
	known := c.link.estimate
	slack := jitter
	if !c.opened {
		slack += known.opening.Duration + time.Second // which lets TCP repeat a lost packet
	} else if len(c.underway) > 0 {
		slack += min(known.reply()/4, known.patience())
	}
	return c.expectedAt() + slack.Milliseconds()
}

// starts returns how many more messages a connection is expected to begin before another one could be open.
func (c *conn) starts(now int64) int {
	if c.leaving || c.unsound() || c.lookup || now >= c.overdueAt() {
		return 0
	}
	l := c.link
	depth, each := l.estimate.pipeline()
	spare := l.estimate.patience() - span(max(c.expectedAt()-now, 0))
	if n := len(c.underway); n > 1 {
		spare -= time.Duration(n-1)*each + l.transferTime(c.bulk-c.underway[0].left)
	}
	switch {
	case !c.opened:
		spare = max(spare, 0)
	case spare < 0:
		spare -= each - 1 // so that the division rounds down
	}
	return max(depth+int(spare/each), 0)
}

func span(ms int64) time.Duration { return time.Duration(ms) * time.Millisecond }
