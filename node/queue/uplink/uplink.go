// Package uplink limits how many connections to MX hosts send at once.
//
// Mail to a thousand domains has a thousand links, and TCP collapses if all of them send over one uplink at once. A low limit on
// connections would let dead and slow hosts block the others. So a connection needs a slot to dial and to begin a message, and keeps
// it only while its packets flow. Mail that finds no slot files a claim, and the clients get the free slots in turn.
//
// The package is pure, and its times are Unix ms. The scheduler decides which connections need slots.
package uplink

import (
	"time"

	"github.com/postroad/postroad/node/queue/fair"
	"github.com/postroad/postroad/node/queue/quota"
)

const (
	// SmallMessage is the size up to which a message needs no noticeable time on the network.
	SmallMessage = 64 << 10
	// SmallSlots is Postfix's default_process_limit.
	SmallSlots = 100
	// LeastBulkySlots fill a slow uplink. More would only leave more messages half sent. Each quick transfer adds a slot while
	// mail waits, up to mostBulkySlots, and each slower one removes a slot.
	LeastBulkySlots, mostBulkySlots = 16, 128
	// A transfer is quick if it needs at most quickTransfer, or reaches quickRate octets a second.
	quickTransfer, quickRate = 2 * time.Second, 256 << 10
	// After longTransfer (ms), up to longSlots transfers leave their pool, because the slow network may be that of their host.
	longTransfer, longSlots = 15_000, 32

	// A slot is kept for startLease (ms) from a dial or the start of a message, and for flowLease from each acknowledgement.
	// The few bulky slots must get past dead hosts sooner, so a dial keeps one of them only for bulkyDialLease.
	startLease, bulkyDialLease, flowLease = 1000, 250, 3000
)

// Pool is a kind of slot, and so the state of a connection at the uplink.
//
//	None ── Reserve, Renew ──▶ Small, Bulky, Probes ── Renew ──▶ Long
//	     ◀── Release, Expire, Renew, Transferred ── any other
type Pool uint8

// Pools. Mail waits only for Small and Bulky.
const (
	None Pool = iota
	Small
	Bulky
	Long   // transfers that have taken longTransfer
	Probes // see trickle.go
	Pools  // their number
)

// Message describes a message that wants a slot.
type Message struct {
	Client quota.Client
	Size   int64 // 0 while it is not known
	Probe  bool  // see [Uplink.Probing]
}

// Conn is a connection.
type Conn interface {
	comparable
	// Transfer returns when its oldest transaction began, and how many octets are acknowledged. Both are 0 without one.
	Transfer() (began, acked int64)
}

// Uplink has the slots of a node. K and E are those of [fair.Claims].
//
// A connection has at most one slot, and each slot has a lease that ends within flowLease. A pool counts exactly the slots that name
// it. It may be fuller than its size: each client may have one slot of a reserve, and a transfer that resumes cannot wait.
type Uplink[C Conn, K, E comparable] struct {
	slots               map[C]slot
	pools               [Pools]pool
	claims              [Pools]fair.Claims[K, E]
	probedAt, nextProbe int64
}

type slot struct {
	pool   Pool
	client quota.Client
	until  int64
}

type pool struct {
	size, used int
	usedBy     map[quota.Client]int // has no zeros
}

func (p *pool) full() bool { return p.used >= p.size }

// exhausted reports whether the reserve of a full pool is used up too.
func (p *pool) exhausted() bool { return p.used >= 2*p.size }

// admits reports whether a client may have one more slot. Its first may come from the reserve, because the transfers of
// others can take minutes.
func (p *pool) admits(client quota.Client) bool {
	return !p.full() || p.usedBy[client.Whole()] == 0 && !p.exhausted()
}

// New returns an idle uplink with so many slots for small messages.
func New[C Conn, K, E comparable](smallSlots int) *Uplink[C, K, E] {
	u := &Uplink[C, K, E]{slots: map[C]slot{}}
	for p, size := range [Pools]int{Small: smallSlots, Bulky: LeastBulkySlots, Long: longSlots, Probes: probeSlots} {
		u.pools[p] = pool{size: size, usedBy: map[quota.Client]int{}}
	}
	return u
}

// PoolFor returns the pool for a message. One from disk may have no size yet. It counts as bulky while those slots are scarce, or a
// restart would open a connection to every domain just to learn that its mail must wait.
func (u *Uplink[C, K, E]) PoolFor(m Message) Pool {
	switch {
	case m.Probe:
		return Probes
	case m.Size > SmallMessage, m.Size == 0 && (u.pools[Bulky].full() || u.claims[Bulky].Len() > 0):
		return Bulky
	}
	return Small
}

