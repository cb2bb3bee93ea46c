package schedule

import (
	"fmt"
	"maps"
	"slices"

	"github.com/postroad/postroad/node/mail"
)

// link is one next hop and the queues that are routed over it now.
type link struct {
	key    string
	hop    mail.Hop
	by     *sender // the sending virtual server; it never changes
	queues map[*queue]struct{}
	timer  timer

	dueMail
	connPool
	throttling
	lookedUp    hostNames
	estimate    *estimate // of the times of the next hop
	concurrency concurrency

	backoff
	earlyRetries earlyRetries
	replacement  replacement
	departure    departure
	history
	up      bool          // a connection was opened since the last failure
	verdict *mail.Outcome // while it is set, all mail on the link gets this outcome
	stalled int64         // when the watchdog first saw no progress (Unix ms), or 0

	judged    *judged // nil if its connector is not judged
	addresses *hosts
	tooWeak   bool // its last connection has failed on TLS that only a rule demands
	former    bool // its connector has other smart hosts now

	// forcedUntil overrides the schedule: the link is open until then (Unix ms), and beyond while it has a connection.
	forcedUntil int64
	triggered   bool // it carries mail that the other side asked for; see trigger.go
}

// departure records that routing has moved a queue to another link.
type departure struct {
	to     *mail.Hop // nil if it never has
	ofLast bool      // that was the last queue, and the link has not failed since
}

func (l *link) shift(by int64) {
	shiftTimes(by, &l.forcedUntil, &l.stalled, &l.lookedUp.at, &l.dueSince, &l.concurrency.widenAt)
	l.history.shift(by)
	l.backoff.shift(by)
	l.earlyRetries.shift(by)
}

// endBackoff allows a link's next attempt now.
func (f *effects) endBackoff(l *link) {
	l.backoff.skip()
	f.timers.set(&l.timer, 0)
}

// link finds or makes the link that a queue's messages go over.
func (s *Scheduler) link(q *queue) *link {
	hop := s.gate(q)
	key := q.linkKey(hop)
	if l := s.links[key]; l != nil {
		l.hop = hop
		if l.former {
			s.joinJudge(l)
		}
		if l.departure.ofLast {
			// Routing has chosen the link again, which is newer information than its last failure.
			l.departure.ofLast = false
			s.endBackoff(l)
		}
		return l
	}
	l := &link{key: key, hop: hop, by: s.sender(hop), queues: map[*queue]struct{}{}, triggered: q.triggeredFor(hop)}
	l.timer = timer{index: -1, link: l}
	l.conns = map[ConnID]*conn{}
	l.concurrency = newConcurrency(l.perLink())
	l.estimate = s.estimates.of(hop)
	s.joinJudge(l)
	l.throttling = throttling{account: s.accountFor(hop), shaper: s.shapers[hop.Connector]}
	s.links[key] = l
	return l
}

func (l *link) perLink() int {
	if n := l.hop.Options.MaxConnections; n > 0 {
		return n
	}
	return l.by.Limits.PerLink
}

// forget drops a link without queues and connections. A failed link is kept until its next attempt is due, so that new mail
// for the hop does not cause an early retry.
func (cs *connections) forget(l *link, now int64) {
	if len(l.queues) > 0 || len(l.conns) > 0 || l.nextTry > now || cs.links[l.key] != l {
		return
	}
	delete(cs.links, l.key)
	if l.judged != nil {
		delete(l.judged.links, l)
	}
	cs.timers.set(&l.timer, 0)
	cs.leaveWaitList(l)
}

// serving reports whether the link can be expected to take mail now.
func (l *link) serving(now int64) bool {
	return l.hop.Kind != mail.HopUnreachable && l.hop.Kind != mail.HopHeld && l.hop.Kind != mail.HopFrozen &&
		!l.closed(now) && (l.nextTry <= now || l.verdict != nil)
}

// connect finds a connection for a link that has mail due. It wakes one that has room, or dials as many as the mail needs.
func (s *Scheduler) connect(l *link, now int64) {
	if s.closed || l.backlog == 0 {
		s.leaveWaitList(l)
		return
	}
	if e := l.head(); l.hop.AroundIsWell && e != nil && e.queue.hasFailedOver() && !s.takesMail(&l.hop, now) {
		s.effect(Effect{Kind: EffectReroute})
	}
	l.noteFlowing(l.serving(now) && !l.paused() && !l.paced() && l.awaitedSite() == nil, now)
	if l.closed(now) {
		s.leaveWaitList(l)
		s.timers.awaitOpening(l, now)
		return
	}
	if !l.serving(now) || l.handedOver > 0 {
		s.leaveWaitList(l)
		if l.nextTry > now {
			s.timers.set(&l.timer, l.nextTry) // the timer may still be set for a schedule that changed
		}
		return
	}
	onlyLarge := l.bulk > 0 && l.due(1, now) == 0 // they have all the connections that they may have
	if onlyLarge || l.heldHalfOpen(now) {
		s.leaveWaitList(l)
		return
	}
	by := l.collectedBy(now)
	if by != 0 {
		s.leaveWaitList(l)
		s.timers.setSooner(&l.timer, by)
		return
	}
	if c := l.sleeper(now); c != nil {
		s.wake(c, now)
		if l.gathersBatches() && l.backlog > 1 { // a whole batch must not depend on a connection that may never ask
			s.timers.setSooner(&l.timer, now+jitter.Milliseconds())
		}
		return
	}
	s.dialAsNeeded(l, now)
}

