package schedule

import (
	"cmp"
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/health"
)

// addressStalled suspends the address of a connection, unless the message or our other mail may be the cause. It leaves a connection
// that does not open if the mail has another exit.
func (cs *connections) addressStalled(c *conn, what wait, since, now int64) {
	l, h := c.link, c.link.addresses
	isNew := c.opened && c.underway[0].entry.isNew() || !c.opened && l.hasNewMail(now)
	ofNetwork := what == forConnection || what == forAck
	passed := c.at.TookAt > since || c.opened && c.at.TookBegan > c.underway[0].takenAt // by other mail
	blamed := (isNew || what == forEnd && c.at.Cause == mail.OnTrial) && !passed
	if ofNetwork { // a full uplink would suspend one MX host after the other
		moves := slices.ContainsFunc(append(h.unresolved[:], h.resolved...), func(a address) bool {
			return (a.Record == c.at.Record || c.addresses == nil) && span(now-a.MovedAt) < l.estimate.ackLimit()
		})
		blamed = l.configured() && !moves
	} else if what == forGreeting {
		blamed = isNew && c.at.MovedAt <= since
	}
	if blamed && c.blamed != since { // a connection can stay mute for minutes after the fault is over
		c.blamed = since
		c.suspend(what, since, now)
		cs.publish(l.judged)
	}
	if c.tell(since) && what == forAck && l.judged != nil && l.judged.told.Avoided() {
		cs.effect(Effect{Kind: EffectSilent, Hop: l.hop})
	}
	leaves := what == forConnection || what == forGreeting && isNew && !c.at.GreetingTimeoutSet
	outdated := what == forGreeting && c.at.MovedAt > since && !l.worksAt(c.at, c, false) // the host greets newer connections
	mayPark := c.opened && !c.leaving && l.hop.Options.MaxConnections == 0
	switch hasWay := c.hasHealthyAddress(now) || c.opened && c.hasBetterWay(now); {
	case leaves && (hasWay || outdated):
		cs.leaveAddress(c)
	case mayPark && (c.hasHealthyAddress(now) || c.hasBetterLastResort()):
		c.park()
	}
}

// hasBetterLastResort reports whether the address of a connection hangs, and another suspended one at least answers.
func (c *conn) hasBetterLastResort() bool {
	answers := func(a address) bool { return a.Cause == mail.Deferring }
	return c.at.Cause == mail.Hanging && c.link.parked < c.link.perLink() && slices.ContainsFunc(c.addresses, answers)
}

// leaveAddress replaces a connection that does not open.
func (cs *connections) leaveAddress(c *conn) {
	c.replaced = true
	if c.dialsFor() != nil {
		c.dialsFor().failover.skip(c.at.Address)
	}
	cs.breakOff(c, hasAnotherRoute)
}

// suspend holds a stall against the address of a connection.
func (c *conn) suspend(what wait, since, now int64) {
	h, v, recovery := c.link.addresses, what.verdict(), health.ByConnection
	if what >= forHost {
		recovery = health.ByMessage
	}
	if j := c.link.judged; j != nil && what == forConnection {
		j.lastErr = cmp.Or(j.lastErr, v.Reason)
	}
	if v.Cause == mail.Mute && since >= h.muteAt+minute {
		h.muteAt = now
	} else if what == forHost { // the next trial would cost the full time
		since = min(since, now-muteLimit.Milliseconds())
	}
	if !c.at.Avoided() {
		h.timeouts++
	}
	c.at.Suspend(v, recovery, since, now)
	if h.timeouts >= mostTimeouts {
		h.suspendHost(c.at, v, recovery, since, now)
	}
}

func (w wait) verdict() health.Verdict {
	return [...]health.Verdict{
		forConnection: {Cause: mail.Silent, Reason: "connection timed out"},
		forGreeting:   {Cause: mail.Mute, Reason: "does not greet in time"},
		forAck:        {Cause: mail.Silent, Reason: "mail makes no progress"},
		forHost:       {Cause: mail.Mute, Reason: "does not answer in time"},
		forEnd:        {Cause: mail.Hanging, Reason: "no reply to the end of a message"},
	}[w]
}

// leavesMuteHost reports whether a new message has waited long enough for a reply before its end, and has another exit.
func (s *Scheduler) leavesMuteHost(c *conn, now int64) bool {
	e := c.underway[0].entry
	if what, since, _ := c.waits(); c.hasAddress() && what == forHost && c.told == since && e.isNew() {
		c.timedOut = c.link.hasNextAddress(s.failoverAt(c, e, now)) || s.nextConnector(c.link, e, 0, now) != nil
	}
	return c.timedOut
}

// isLastExit reports whether the mail of a connection has nowhere else to go, so that a shortened timeout would gain nothing.
func (s *Scheduler) isLastExit(c *conn, now int64) bool {
	l, e := c.link, c.dialsFor()
	another := slices.ContainsFunc(c.addresses, func(a address) bool { return a.Record != c.at.Record && !a.Avoided() })
	if e == nil || another || l.hop.HasTaker || l.hop.Options.Joins {
		return false
	}
	own, mayTravel := ownExit(&l.hop), !slices.Contains(e.queue.key.Visited, mail.Travelled())
	exits := s.exits(e.queue, own)
	return s.firstOpen(e.queue, exits[slices.Index(exits, l.hop.Connector)+1:], own, mayTravel, now) == nil
}
