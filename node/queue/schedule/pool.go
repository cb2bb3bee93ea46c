package schedule

import "slices"

// connPool has the connections of a link, and its place in the wait for a further one. Its counters are the sums of their
// [poolState]s, and change only in this file.
type connPool struct {
	conns  map[ConnID]*conn
	asleep []*conn // the last to fall asleep is last

	idle, leaving, parked int
	open                  int   // connections that count in the limits
	handedOver            int   // connections that the other side opened; while there are any, none is dialled
	bulk                  int64 // the octets that they have yet to send; see [conn.setLeft]

	waitsAt   *connLimit // the limit that the link is waiting for, or nil; see [connections.joinWaitList]
	waitIndex int        // its index in the wait list of waitsAt
	arrival   uint64     // its rank among waiting links, the lowest first; 0: none
}

// poolState is how a connection counts in its pool and in its limits.
type poolState struct {
	countedIn []*connLimit // the narrowest first
	// asleep is set while it waits for an effect, and idle if it then awaits no reply.
	asleep, idle bool
	// A leaving connection gets no more messages and will close. It is also yielding if it closes to make room for another link,
	// or parked if it waits at a suspended address, and leaves its place in the window to a healthy one.
	leaving, yielding, parked bool
}

// addConn counts a new connection.
func (cs *connections) addConn(c *conn) {
	l := c.link
	cs.conns[c.id], l.conns[c.id] = c, c
	if c.handedOver {
		l.handedOver++
		return // limits apply only to connections that this node opens
	}
	if c.countedIn = cs.limitsOf(l); len(c.countedIn) == 0 {
		return
	}
	l.open++
	for _, b := range c.countedIn {
		b.open++
		if c.aloneIn(b) {
			b.links++
		}
	}
}

// aloneIn reports whether no other connection of its link counts in a limit.
func (c *conn) aloneIn(b *connLimit) bool {
	for _, o := range c.link.conns {
		if o != c && slices.Contains(o.countedIn, b) {
			return false
		}
	}
	return true
}

// sleep records that a connection waits for an effect, unless it does already.
func (c *conn) sleep(idle bool) {
	if !c.asleep {
		c.asleep, c.idle = true, idle
		c.link.asleep = append(c.link.asleep, c)
		c.countAsleep(1)
	}
}

// rouse records that a connection sleeps no more.
func (c *conn) rouse() {
	c.countAsleep(-1)
	c.asleep, c.idle = false, false
	c.link.asleep = slices.DeleteFunc(c.link.asleep, func(o *conn) bool { return o == c })
}

func (c *conn) countAsleep(by int) {
	idle := 0
	if c.idle {
		idle = by
	}
	c.link.idle += idle
	for _, b := range c.countedIn {
		b.asleep += by
		b.idle += idle
	}
}

func (c *conn) leave() {
	c.leaving = true
	c.link.leaving++
}

// yield makes a connection close to make room.
func (c *conn) yield() {
	c.leave()
	c.yielding = true
	for _, b := range c.countedIn {
		b.yielding++
	}
}

func (c *conn) park() {
	c.leave()
	c.parked = true
	c.link.parked++
}

func (c *conn) setLeft(t *transaction, octets int64) {
	c.bulk += octets - t.left
	c.link.bulk += octets - t.left
	t.left = octets
}

// dropWork is the first step when a connection has ended. removeConn must follow, and then endHandOver if the other side opened it.
func (p *connPool) dropWork(c *conn) {
	if c.asleep {
		c.rouse()
	}
	p.bulk -= c.bulk
	if c.parked {
		p.parked--
	}
}

// removeConn forgets a connection that ended. If its link needs another, it goes to the back of the wait list.
func (cs *connections) removeConn(c *conn) {
	l := c.link
	delete(cs.conns, c.id)
	delete(l.conns, c.id)
	cs.uplink.Release(c)
	if c.leaving {
		l.leaving--
	}
	if len(c.countedIn) == 0 {
		return
	}
	cs.leaveWaitList(l)
	l.open--
	for _, b := range c.countedIn {
		b.open--
		if c.yielding {
			b.yielding--
		}
		if c.aloneIn(b) {
			b.links--
		}
	}
	l.by.forgetDomain(l.hop.Domain, c.countedIn[0])
}

func (p *connPool) endHandOver() { p.handedOver-- }

// unparked counts the connections that take a place in the link's window.
func (p *connPool) unparked() int { return len(p.conns) - p.parked }

// allIdle reports whether no connection has work, which includes a pool without any.
func (p *connPool) allIdle() bool { return len(p.conns) == p.idle }

// inUse reports whether a connection of the link is opening or has mail.
func (p *connPool) inUse() bool {
	for _, c := range p.conns {
		if !c.asleep || len(c.underway) > 0 {
			return true
		}
	}
	return false
}

// dialling counts the connections that are not open yet.
func (p *connPool) dialling() (n int) {
	for _, c := range p.conns {
		if !c.opened {
			n++
		}
	}
	return n
}

// overShare reports whether a link has more connections than its fair share of a limit.
func (p *connPool) overShare(b *connLimit) bool {
	return p.open-p.leaving > max(1, b.max/(b.links+b.unserved))
}

func (p *connPool) before(o *link) bool {
	if p.open != o.open {
		return p.open < o.open
	}
	return p.arrival < o.arrival
}

// stallText returns the reason of the link's oldest stalled connection, or "".
func (p *connPool) stallText() string {
	var oldest *conn
	for _, c := range p.conns {
		if c.stall != "" && (oldest == nil || c.id < oldest.id) {
			oldest = c
		}
	}
	if oldest == nil {
		return ""
	}
	return oldest.stall
}
