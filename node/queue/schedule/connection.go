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
	id   ConnID
	link *link
	// asleep is set while it waits for an effect, and idle if it then awaits no reply.
	asleep, idle bool
	opened       bool   // it has asked for a message, so dialling succeeded
	worked       bool   // the peer has replied to a message
	told         int64  // start of the stall that was last reported
	blamed       int64  // start of the stall that was last held against a degraded link
	doubt        string // why link state believes that the peer is down, or ""
	stall        string // why the transfer makes no progress, or ""
	broken       bool   // EffectBreak was emitted
	timer        timer
	alive        int64 // the last sign of life of any kind, for the watchdog (Unix ms)
	seen         sighting
	handedOver   bool // the other side opened it
	// A leaving connection gets no more messages and will close. It is also yielding if it closes to make room for another link.
	leaving, yielding bool
	countedIn         []*connLimit // the limits in which it counts, the narrowest first
	client            quota.Client // the last client for which it has reserved a slot
	awaitedUplink     bool         // it was open and had to wait for a slot
	began             int64        // when it asked for its first message (Unix ms)

	underway  []transaction // the oldest first
	bulk      int64         // the sum of their octets that are left
	dialledAt int64         // Unix ms
	calledAt  int64         // when it was last told to ask for mail (Unix ms)
	movedAt   int64         // when it last opened, was woken or got a reply (Unix ms)
	// While it opens, connectedAt is when a slow host accepted it, ackedAt when that host last had all packets, and askedAt since when
	// it owes a reply. All are Unix ms, or 0.
	connectedAt, ackedAt, askedAt int64

	lookAt      int64         // when checkStall is due (Unix ms)
	replaced    bool          // a new connection follows at once, because this one has stalled or one message has ended it
	roundTrip   time.Duration // is measured while it opens, if the line is slow
	carriedLong bool          // its node has acknowledged a part of a long transfer
	lostEnd     bool          // its first message may be the reason why it has ended
	measured    bool          // a transaction has told its round trip

	// at is its address outside the cluster, and zero for any other connection. passed marks those of the addresses that it has
	// dialled or must not dial.
	at        address
	addresses []address
	passed    []bool
	session   session
	meantFor  *entry // see [conn.claimFailover]
	timedOut  bool   // it was given up because its host is mute
	lastExit  bool   // see [Scheduler.isLastExit]
	parked    bool   // see link.parked

	lookup     bool  // it is only a DNS lookup; see EffectLookUp
	paid       bool  // its next message is already counted in its site's rate
	pacedUntil int64 // when Pace last let it write (Unix ms)
	// site, account and shaper are those that its link had when it was dialled.
	site, account *site
	shaper        *throttle
	flights       []flight
	call          call // its transaction's use of a mailbox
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
		l.replacedAt, l.replacedAfter = 0, 0
		l.lastErr = ""
		l.forgetProbeError()
	}
}

// markOpen records that a dialled connection is open.
func (cs *connections) markOpen(c *conn, now int64) {
	if c.opened {
		return
	}
	c.opened = true
	c.began = now
	c.movedAt = now
	l := c.link
	if l.timed() && !c.handedOver {
		l.estimate.opening.add(span(now - c.dialledAt))
		l.estimate.dialling.add(span(cmp.Or(c.connectedAt, now) - c.dialledAt))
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
	if c.asleep {
		c.rouse()
	}
	l.bulk -= c.bulk
	if c.parked {
		l.parked--
	}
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
		l.handedOver-- // its end does not show whether we could dial the peer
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
		l.backoff.skip()
		l.lastErr = end.Verdict.Text
		cs.timers.set(&l.timer, 0)
	case end.Err == "" && !c.endedInVain(end):
	case end.Err != "" && c.awaitedUplink && !c.worked:
		// A host may drop a connection that this node has left unused.
	case end.Err != "" && (c.worked || c.replaced):
		// The connection worked before it broke, so the link retries at once. If the peer is down, that attempt fails.
		l.lastErr = end.Err
		l.up = l.up && len(l.conns) > 0
	case len(l.conns) > l.parked && (l.up || !c.hasAddress() || c.dialledAt == l.lastTry):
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
