package schedule

import (
	"iter"

	"github.com/postroad/postroad/node/queue/fair"
	"github.com/postroad/postroad/node/queue/quota"
)

// Mail that finds no slot of the uplink files a claim, and the clients get the free slots in turn.

const (
	// uplinkTick is how often (ms) leases are checked while mail waits.
	uplinkTick = 50
	// A link may be unable to use its turn, for example because of another limit. These bound such turns for each freed slot and each
	// tick. Otherwise all links would move between two full limits whenever either has room.
	missesPerSlot, missesPerTick = 4, 64

	uplinkText = "the uplink is busy with mail to other domains"
)

// firstAdmitted returns the first entry that may begin on a connection, after skipping so many of them, or nil.
func (u *uplink) firstAdmitted(c *conn, among iter.Seq[*entry], skip int) *entry {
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
func (u *uplink) blocks(l *link, now int64) bool {
	return u.restricts(l) && l.backlog > 0 && !l.inUse() && u.firstAdmitted(nil, l.sendable(now), 0) == nil
}

// inUse reports whether a connection of the link is opening or has mail.
func (l *link) inUse() bool {
	for _, c := range l.conns {
		if !c.asleep || len(c.underway) > 0 {
			return true
		}
	}
	return false
}

// dialling counts the connections that are not open yet.
func (l *link) dialling() (n int) {
	for _, c := range l.conns {
		if !c.opened {
			n++
		}
	}
	return n
}

// crowded reports whether so many links wait that keeping their connections after use would only pile them up.
func (u *uplink) crowded() bool {
	return u.small.claims.Len()+u.bulky.claims.Len() > smallSlots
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
		l.dueSince = 0 // the next hop is not to blame for this wait
		return nil, false
	}
	return e, true
}

func (s *Scheduler) claimSlots(l *link, c *conn, now int64) {
	u := &s.uplink
	var last slot
	var f *fair.Ticket[*link, *entry] // for last, or nil if that is admitted
	for e := range l.sendable(now) {
		wanted := slot{pool: u.poolOf(e), client: e.Client}
		if wanted != last {
			last, f = wanted, nil
			if !u.admits(c, e) {
				f = wanted.pool.claims.File(fair.Claim[*link]{Link: l, Client: e.Client, Urgent: e.urgent(), Connected: c != nil && c.unused()})
				s.timers.setSooner(&u.timer, now+uplinkTick)
			}
		}
		if f != nil {
			s.nominate(f, e, now)
		}
	}
}

// unused reports whether a connection has not carried any mail yet.
func (c *conn) unused() bool { return !c.worked && len(c.underway) == 0 }

func (s *Scheduler) tickUplink(now int64) {
	u := &s.uplink
	u.expire(now)
	s.serveUplink(missesPerTick, now)
	s.probeUplink(now)
	s.yieldUnused(now)
	if u.small.claims.Len() > 0 || u.bulky.claims.Len() > 0 {
		s.timers.setSooner(&u.timer, now+uplinkTick)
	}
}

// serveUplink hands out the free slots.
func (s *Scheduler) serveUplink(misses int, now int64) {
	s.servePool(s.uplink.small, misses, now)
	s.servePool(s.uplink.bulky, misses, now)
}

func (s *Scheduler) servePool(p *slotPool, misses int, now int64) {
	for client, ok := p.nextClient(); ok && misses > 0; client, ok = p.nextClient() {
		t := p.claims.Next(client)
		c, e := t.Claim(), t.Entry()
		claimed := func(e *entry) bool { return e.Client == client && (e.Size == 0 || s.uplink.poolOf(e) == p) }
		if c.Connected && len(c.Link.asleep) == 0 && c.Link.backlog > 0 {
			c.Connected = false // its connection has timed out
			p.claims.Remove(t.Ticket)
			again := p.claims.File(c)
			if e != nil {
				s.nominate(again, e, now)
			}
			continue
		}
		grant(&p.claims, t, claimed, now)
		before := len(p.holders)
		s.connect(c.Link, now)
		if len(p.holders) > before {
			p.claims.EndTurn(client)
		} else if c.Link.backlog > 0 {
			misses--
		}
	}
}

// nextClient returns the first waiting client that may have a slot.
func (p *slotPool) nextClient() (quota.Client, bool) {
	if !p.exhausted() {
		for client := range p.claims.Clients {
			if p.admits(client) {
				return client, true
			}
		}
	}
	return 0, false
}