// dialAsNeeded opens the connections that the due mail of a link needs, or lets the link wait for a limit.
func (s *Scheduler) dialAsNeeded(l *link, now int64) {
	for {
		more, again := l.wantsMore(now)
		if at := l.reconnectAt(now); more && now < at {
			more, again = false, at
			if l.judged != nil { // the mail of another link may earn the token sooner
				l.judged.gated = true
			}
		}
		if !more {
			s.leaveWaitList(l)
			s.timers.setSooner(&l.timer, again)
			return
		}
		e, ok := s.askUplink(l, nil, now)
		if !ok {
			s.leaveWaitList(l)
			return
		}
		if b := s.fullLimit(l); b != nil {
			s.joinWaitList(l, b)
			s.fileClaims(b, l, now)
			return
		}
		s.leaveWaitList(l)
		s.dial(l, e, now)
		if s.waitingLinks > 0 { // other links may be next in line
			return
		}
	}
}

// dial begins a connection, or the lookup that must come before it. e is the result of askUplink.
func (s *Scheduler) dial(l *link, e *entry, now int64) {
	lookup := l.needsLookup()
	s.nextID++
	c := &conn{id: s.nextID, link: l, lookup: lookup, alive: now, handshake: handshake{dialledAt: now}, throttling: l.throttling}
	c.timer = timer{index: -1, conn: c}
	s.addConn(c)
	if lookup {
		s.effect(Effect{Kind: EffectLookUp, Conn: c.id, Hop: l.hop})
		return
	}
	c.claimFailover()
	s.uplink.reserve(c, e, now)
	c.paid = s.pay(l, now)
	l.lastTry = now
	if l.judged != nil {
		l.judged.setPause(l)
		l.judged.askedAt = now
	}
	if l.timed() && l.hop.Kind != mail.HopNode {
		c.at = l.addresses.unresolved[0]
	}
	s.watchStall(c, now)
	s.effect(Effect{Kind: EffectDial, Conn: c.id, Hop: l.hop, Verdict: l.verdict})
}

// report tells link state whether a node or a connector accepts connections. Among outside hosts only smart hosts count,
// because the MX hosts of one domain say nothing about the connector.
func (cs *connections) report(l *link, ok bool, reason string, now int64) {
	if h := l.hop; h.Kind == mail.HopSmartHost && !h.Connector.IsZero() && !h.ByHand {
		j := cs.judgeAt(h.Connector)
		j.Connected(ok, now)
		cs.publish(j)
	}
	if k := l.hop.Kind; k == mail.HopNode || k == mail.HopSmartHost && !l.hop.Connector.IsZero() {
		cs.effect(Effect{Kind: EffectLink, Hop: l.hop, OK: ok, Reason: reason})
	}
}

// Answers records that the hosts of the matching hops accept connections again. Their links stop waiting for the next retry.
func (s *Scheduler) Answers(match func(mail.Hop) bool, now int64) {
	for _, k := range slices.Sorted(maps.Keys(s.links)) {
		if l := s.links[k]; l.nextTry > now && match(l.hop) {
			s.endBackoff(l)
			s.forget(l, now)
		}
	}
	for _, q := range s.queues.sorted() {
		if match(q.link.hop) {
			s.refresh(q, now)
		}
	}
}

// fail records a failed connection and starts the link's backoff.
func (cs *connections) fail(l *link, end Ending, f fault, now int64) {
	early := 0
	if l.configured() {
		early = f.early
	}
	if l.backoff.fail(early, l.regularWait(), now) && !l.demandsMore(end.Refusal) {
		cs.report(l, false, end.Err, now)
	}
	l.tooWeak = l.demandsMore(end.Refusal) && l.hop.Options.Stricter && l.judged != nil && !l.hop.Options.Joins
	if l.tooWeak {
		cs.effect(Effect{Kind: EffectReroute})
	}
	l.mayHurry = l.outside() && l.retriesEarly() && f.mayHurry(end.Refusal)
	if l.judged != nil {
		l.judged.spared = !l.mayHurry
	}
	l.concurrency.failed(f.setback)
	l.up, l.lastErr = false, end.Err
	l.departure.ofLast = false // routing did not know of this failure
	cs.timers.await(l, now)
}

// regularWait returns the wait (ms) that the retry intervals demand after the last failure of a link.
func (l *link) regularWait() int64 {
	wait, _ := l.by.Retry.linkWait(l.hop.Options, l.failures)
	return max(wait.Milliseconds(), 1)
}

// await sets the time of a link's next attempt, counted from its last failure.
func (t *timers) await(l *link, now int64) {
	l.backoff.plan(l.regularWait(), l.retriesEarly())
	if at := l.lastTry + redialPause; l.mayHurry && l.hasMailSinceDial() && at < l.nextTry {
		l.nextTry, l.hurried = at, true
	}
	t.set(&l.timer, max(l.nextTry, now)) // a time in the past fires at once
}

// phase names the next retry of a failing link, such as "quick retry 2 of 3" or "retry 5".
func (l *link) phase() string {
	_, glitches := l.by.Retry.linkWait(l.hop.Options, l.failures)
	if l.failures <= glitches {
		return fmt.Sprintf("quick retry %d of %d", l.failures, glitches)
	}
	return fmt.Sprintf("retry %d", l.failures-glitches)
}
