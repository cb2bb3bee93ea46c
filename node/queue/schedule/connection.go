package schedule

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codes"
	"github.com/postroad/postroad/node/queue/quota"
)

// conn is one connection, from EffectDial to Closed.
type conn struct {
	id         ConnID
	link       *link
	timer      timer
	handedOver bool // the other side opened it
	lookup     bool // it is only a DNS lookup; see EffectLookUp

	poolState
	candidates
	handshake
	transactions
	stallWatch
	session  session
	meantFor *entry // see [conn.claimFailover]
	calledAt int64  // when it was last told to ask for mail (Unix ms)
	alive    int64  // the last sign of life of any kind, for the watchdog (Unix ms)
	seen     sighting

	worked   bool // the peer has replied to a message
	replaced bool // a new connection follows at once, because this one has stalled or one message has ended it
	lostEnd  bool // its first message may be the reason why it has ended

	throttling      // that of its link when it was dialled
	paid       bool // its next message is already counted in its site's rate
	flights    []flight
	call       call // its transaction's use of a mailbox

	client        quota.Client // the last client for which it has reserved a slot of the uplink
	awaitedUplink bool         // it was open and had to wait for a slot
}

func (c *conn) shift(by int64) {
	shiftTimes(by, &c.calledAt, &c.alive, &c.lookAt, &c.seen.life, &c.seen.since, &c.seen.broke)
	c.handshake.shift(by)
	c.transactions.shift(by)
}

// handshake is the way of a connection from the dial to its first request for mail. Its times are Unix ms, or 0.
type handshake struct {
	dialledAt int64
	opened    bool  // it has asked for a message, so dialling succeeded
	began     int64 // when it did
	// connectedAt is when a slow host accepted it, ackedAt when that host last had all packets, and askedAt since when it owes a reply.
	connectedAt, ackedAt, askedAt int64
	roundTrip                     time.Duration // is measured only if the network is slow
}

// awaitReply records that the host has all packets, and has owed a reply for so long.
func (h *handshake) awaitReply(owed time.Duration, now int64) {
	h.ackedAt = now
	if span(now-h.askedAt)-owed > 5*jitter { // The start identifies a wait, so the jitter of the reports must not move it.
		h.askedAt = now - owed.Milliseconds()
	}
	h.connectedAt = cmp.Or(h.connectedAt, h.askedAt)
}

// complete ends the handshake, and returns the samples for [estimate].opening and dialling.
func (h *handshake) complete(now int64) (opening, dialling time.Duration) {
	h.opened, h.began = true, now
	return span(now - h.dialledAt), span(cmp.Or(h.connectedAt, now) - h.dialledAt)
}

func (h *handshake) shift(by int64) {
	shiftTimes(by, &h.dialledAt, &h.began, &h.connectedAt, &h.ackedAt, &h.askedAt)
}

// worked records that the peer replied to a message.
func (cs *connections) worked(id ConnID, now int64) {
	if c := cs.conns[id]; c != nil {
		c.answered(now)
		c.link.concurrency.succeeded(c.link.perLink())
	}
}

// slowed is called in place of worked when the peer deferred all recipients. f is the fault of the first.
func (c *conn) slowed(f fault, now int64) {
	c.answered(now)
	if !f.ofMessage() && !f.ofMailbox {
		c.link.concurrency.failed(f.setback)
	}
}

func (c *conn) answered(now int64) {
	c.worked = true
	c.alive = now
	c.stall = ""
	l := c.link
	if l.verdict == nil {
		l.backoff.succeed()
		l.replacement = replacement{}
		l.lastErr = ""
		l.forgetProbeError()
	}
}

// markOpen records that a dialled connection is open.
func (cs *connections) markOpen(c *conn, now int64) {
	if c.opened {
		return
	}
	opening, dialling := c.complete(now)
	c.movedAt = now
	l := c.link
	if l.timed() && !c.handedOver {
		l.estimate.opening.add(opening)
		l.estimate.dialling.add(dialling)
	}
	if c.hasAddress() {
		c.at.Opened()
		l.backoff.skip() // another connection may have failed meanwhile
		cs.publish(l.judged)
	}
	if l.verdict == nil {
		l.up = true
		l.forgetProbeError()
		cs.report(l, true, "", now)
		if j := cs.judges[l.hop.Connector]; j != nil && !c.handedOver && !l.hop.ByHand {
			j.dropped, j.spared = false, false
		}
	}
}

