package schedule

import (
	"iter"

	"github.com/postroad/postroad/node/queue/fair"
	"github.com/postroad/postroad/node/queue/quota"
	"github.com/postroad/postroad/node/queue/uplink"
)

// Mail that finds no slot of the uplink files a claim, and the clients get the free slots in turn.

const (
	// uplinkTick is how often (ms) leases are checked while mail waits.
	uplinkTick = 50
	// A link may be unable to use its turn, for example because of another limit. These bound such turns for each freed slot and each
	// tick. Otherwise all links would move between two full limits whenever either has room.
	missesPerSlot, missesPerTick = 4, 64
	// probeCandidates bounds the comparison to the latest claims of each rank, because every quick transfer may start a probe.
	probeCandidates = 64

	uplinkText = "the uplink is busy with mail to other domains"
)

// firstAdmitted returns the first entry that may begin on a connection, after skipping so many of them, or nil.
func (u *uplinkSlots) firstAdmitted(c *conn, among iter.Seq[*entry], skip int) *entry {
	for e := range among {
		if u.admits(c, e) {
			if skip--; skip < 0 {
				return e
			}
		}
	}
	return nil
}

// blocks reports whether a link sends nothing because all its due mail waits for a slot.
func (u *uplinkSlots) blocks(l *link, now int64) bool {
	return u.restricts(l) && l.backlog > 0 && !l.inUse() && u.firstAdmitted(nil, l.sendable(now), 0) == nil
}

// askUplink reports whether a connection, or a new one if c is nil, may begin a message, and returns the entry to reserve a slot for.
// It files claims for the mail that has to wait.
func (s *Scheduler) askUplink(l *link, c *conn, now int64) (e *entry, ok bool) {
	u := &s.uplink
	if !l.needsSlots() {
		return nil, true
	}
	restricted, skip := u.restricts(l), 0
	if restricted {
		s.claimSlots(l, c, now)
		if c == nil {
			skip = l.dialling()
		}
	}
	if e = l.favourite(now); e == nil || skip > 0 || !u.admits(c, e) {
		e = u.firstAdmitted(c, l.sendable(now), skip)
	}
	if e == nil && restricted {
		l.noteFlowing(false, now) // the next hop is not to blame for this wait
		return nil, false
	}
	return e, true
}

func (s *Scheduler) claimSlots(l *link, c *conn, now int64) {
	u := &s.uplink
	lastPool, lastClient := uplink.None, quota.Client(0)
	var t *fair.Ticket[*link, *entry] // for those two, or nil if they are admitted
	for e := range l.sendable(now) {
		if p := u.PoolFor(e.forUplink()); p != lastPool || e.Client != lastClient {
			lastPool, lastClient, t = p, e.Client, nil
			if !u.admits(c, e) {
				t = u.Claims(p).File(fair.Claim[*link]{Link: l, Client: e.Client, Urgent: e.urgent(), Connected: c != nil && c.unused()})
				s.timers.setSooner(&u.timer, now+uplinkTick)
			}
		}
		if t != nil {
			s.nominate(t, e, now)
		}
	}
}

// unused reports whether a connection has not carried any mail yet.
func (c *conn) unused() bool { return !c.worked && len(c.underway) == 0 }

func (s *Scheduler) tickUplink(now int64) {
	u := &s.uplink
	u.Expire(now)
	s.serveUplink(missesPerTick, now)
	if e := u.chooseProbe(now); e != nil {
		e.probesUplink = true
		u.Probing(e.Client, now)
		s.connect(e.queue.link, now)
	}
	s.yieldUnused(now)
	if u.Waiting() > 0 {
		s.timers.setSooner(&u.timer, now+uplinkTick)
	}
}

// serveUplink hands out the free slots.
func (s *Scheduler) serveUplink(misses int, now int64) {
	s.servePool(uplink.Small, misses, now)
	s.servePool(uplink.Bulky, misses, now)
}

func (s *Scheduler) servePool(p uplink.Pool, misses int, now int64) {
	u, claims := &s.uplink, s.uplink.Claims(p)
	for t, ok := u.NextTurn(p); ok && misses > 0; t, ok = u.NextTurn(p) {
		c, e := t.Claim(), t.Entry()
		claimed := func(e *entry) bool { return e.Client == c.Client && (e.Size == 0 || u.PoolFor(e.forUplink()) == p) }
		if c.Connected && len(c.Link.asleep) == 0 && c.Link.backlog > 0 {
			c.Connected = false // its connection has timed out
			claims.Remove(t.Ticket)
			again := claims.File(c)
			if e != nil {
				s.nominate(again, e, now)
			}
			continue
		}
		grant(claims, t, claimed, now)
		before := u.Used(p)
		s.connect(c.Link, now)
		if u.Used(p) > before {
			claims.EndTurn(c.Client)
		} else if c.Link.backlog > 0 {
			misses--
		}
	}
}

// chooseProbe returns the entry that is to test whether the uplink is really full, or nil. It prefers the newest mail of the next
// client, which is the least likely to belong to a batch that trickles.
func (u *uplinkSlots) chooseProbe(now int64) (newest *entry) {
	if !u.SeekProbe(now) {
		return nil
	}
	claims := u.Claims(uplink.Bulky)
	for client := range claims.Clients {
		claims.VisitLatest(client, probeCandidates, func(l *link) bool {
			e := u.probeOn(l, now)
			if e != nil && (newest == nil || older(newest, e)) {
				newest = e
			}
			return e != nil
		})
		if newest != nil {
			break
		}
	}
	return newest
}

func (u *uplinkSlots) probeOn(l *link, now int64) *entry {
	if !l.serving(now) || !u.blocks(l, now) {
		return nil
	}
	for e := range l.sendable(now) {
		if u.MayProbe(e.forUplink(), e.at, now) {
			return e
		}
	}
	return nil
}
