package schedule

import (
	"cmp"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codes"
)

// A connection has stalled if nothing has moved on it for too long by the standard of its own next hop. That tells the judge of
// its connector, and has link state probe the link. Breaking a transfer needs more, because it wastes what was sent and may
// deliver the message twice: the message must also have a better way.

const (
	// These limits hold for the quickest lines and hosts.
	leastAckLimit   = 3500 * time.Millisecond
	leastReplyLimit = 4500 * time.Millisecond
	// warnedLimit applies after another bridgehead or address has had the full time.
	warnedLimit = 2500 * time.Millisecond
	// muteLimit is for a host outside the cluster that acknowledges our packets.
	muteLimit = mail.HostPatience + time.Second
	// The first connection to a next hop gets more time, which includes a DNS lookup that has to be repeated.
	firstNodeLimit, firstHostLimit = 5 * time.Second, 7 * time.Second
	// scannedPerSecond is how many octets of a message a slow scanner reads in a second.
	scannedPerSecond = 256 << 10
	// slowestStandard is the longest reply that still counts as a habit of the host, and not as a fault.
	slowestStandard = 20 * time.Second
	// mostTimeouts in a row suspend all addresses of a name, so that a large pool fails over in time.
	mostTimeouts = 3
	// leastGrace is how long a host may still take for a command, after its link was degraded.
	leastGrace = time.Second
	// stallsEvery is how often (ms) a connection that is near its limit is looked at.
	stallsEvery = 500
)

// outside reports whether the host of a hop is no node of the cluster, as far as is known.
func (e *estimate) outside(h mail.Hop) bool { return h.Kind != mail.HopNode && !e.node }

func (l *link) outside() bool { return l.estimate.outside(l.hop) }

// hostLimit is how long a host outside the cluster may take for a greeting or a command, in a wait that began at the time since.
func (c *conn) hostLimit(since int64) time.Duration {
	l, muteAt := c.link, c.link.addresses.muteAt
	if l.judged == nil || muteAt == 0 || c.lastExit || since >= muteAt+minute {
		return muteLimit
	}
	usual := max(l.estimate.opening.Duration, l.estimate.slowest)
	return min(span(max(muteAt-since, 0))+warnedLimit+usual*3/2, muteLimit)
}

// openingLimit is how long a connection may take to open.
func (e *estimate) openingLimit(h mail.Hop, warned bool) time.Duration {
	own := 2*e.dialling.Duration + mail.OpeningTrips*e.delay
	switch {
	case warned:
		return warnedLimit + own
	case e.opening.known:
		return leastAckLimit + own
	case h.Kind == mail.HopNode:
		return firstNodeLimit
	}
	return firstHostLimit
}

// ackLimit is how long packets may stay unacknowledged.
func (e *estimate) ackLimit() time.Duration {
	return leastAckLimit + 4*max(e.roundTrip.Duration, e.delay)
}

// replyLimit is how long the host may take for a reply once it has all of a message of this size.
func (e *estimate) replyLimit(h mail.Hop, size int64) time.Duration {
	scan := time.Duration(size/scannedPerSecond) * time.Second
	if e.outside(h) {
		return muteLimit + scan
	}
	return max(leastReplyLimit, e.slowest*3/2) + 4*max(e.roundTrip.Duration, e.delay) + scan
}

// wait is what a connection waits for.
type wait uint8

const (
	forNothing    wait = iota // or for this server itself
	forConnection             // to open
	forGreeting               // or another reply of the opening dialog, from a host outside the cluster that has all our packets
	forAck                    // to acknowledge packets
	forHost                   // to read, or to reply to a command
	forEnd                    // the reply to the end of a message
)

// waits returns what a connection waits for, since when (Unix ms), and how long (ms) that may take.
func (c *conn) waits() (what wait, since, limit int64) {
	known, hop := c.link.estimate, c.link.hop
	if !c.opened {
		return c.openingWait(max(c.dialledAt, c.movedAt))
	}
	if len(c.underway) == 0 {
		return forNothing, 0, 0
	}
	t := &c.underway[0]
	since = max(t.movedAt, c.movedAt, c.pacedUntil)
	switch p := &t.progress; {
	case p.Connecting:
		return c.openingWait(since)
	case p.Unacked:
		return forAck, since, known.ackLimit().Milliseconds()
	case p.Message.IsZero() && hop.Kind != mail.HopNode: // a milter has it
		return forNothing, since, 0
	case p.Ended && hop.Kind != mail.HopNode:
		what = forEnd
	case c.link.outside():
		return forHost, since, c.hostLimit(since).Milliseconds()
	default:
		what = forHost
	}
	size := t.entry.Size
	if c.doubt != "" { // a node that is believed to be down gets no time for a scan
		size = 0
	}
	return what, since, known.replyLimit(hop, size).Milliseconds()
}