// Ending is how a connection ended.
type Ending struct {
	// Err describes the failure, and is empty after a normal end.
	Err string
	// Verdict is set if the next hop will never accept mail. It becomes the outcome of all mail on the link.
	Verdict *mail.Outcome
	// Refusal is the outcome behind Err, if known. Its reply may slow the site down.
	Refusal *mail.Outcome
	// Cure is what the agent advises against the failure, and Command belongs to it. Both may be empty.
	Cure, Command string
	// Hosts is the result of an EffectLookUp.
	Hosts []string
}

// Closed records the end of a connection. The caller must first settle or return every entry that the connection took.
func (s *Scheduler) Closed(id ConnID, end Ending, now int64) {
	c := s.conns[id]
	if c == nil {
		return
	}
	l := c.link
	f := s.noteRefusal(c, &end, now)
	l.dropWork(c)
	s.timers.set(&c.timer, 0)
	for _, f := range c.flights {
		s.book(c, f, f.Use, now)
	}
	s.removeConn(c)
	if end.Err != "" {
		s.endsProof(c)
	}
	s.noteHosts(c, end, now)
	s.pushedBack(l, end.Refusal, f.pushback, "", now)
	stillForced := l.keepForced(c, end, s.uplink.restricts(l), now)
	if len(l.conns) == 0 && !stillForced {
		l.forcedUntil = 0
	}
	if c.handedOver {
		l.endHandOver() // its end does not show whether we could dial the peer
		if end.Err != "" {
			l.lastErr = end.Err
		}
	} else {
		if c.wasEndedByHost(end) {
			c.loseSession(now)
		}
		s.checkLateFailure(c, end, f, now)
		s.conclude(c, end, f, now)
		s.publish(l.judged)
	}
	s.serveUplink(missesPerSlot, now)
	s.serveWaitLists(c.countedIn, now) // waiting links come before the connection's own link
	s.connect(l, now)
	s.resumeHalfOpen(l, now)
	if len(l.conns) == 0 && !stillForced {
		s.endTrigger(l, now)
	}
	s.forget(l, now)
}

func (cs *connections) conclude(c *conn, end Ending, f fault, now int64) {
	l := c.link
	switch {
	case l.verdict != nil:
		if len(l.conns) == 0 {
			l.verdict = nil
		}
	case end.Verdict != nil:
		l.verdict = end.Verdict
		l.lastErr = end.Verdict.Text
		cs.endBackoff(l)
	case end.Err == "" && !c.endedInVain(end):
	case end.Err != "" && c.awaitedUplink && !c.worked:
		// A host may drop a connection that this node has left unused.
	case end.Err != "" && (c.worked || c.replaced):
		// The connection worked before it broke, so the link retries at once. If the peer is down, that attempt fails.
		l.lastErr = end.Err
		l.up = l.up && len(l.conns) > 0
	case l.unparked() > 0 && (l.up || !c.hasAddress() || c.dialledAt == l.lastTry):
		// Other connections are open, so the host is up but accepts no further connection.
		l.concurrency.refused(f.setback, len(l.conns), now)
	case cs.crowdedOut(l, end, f, now):
		l.lastErr = end.Err
		l.backoff.waitUntil(now + crowdedRetry)
		cs.timers.set(&l.timer, l.nextTry)
	default:
		end.Err = cmp.Or(end.Err, "the connection ended without taking mail")
		switch {
		case end.Refusal == nil:
		case c.hasAddress() && c.addresses != nil && !c.opened: // NextAddress has seen each failure, and this one explains most
			for _, a := range c.addresses {
				if a.Cause == mail.Refusing {
					a.Reason = reasonOf(end.Refusal)
				}
			}
		case c.hasAddress():
			c.failedToOpen(end.Refusal, f, now)
		case l.judged != nil && !c.lostEnd && f.culprit == codes.TheHost:
			l.judged.Failed(reasonOf(end.Refusal), now)
		}
		cs.publish(l.judged)
		cs.fail(l, end, f, now)
	}
}

// endedInVain reports whether a connection neither asked for a message nor found hosts, although mail is due.
func (c *conn) endedInVain(end Ending) bool {
	return !c.opened && c.link.backlog != 0 && len(end.Hosts) == 0
}

// Doubt must be called after each change of link state. gone returns why the node of a hop is believed to be down, or "".
// Connections to such a node get no more mail. Link state may be wrong about a slow node, so only a stall breaks them.
func (cs *connections) Doubt(gone func(mail.Hop) string, now int64) {
	for _, id := range slices.Sorted(maps.Keys(cs.conns)) {
		c := cs.conns[id]
		if c.doubt = gone(c.link.hop); c.doubt != "" && c.asleep && !c.broken {
			cs.hangUp(c)
		}
	}
}
