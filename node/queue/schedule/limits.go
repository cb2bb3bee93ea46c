package schedule

import (
	"container/heap"
	"fmt"
	"slices"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/fair"
	"github.com/postroad/postroad/node/queue/health"
)

// Connections to other hosts have three limits: of the node, of the sending virtual server, and of the destination domain. A
// connection counts in all three, and also in the limits of its site and its connector if they have any.
//
// A link that hits a limit joins the wait list of that limit, the narrowest first. The next free slot goes to the link with
// the fewest connections, then to the client whose turn it is, then to the link that has waited longest.
// While a link without any connection is waiting, other
// links make room: idle connections close at once, connections above their link's fair share close after the current
// message, and the only connection of a link closes after its turn.

// turn is how long (ms) a link may keep its only connection while links without one are waiting. It counts from the first message.
const turn = int64(10 * time.Second / time.Millisecond)

// shortTurn replaces turn where another client may be waiting.
const shortTurn = int64(2 * time.Second / time.Millisecond)

// connLimit is one connection limit, with its current use and the links that wait for it.
type connLimit struct {
	max      int // 0: none
	open     int
	asleep   int // open connections that wait for an effect
	idle     int // those of them that await no reply
	yielding int // open connections that are closing to make room
	links    int // links with at least one open connection
	// unserved is the number of waiting links without an open connection.
	unserved int
	waitList waitList
	paused   bool // set while a site waits between two messages; the limit then counts as full
	// arbiter is set for the limits of connectors. At the other limits, clients take turns by claims.
	arbiter *fair.Arbiter[*link, *lane]
	claims  fair.Claims[*link, *entry]
}

func (b *connLimit) full() bool { return b.paused || b.max > 0 && b.open >= b.max }

func (b *connLimit) turn() int64 {
	if b.arbiter != nil || b.claims.CountClients() > 1 {
		return shortTurn
	}
	return turn
}

// over reports whether more connections are open than a lowered limit allows.
func (b *connLimit) over() bool { return b.max > 0 && b.open-b.yielding > b.max }

// wanted reports whether a link without a connection waits and no other connection is about to close for it.
func (b *connLimit) wanted() bool { return b.full() && b.unserved > b.yielding }

// waitList is a heap of the links that wait for one limit; the next to be served is first.
type waitList []*link

func (l waitList) Len() int           { return len(l) }
func (l waitList) Less(i, j int) bool { return l[i].before(l[j]) }

func (l waitList) Swap(i, j int) {
	l[i], l[j] = l[j], l[i]
	l[i].waitIndex, l[j].waitIndex = i, j
}

// Push implements heap.Interface; use joinWaitList.
func (l *waitList) Push(x any) {
	k := x.(*link)
	k.waitIndex = len(*l)
	*l = append(*l, k)
}

// Pop implements heap.Interface; use leaveWaitList.
func (l *waitList) Pop() any {
	old := *l
	k := old[len(old)-1]
	old[len(old)-1] = nil
	*l = old[:len(old)-1]
	return k
}

// dials reports whether a hop is another host. Mailboxes and folders of this server do not count in the limits.
func dials(h mail.Hop) bool { return remote(h) && h.Kind != mail.HopDrop }

// connections tracks the links, their open connections and the wait lists.
type connections struct {
	*effects
	links        map[string]*link
	conns        map[ConnID]*conn
	nextID       ConnID
	estimates    estimates
	records      memory[health.Record] // by connector and address
	judges       map[mail.GUID]*judged // by connector
	traffic      map[mail.GUID]traffic // by node
	node         connLimit             // the limit for all connections to other hosts
	uplink       uplinkSlots
	arrivals     uint64 // links that ever joined a wait list
	waitingLinks int    // links on a wait list now
}

// Connections counts the connections to other hosts.
type Connections struct {
	Open  int
	Limit int // 0: none
	// Waiting is the number of links with mail that wait for a connection.
	Waiting int
}

// Connections returns the current counts.
func (c *connections) Connections() Connections {
	return Connections{Open: c.node.open, Limit: c.node.max, Waiting: c.waitingLinks}
}

// limitsOf lists the limits that hold for a link, the narrowest first.
func (c *connections) limitsOf(l *link) []*connLimit {
	if !dials(l.hop) {
		return nil
	}
	all := make([]*connLimit, 0, 3)
	if l.hop.Kind == mail.HopMX && l.hop.Domain != "" {
		all = append(all, l.by.domain(l.hop.Domain))
	}
	for t := range l.throttles {
		if l.sends() {
			all = append(all, &t.limit)
		}
	}
	return append(all, &l.by.all, &c.node)
}

// fullLimit is the limit that forbids one more connection of a link, or nil.
func (c *connections) fullLimit(l *link) *connLimit {
	for t := range l.throttles {
		if l.sends() && t.limit.full() {
			return &t.limit
		}
	}
	switch d := l.by.domains[l.hop.Domain]; {
	case !dials(l.hop):
	case l.hop.Kind == mail.HopMX && d != nil && d.full():
		return d
	case l.by.all.full():
		return &l.by.all
	case c.node.full():
		return &c.node
	}
	return nil
}

// waitsForRoom reports whether a link sends nothing because of a connection limit or a busy uplink.
func (c *connections) waitsForRoom(l *link, now int64) bool {
	return l.waitsAt != nil && len(l.conns) == 0 || l.serving(now) && c.uplink.blocks(l, now)
}