// openingWait is like waits for a connection that began to open at a time. It returns the wait whose limit comes first.
func (c *conn) openingWait(began int64) (what wait, since, limit int64) {
	if c.link.hop.Kind == mail.HopMX { // its packets are not watched
		return forGreeting, began, muteLimit.Milliseconds()
	}
	if c.ackedAt <= began || !c.link.outside() {
		return forConnection, began, c.openingLimit()
	}
	if patience := c.hostLimit(c.askedAt).Milliseconds(); c.askedAt+patience <= c.ackedAt+c.openingLimit() {
		return forGreeting, c.askedAt, patience
	}
	return forConnection, c.ackedAt, c.openingLimit()
}

// openingLimit is how long (ms) the connection may take to open. Its own round trip may be longer than any that was known before.
func (c *conn) openingLimit() int64 {
	known := c.link.estimate
	longer := c.roundTrip
	if known.opening.known {
		longer = max(longer-known.delay, 0)
	}
	return (known.openingLimit(c.link.hop, false) + mail.OpeningTrips*longer).Milliseconds()
}

// watched reports whether the stalls of a connection matter to link state or to failover.
func (c *conn) watched() bool {
	l := c.link
	matter := l.judged != nil || l.hop.Kind == mail.HopNode || len(c.addresses) > 1 && !l.former
	return matter && l.timed() && !c.lookup && !c.handedOver
}

// stallWatch is what is known about the stalls of a connection. A stall is identified by its start. All times are Unix ms.
type stallWatch struct {
	lookAt   int64  // when checkStall is due
	told     int64  // the stall that was last reported
	blamed   int64  // the stall that was last held against a degraded link or an address
	doubt    string // why link state believes that the peer is down, or ""
	stall    string // why the transfer makes no progress, or ""
	broken   bool   // EffectBreak was emitted
	timedOut bool   // it was given up because its host is mute
	lastExit bool   // see [Scheduler.isLastExit]
}

// unsound reports whether a connection was told to break, or link state believes that its peer is down.
func (w *stallWatch) unsound() bool { return w.doubt != "" || w.broken }

// planLook sets the next look at a wait that began at one time and may take so long. It reports whether the present look is late.
func (w *stallWatch) planLook(since, limit, now int64) (late bool) {
	late = w.lookAt != 0 && now-w.lookAt > stallsEvery
	w.lookAt = max(since+firstLook, now+stallsEvery)
	if left := since + limit - now; left > 0 && left < stallsEvery {
		w.lookAt = since + limit
	}
	return late
}

// tell marks a stall as reported, and returns whether it is news.
func (w *stallWatch) tell(since int64) (news bool) {
	news, w.told = w.told != since, since
	return news
}

// firstLook is the earliest time (ms) at which the wait of a connection can matter.
const firstLook = 1500

// watchStall starts the timer of a connection that has begun to wait.
func (cs *connections) watchStall(c *conn, now int64) {
	if c.timer.at == 0 && c.watched() {
		c.lookAt = now + firstLook
		cs.timers.set(&c.timer, c.lookAt)
	}
}

// checkStall reports a connection that has stalled, and sets the timer for the next look.
func (cs *connections) checkStall(c *conn, now int64) {
	if c.broken || !c.watched() || c.opened && len(c.underway) == 0 {
		return // Take starts the timer again
	}
	what, since, limit := cs.waitOf(c, now)
	// A timer that fires late shows that this server is slow itself, and may only have missed the progress.
	ourFault := c.planLook(since, limit, now)
	cs.timers.set(&c.timer, c.lookAt)
	switch {
	case !c.opened && c.hasHealthyAddress(now) && !c.at.GreetingTimeoutSet && c.link.hasNewMail(now): // another connection has waited there
		cs.leaveAddress(c)
	case what == forNothing || ourFault || now < since+limit:
	case c.hasAddress():
		cs.addressStalled(c, what, since, now)
	default:
		cs.stalled(c, what, since, now)
	}
}

