package schedule

import (
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/fair"
	"github.com/postroad/postroad/node/queue/quota"
)

// Mail to a thousand domains has a thousand links, and TCP collapses if all of them send over one uplink at once. A low limit on
// connections would let dead and slow hosts block the others. So a connection to an MX host needs a slot to dial and to begin a
// message, and keeps it only while its packets flow. Small and bulky messages have separate pools of slots.
//
// Other next hops are few, and their own limits bound them. A bandwidth that is set replaces the slots.

const (
	// smallSlots is Postfix's default_process_limit.
	smallSlots = 100
	// leastBulkySlots fill a slow uplink. More would only leave more messages half sent. Each quick transfer adds a slot while
	// mail waits, up to mostBulkySlots, and each slower one removes a slot.
	leastBulkySlots, mostBulkySlots = 16, 128
	// A transfer is quick if it needs at most quickTransfer, or reaches quickRate octets a second.
	quickTransfer, quickRate = 2 * time.Second, 256 << 10
	// After longTransfer (ms), up to longSlots transfers leave their pool, because the slow line may be that of their host.
	longTransfer, longSlots = 15_000, 32

	// A slot is kept for startLease (ms) from a dial or the start of a message, and for flowLease from each acknowledgement.
	// The few bulky slots must get past dead hosts sooner, so a dial keeps one of them only for bulkyDialLease.
	startLease, bulkyDialLease, flowLease = 1000, 250, 3000
)

// slotPool limits the connections that send one kind of message.
type slotPool struct {
	max     int
	holders map[*conn]struct{}
	held    map[quota.Client]int
	claims  fair.Claims[*link, *entry]
}

func newSlotPool(slots int) *slotPool {
	return &slotPool{max: slots, holders: map[*conn]struct{}{}, held: map[quota.Client]int{}}
}

func (p *slotPool) full() bool { return len(p.holders) >= p.max }

// exhausted reports whether the reserve of a full pool is used up too.
func (p *slotPool) exhausted() bool { return len(p.holders) >= 2*p.max }

// admits reports whether a client may have one more slot. Its first may come from the reserve, because the transfers of
// others can take minutes.
func (p *slotPool) admits(client quota.Client) bool {
	return !p.full() || p.held[client.Whole()] == 0 && !p.exhausted()
}

// slot is a connection's part of the uplink. The zero value is none.
type slot struct {
	pool   *slotPool
	client quota.Client
	until  int64 // Unix ms
}

func (c *conn) holdSlot(p *slotPool, client quota.Client, until int64) {
	c.releaseSlot()
	client = client.Whole() // mail that has failed over from Graph may still name its mailbox
	c.slot = slot{p, client, until}
	p.holders[c] = struct{}{}
	p.held[client]++
}

func (c *conn) releaseSlot() {
	p := c.slot.pool
	if p == nil {
		return
	}
	delete(p.holders, c)
	if p.held[c.slot.client]--; p.held[c.slot.client] == 0 {
		delete(p.held, c.slot.client)
	}
	c.slot = slot{}
}

// uplink has the slots of a node. Its timer runs only while mail waits for one.
type uplink struct {
	small, bulky, long, probes *slotPool
	timer                      timer
	probedAt, nextProbe        int64 // Unix ms; see uplink_trickle.go
}

func newUplink() uplink {
	return uplink{
		small: newSlotPool(smallSlots), bulky: newSlotPool(leastBulkySlots), long: newSlotPool(longSlots), probes: newSlotPool(probeSlots),
		timer: timer{index: -1},
	}
}

func (u *uplink) pools() [4]*slotPool { return [...]*slotPool{u.small, u.bulky, u.long, u.probes} }

func (l *link) needsSlots() bool {
	return l.hop.Kind == mail.HopMX && l.sends() && !l.paced() && l.handedOver == 0
}

// restricts reports whether some mail of a link may have to wait for a slot.
func (u *uplink) restricts(l *link) bool { return (u.small.full() || u.bulky.full()) && l.needsSlots() }

// poolOf returns the pool for an entry. An entry from disk may have no size yet. It counts as bulky while those slots are scarce, or a
// restart would open a connection to every domain just to learn that its mail must wait.
func (u *uplink) poolOf(e *entry) *slotPool {
	if e.probesUplink {
		return u.probes
	}
	scarce := u.bulky.full() || u.bulky.claims.Len() > 0
	if bulk(e.Size) > 0 || e.Size == 0 && scarce {
		return u.bulky
	}
	return u.small
}

// admits reports whether an entry may begin on a connection, or on a new one if c is nil.
func (u *uplink) admits(c *conn, e *entry) bool {
	p := u.poolOf(e)
	reserved := c != nil && c.slot.pool == p && len(c.underway) == 0
	return reserved || e.probesUplink || p.admits(e.Client) || !e.queue.link.needsSlots()
}

// reserve gives a slot to a connection that is dialled or woken for an entry, or that takes it. e may be nil.
func (u *uplink) reserve(c *conn, e *entry, now int64) {
	if e == nil || !c.link.needsSlots() || c.slot.pool != nil && c.bulk > 0 {
		return
	}
	p, lease := u.poolOf(e), int64(startLease)
	if p == u.bulky && !c.opened {
		lease = bulkyDialLease
	}
	c.client = e.Client
	c.holdSlot(p, e.Client, now+lease)
}

// resize moves a connection to the right pool once the size of its new message is known. It returns false if that has no slot.
func (u *uplink) resize(c *conn, e *entry, now int64) bool {
	if bulk(e.Size) > 0 && c.slot.pool != u.bulky && !u.admits(c, e) {
		return false
	}
	u.reserve(c, e, now)
	return true
}

// progressed renews or ends the slot of a transfer. A transfer that resumes cannot wait, so it may overfill its pool.
func (u *uplink) progressed(c *conn, t *transaction, now int64) {
	until := t.movedAt + flowLease
	if t.trickles || !t.progress.Unacked || now >= until || !c.link.needsSlots() {
		c.releaseSlot()
		return
	}
	p := u.poolOf(t.entry)
	if now-t.takenAt >= longTransfer && (c.slot.pool == u.long || !u.long.full()) {
		p = u.long
	}
	c.holdSlot(p, t.entry.Client, until)
}

// transferred adapts the number of bulky slots to the time that the content of a message has needed. That is 0 if none was sent.
func (u *uplink) transferred(size int64, took time.Duration, now int64) {
	if bulk(size) == 0 || took <= 0 {
		return
	}
	p := u.bulky
	quick := took <= max(quickTransfer, time.Duration(size/quickRate)*time.Second)
	u.nextProbe = now + probeEvery
	if quick {
		u.nextProbe = now
		u.releaseTrickling(size, took, now)
	}
	if quick && p.claims.Len() > 0 {
		p.max = min(p.max+1, mostBulkySlots)
	} else {
		p.max = max(p.max-1, leastBulkySlots)
	}
}

// expire ends the leases that have run out, or that a clock step has made too long.
func (u *uplink) expire(now int64) {
	for _, p := range u.pools() {
		for c := range p.holders {
			if now >= c.slot.until || c.slot.until > now+flowLease {
				c.releaseSlot()
			}
		}
	}
}
