package schedule

import (
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/uplink"
)

// Package uplink has the slots that connections to MX hosts need. This file describes connections and entries to it, and
// uplink_wait.go serves the mail that waits for a slot.

// uplinkSlots is the uplink of the node. Its timer runs only while mail waits for a slot.
type uplinkSlots struct {
	*uplink.Uplink[*conn, *link, *entry]
	timer timer
}

func newUplink(smallSlots int) uplinkSlots {
	return uplinkSlots{uplink.New[*conn, *link, *entry](smallSlots), timer{index: -1}}
}

// needsSlots is true only for MX hosts. Other next hops are few, and their own limits bound them. A bandwidth that is set replaces the slots.
func (l *link) needsSlots() bool {
	return l.hop.Kind == mail.HopMX && l.sends() && !l.paced() && l.handedOver == 0
}

func (e *entry) forUplink() uplink.Message {
	return uplink.Message{Client: e.Client, Size: e.Size, Probe: e.probesUplink}
}

// restricts reports whether some mail of a link may have to wait for a slot.
func (u *uplinkSlots) restricts(l *link) bool { return u.Busy() && l.needsSlots() }

// admits reports whether an entry may begin on a connection, or on a new one if c is nil.
func (u *uplinkSlots) admits(c *conn, e *entry) bool {
	m := e.forUplink()
	if u.Admits(m) || !e.queue.link.needsSlots() {
		return true
	}
	return c != nil && len(c.underway) == 0 && u.SlotOf(c) == u.PoolFor(m) // it has reserved one
}

// reserve gives a slot to a connection that is dialled or woken for an entry, or that takes it. e may be nil.
func (u *uplinkSlots) reserve(c *conn, e *entry, now int64) {
	if e == nil || !c.link.needsSlots() || c.bulk > 0 && u.SlotOf(c) != uplink.None {
		return
	}
	c.client = e.Client
	u.Reserve(c, e.forUplink(), c.opened, now)
}

// resize moves a connection to the right pool once the size of its new message is known. It returns false if that has no slot.
func (u *uplinkSlots) resize(c *conn, e *entry, now int64) bool {
	if bulk(e.Size) > 0 && u.SlotOf(c) != uplink.Bulky && !u.admits(c, e) {
		return false
	}
	u.reserve(c, e, now)
	return true
}

// progressed renews or ends the slot of a transfer.
func (u *uplinkSlots) progressed(c *conn, t *transaction, now int64) {
	if t.trickles || !t.progress.Unacked || !c.link.needsSlots() {
		u.Release(c)
		return
	}
	u.Renew(c, t.entry.forUplink(), t.takenAt, t.movedAt, now)
}

// transferred records how long the content of a message has needed.
func (u *uplinkSlots) transferred(size int64, took time.Duration, now int64) {
	for _, c := range u.Transferred(size, took, now) {
		c.underway[0].trickles = true
	}
}