// checkLateFailure counts a connection as stalled if it fails when its time to open is nearly over. The dialler has a limit of
// its own, which can end the connection a moment before checkStall looks.
func (cs *connections) checkLateFailure(c *conn, end Ending, f fault, now int64) {
	j := c.link.judged
	unanswered := f.culprit == codes.TheHost && end.Refusal.Reply == nil
	if toNode := j != nil && !j.outside(); !toNode || c.opened || !c.watched() || !unanswered {
		return
	}
	if what, since, limit := cs.waitOf(c, now); now >= since+limit-stallsEvery {
		c.blame(j, what, since, now)
		cs.publish(j)
	}
}

func (cs *connections) stalled(c *conn, what wait, since, now int64) {
	l := c.link
	if j := l.judged; j != nil {
		c.blame(j, what, since, now)
		cs.publish(j)
	}
	if c.tell(since) {
		cs.effect(Effect{Kind: EffectSilent, Hop: l.hop})
	}
	switch {
	case c.doubt != "" && !c.waitsOut(what, now): // a hung node does not close its connections
		cs.breakOff(c, c.doubt)
	case what == forConnection && c.opened && c.hasBetterWay(now):
		cs.breakOff(c, hasAnotherRoute)
	}
}

const hasAnotherRoute = "the connection timed out, and the mail has another route"

func (cs *connections) breakOff(c *conn, why string) {
	c.broken = true
	cs.timers.set(&c.timer, 0)
	cs.effect(Effect{Kind: EffectBreak, Conn: c.id, Hop: c.link.hop, Reason: why})
}

// blame holds a stall against the link, but only for one verdict. A connection can stay mute for minutes after the fault is over, and
// would otherwise count as one relapse after another.
func (c *conn) blame(j *judged, what wait, since, now int64) {
	if c.blamed == since {
		return
	}
	if what == forConnection {
		j.lastErr = cmp.Or(j.lastErr, what.verdict().Reason)
	}
	j.Stalled(min(what, forAck).verdict(), c.link.estimate.ackLimit().Milliseconds(), now)
	if j.Verdict().Avoided() {
		c.blamed = since
	}
}

// hasBetterWay reports whether routing has moved the queue of a connection's oldest message away from a degraded link or a former smart host.
func (c *conn) hasBetterWay(now int64) bool {
	j, to := c.link.judged, c.underway[0].entry.queue.link
	avoided := j != nil && j.told.Avoided() && to.judged != j
	replaced := c.link.former && to != c.link
	return (avoided || replaced) && to.serving(now)
}

// givesUp reports whether a transfer should be broken for its better way. A foreign host that may have the end of the
// message may deliver it, so its reply is awaited.
func (c *conn) givesUp(now int64) bool {
	t := &c.underway[0]
	nextAddress := c.link.configured() && c.hasHealthyAddress(now) && (t.entry.isNew() || t.progress.Unacked)
	if !nextAddress && !c.hasBetterWay(now) || t.progress.Ended && c.link.hop.Kind != mail.HopNode {
		return false
	}
	known := c.link.estimate
	what, since, limit := c.waits()
	if t.progress.Ended && what == forHost {
		// The node has the message, and may only be slow. It gets longer the next time, since a broken transfer teaches nothing.
		if now-since >= limit {
			known.slowest = min(max(known.slowest*3/2, leastReplyLimit), slowestStandard)
		}
		return now-since >= limit
	}
	limit = known.ackLimit().Milliseconds()
	if t.progress.Awaits != "" && what == forHost { // no content is wasted, and none can arrive twice
		limit += (leastGrace - leastAckLimit).Milliseconds()
	}
	return now-since >= limit || t.entry.Size <= smallMessage && now-t.takenAt >= limit
}

// Stalled records why the transfer on a connection makes no progress. An empty reason, or the peer's next reply to a
// message, ends the stall.
func (cs *connections) Stalled(id ConnID, reason string) {
	if c := cs.conns[id]; c != nil {
		c.stall = reason
	}
}