// limitText describes the limit that a link is waiting for.
func (c *connections) limitText(l *link) string {
	if l.waitsAt == nil {
		return uplinkText
	}
	whose := " to " + l.hop.Domain + l.ofSender()
	switch {
	case l.shaper != nil && l.waitsAt == &l.shaper.limit:
		whose = " that the bandwidth of connector " + l.hop.ConnectorName + " allows"
	case l.waitsAt == &c.node:
		whose = " of this server"
	case l.waitsAt == &l.by.all:
		whose = l.ofSender()
	}
	return fmt.Sprintf("all %d%s are in use", l.waitsAt.max, whose)
}

// ofSender names the virtual server whose limit it is.
func (l *link) ofSender() string {
	if l.hop.VirtualServerName == "" {
		return ""
	}
	return " of virtual server " + l.hop.VirtualServerName
}

// joinWaitList makes a link wait for a limit, unless it does so already.
func (c *connections) joinWaitList(l *link, b *connLimit) {
	if l.waitsAt == b {
		return
	}
	c.leaveOneList(l)
	if l.arrival == 0 {
		c.arrivals++
		l.arrival = c.arrivals
	}
	l.waitsAt = b
	c.waitingLinks++
	heap.Push(&b.waitList, l)
	if l.open == 0 {
		b.unserved++
		c.makeRoom(b)
	}
}

// leaveOneList takes a link off its wait list. It keeps its rank, since it may have to wait
// for another limit.
func (c *connections) leaveOneList(l *link) {
	b := l.waitsAt
	if b == nil {
		return
	}
	heap.Remove(&b.waitList, l.waitIndex)
	if l.open == 0 {
		b.unserved--
	}
	if len(b.waitList) == 0 {
		b.claims = fair.Claims[*link, *entry]{}
	}
	c.waitingLinks--
	l.waitsAt = nil
	l.by.forgetDomain(l.hop.Domain, b)
}

// leaveWaitList takes a link off its wait list and clears its rank, because it has a connection or needs none.
func (c *connections) leaveWaitList(l *link) {
	c.leaveOneList(l)
	l.arrival = 0
}

// serveWaitLists gives the free slots of the limits to the links that are next in line.
func (s *Scheduler) serveWaitLists(in []*connLimit, now int64) {
	for {
		var next *link
		for _, b := range in {
			if b.full() || len(b.waitList) == 0 {
				continue
			}
			if next == nil || b.waitList[0].before(next) {
				next = b.waitList[0]
			}
		}
		if next == nil {
			break
		}
		// A link that another limit stops only moves to that limit's list. No client spends its turn, or a search, on it.
		fewest := next.open
		if s.fullLimit(next) == nil {
			next = next.waitsAt.nextLink(next, func(l *link) bool { return l.open == fewest && s.fullLimit(l) == nil }, now)
		}
		s.leaveOneList(next)
		s.connect(next, now)
		if next.waitsAt == nil {
			next.arrival = 0
		}
	}
	for _, b := range in {
		s.makeRoom(b) // the slot may have gone to a link that already has connections
	}
}

// mustYield reports whether a connection has to close to make room for others, and marks it if so. resting means that it is idle.
func (cs *connections) mustYield(c *conn, resting bool, now int64) bool {
	for _, b := range c.countedIn {
		if b.over() || b.wanted() && c.owesSlot(b, resting, now) {
			c.yield()
			return true
		}
	}
	return false
}

// owesSlot reports whether a connection has to give its slot to a waiting link: it is idle, its link has more than its share,
// or it is the link's last connection and has had its turn.
func (c *conn) owesSlot(b *connLimit, resting bool, now int64) bool {
	l := c.link
	if resting || l.overShare(b) {
		return true
	}
	return l.open-l.leaving <= 1 && now-c.began >= b.turn()
}

// makeRoom closes the idle connections of a limit, the oldest first, as long as others need their slots.
func (cs *connections) makeRoom(b *connLimit) {
	for b.idle > 0 && (b.wanted() || b.over()) {
		var oldest *conn
		for _, c := range cs.conns {
			if !c.idle || !slices.Contains(c.countedIn, b) {
				continue
			}
			if oldest == nil || c.id < oldest.id {
				oldest = c
			}
		}
		oldest.yield()
		cs.hangUp(oldest)
	}
}

// Limits bounds the scheduler's connections and memory. A zero field means the default in parentheses.
type Limits struct {
	Window       int // entries of one queue in memory (1000)
	Held         int // entries of all queues in memory; near this number each window shrinks (100000)
	Connections  int // connections of one virtual server (1000)
	PerLink      int // connections to one next hop, unless the hop has its own limit (20)
	PerDomain    int // connections of one virtual server to the MX hosts of one domain (100)
	ProblemAfter int // broken connections after which a message is deferred (2)
	Cached       int // messages whose envelope and plan stay in memory (8192)
}

func (l Limits) WithDefaults() Limits {
	for _, f := range []struct {
		v *int
		d int
	}{
		{&l.Window, 1000}, {&l.Held, 100_000}, {&l.Connections, 1000}, {&l.PerLink, 20}, {&l.PerDomain, 100},
		{&l.ProblemAfter, 2}, {&l.Cached, 8192},
	} {
		if *f.v <= 0 {
			*f.v = f.d
		}
	}
	return l
}

// leaves reports whether a connection must close instead of taking more mail, and marks it if so. That happens when its link
// has too many connections, when its limits have changed, or when another link needs the slot.
func (cs *connections) leaves(c *conn, now int64) bool {
	l := c.link
	switch {
	case c.leaving || cs.mustYield(c, false, now):
	case c.miscounted(), !c.handedOver && l.verdict == nil && len(l.conns)-l.leaving > l.allowed():
		c.leave()
	}
	return c.leaving
}