// Admits reports whether a message may have a further slot.
func (u *Uplink[C, K, E]) Admits(m Message) bool {
	return m.Probe || u.pools[u.PoolFor(m)].admits(m.Client)
}

// Reserve gives a slot to a connection that is dialled or woken for a message, or that takes it.
func (u *Uplink[C, K, E]) Reserve(c C, m Message, open bool, now int64) {
	p, lease := u.PoolFor(m), int64(startLease)
	if p == Bulky && !open {
		lease = bulkyDialLease
	}
	u.assign(c, p, m.Client, now+lease)
}

// Renew gives a slot to a transfer that began at one time and last moved at another, unless that is too long ago.
func (u *Uplink[C, K, E]) Renew(c C, m Message, began, movedAt, now int64) {
	p, until := u.PoolFor(m), movedAt+flowLease
	if now >= until {
		u.Release(c)
		return
	}
	if now-began >= longTransfer && (u.SlotOf(c) == Long || !u.pools[Long].full()) {
		p = Long
	}
	u.assign(c, p, m.Client, until)
}

func (u *Uplink[C, K, E]) assign(c C, p Pool, client quota.Client, until int64) {
	u.Release(c)
	client = client.Whole() // mail that has failed over from Graph may still name its mailbox
	u.slots[c] = slot{p, client, until}
	u.pools[p].used++
	u.pools[p].usedBy[client]++
}

// Release frees the slot of a connection, if it has one.
func (u *Uplink[C, K, E]) Release(c C) {
	s, has := u.slots[c]
	if !has {
		return
	}
	delete(u.slots, c)
	p := &u.pools[s.pool]
	p.used--
	if p.usedBy[s.client]--; p.usedBy[s.client] == 0 {
		delete(p.usedBy, s.client)
	}
}

// Expire ends the leases that have run out, or that a clock step has made too long.
func (u *Uplink[C, K, E]) Expire(now int64) {
	for c, s := range u.slots {
		if now >= s.until || s.until > now+flowLease {
			u.Release(c)
		}
	}
}

// Transferred adapts the number of bulky slots to the time that the content of a message has needed. That is 0 if none was sent.
// It returns the connections whose transfers have turned out to trickle. Those have lost their slots, and need none again.
func (u *Uplink[C, K, E]) Transferred(size int64, took time.Duration, now int64) (trickling []C) {
	if size <= SmallMessage || took <= 0 {
		return nil
	}
	quick := took <= max(quickTransfer, time.Duration(size/quickRate)*time.Second)
	u.nextProbe = now + probeEvery
	if quick {
		u.nextProbe = now
		trickling = u.releaseTrickling(size, took, now)
	}
	p := &u.pools[Bulky]
	if quick && u.claims[Bulky].Len() > 0 {
		p.size = min(p.size+1, mostBulkySlots)
	} else {
		p.size = max(p.size-1, LeastBulkySlots)
	}
	return trickling
}

// SlotOf returns the pool in which a connection has its slot.
func (u *Uplink[C, K, E]) SlotOf(c C) Pool { return u.slots[c].pool }

// Used counts the slots of a pool that are in use.
func (u *Uplink[C, K, E]) Used(p Pool) int { return u.pools[p].used }

// Busy reports whether some mail may have to wait for a slot.
func (u *Uplink[C, K, E]) Busy() bool { return u.pools[Small].full() || u.pools[Bulky].full() }

// Claims returns the claims for the slots of a pool.
func (u *Uplink[C, K, E]) Claims(p Pool) *fair.Claims[K, E] { return &u.claims[p] }

// Waiting counts all claims.
func (u *Uplink[C, K, E]) Waiting() int { return u.claims[Small].Len() + u.claims[Bulky].Len() }

// Crowded reports whether so many links wait that keeping their connections after use would only pile them up.
func (u *Uplink[C, K, E]) Crowded() bool { return u.Waiting() > SmallSlots }

// NextTurn returns the turn of the first waiting client that may have a slot of a pool.
func (u *Uplink[C, K, E]) NextTurn(p Pool) (t fair.Turn[K, E], ok bool) {
	if !u.pools[p].exhausted() {
		for client := range u.claims[p].Clients {
			if u.pools[p].admits(client) {
				return u.claims[p].Next(client), true
			}
		}
	}
	return t, false
}
