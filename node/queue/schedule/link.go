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
	// rings hold the queues that have mail due, one ring for each priority. The queues of a ring take turns. backlog is the
	// number of waiting entries in these queues.
	rings        [3]ring
	rotas        [3]rota // on a limited link they decide in place of the rings; see rota.go
	turn         int
	problemTurns int // how often the next entry was one that had failed before; see problemShare
	backlog      int

	conns map[ConnID]*conn
	idle  []*conn // the connections that are waiting for mail
	// up is set if a connection was opened since the last failure.
	up bool
	// concurrency adapts the number of connections to the next hop. leaving counts the connections that are about to close.
	concurrency concurrency
	leaving     int

	failures int   // failed connections in a row
	failedAt int64 // when the last of them failed (Unix ms)
	nextTry  int64 // earliest time of the next connection (Unix ms), or 0
	lastErr  string
	lastTry  int64
	lastHost string // the host that answered last
	timer    timer
	left     bool // routing moved its last queue to another link

	verdict   *mail.Outcome // while it is set, all mail on the link gets this outcome
	open      int           // connections that count in the limits
	waitsAt   *connLimit    // the limit that the link is waiting for, or nil
	waitIndex int           // its index in the wait list of waitsAt
	arrival   uint64        // its rank among waiting links, the lowest first; 0: none
	// forcedUntil overrides the schedule: the link is open until then (Unix ms), and beyond while it has a connection.
	forcedUntil int64
	// stalled is when the watchdog first saw no progress (Unix ms), or 0.
	stalled    int64
	handedOver int // connections that the other side opened; while there are any, none is dialled
	// triggered is set if the link carries mail that the other side asked for; see trigger.go.
	triggered bool

	hosts   []string  // host names of the hop, sorted; nil before the lookup. See site.go
	hostsAt int64     // time of the lookup (Unix ms)
	site    *site     // nil if no site rule matches the hosts
	account *site     // the connector's account, if it has limits. See account.go
	line    *throttle // the connector's bandwidth, if it has one
}

// link finds or makes the link that a queue's messages go over.
func (s *Scheduler) link(q *queue) *link {
	hop := s.gate(q)
	key := q.linkKey(hop)
	if l := s.links[key]; l != nil {
		l.hop = hop
		if l.left {
			// Routing has chosen the link again, which is newer information than its last failure.
			l.left = false
			l.nextTry = 0
			s.timers.set(&l.timer, 0)
		}
		return l
	}
	l := &link{key: key, hop: hop, by: s.sender(hop), queues: map[*queue]struct{}{}, conns: map[ConnID]*conn{}, triggered: q.triggeredFor(hop)}
	l.timer = timer{index: -1, link: l}
	l.concurrency = newConcurrency(l.perLink())
	l.line = s.lines[hop.Connector]
	l.account = s.accountFor(hop)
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
	cs.timers.set(&l.timer, 0)
	cs.leaveWaitList(l)
}

// serving reports whether the link can be expected to take mail now.
func (l *link) serving(now int64) bool {
	return l.hop.Kind != mail.HopUnreachable && l.hop.Kind != mail.HopHeld && l.hop.Kind != mail.HopFrozen &&
		!l.closed(now) && (l.nextTry <= now || l.verdict != nil)
}

func rank(p mail.Priority) int {
	switch {
	case p > 0:
		return 0
	case p < 0:
		return 2
	}
	return 1
}

func (q *queue) enterRing() {
	if q.inRing {
		return
	}
	q.inRing = true
	q.link.rings[rank(q.key.Class.Priority)].add(q)
	q.link.backlog += q.window.len()
}

func (cs *connections) leaveRing(q *queue) {
	if !q.inRing {
		return
	}
	q.inRing = false
	q.link.rings[rank(q.key.Class.Priority)].remove(q)
	q.link.backlog -= q.window.len()
	if q.link.backlog == 0 {
		cs.leaveWaitList(q.link)
	}
}

// connect finds a connection for a link that has mail due. It wakes an idle one, or dials another if the backlog justifies it.
func (s *Scheduler) connect(l *link, now int64) {
	if s.closed || l.backlog == 0 {
		s.leaveWaitList(l)
		return
	}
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
	if len(l.idle) > 0 {
		s.wake(l, now)
		return
	}
	verdict := l.verdict
	if l.hop.Kind == mail.HopFail {
		o := mail.Fail(l.hop.Status, l.hop.Reason)
		verdict = &o
	}
	want := 1
	lookup := l.needsLookup()
	if l.up && verdict == nil && !lookup {
		want = (l.backlog + s.limits.PerConnection - 1) / s.limits.PerConnection
		if l.paced() {
			want = max(want, busyPerLink)
		}
		want = min(want, l.concurrency.window, l.perLink())
	}
	if l.saturated(now) != nil {
		want = min(want, busyPerLink)
	}
	if len(l.conns) >= max(want, 1) {
		s.leaveWaitList(l)
		return
	}
	if b := s.fullLimit(l); b != nil {
		s.joinWaitList(l, b)
		return
	}
	s.leaveWaitList(l)
	s.nextID++
	c := &conn{id: s.nextID, link: l, answeredAt: now, alive: now, lookup: lookup, site: l.site, account: l.account, line: l.line}
	c.timer = timer{index: -1, conn: c}
	s.addConn(c)
	if lookup {
		s.effect(Effect{Kind: EffectLookUp, Conn: c.id, Hop: l.hop})
		return
	}
	c.paid = s.pay(l, now)
	l.lastTry = now
	s.effect(Effect{Kind: EffectDial, Conn: c.id, Hop: l.hop, Verdict: verdict})
}

// wake has an idle connection take mail, as soon as the link's site allows it.
func (s *Scheduler) wake(l *link, now int64) {
	if st := l.pausedBy(); st != nil {
		s.joinWaitList(l, &st.limit)
		return
	}
	c := l.popIdle()
	c.paid = s.pay(l, now)
	s.effect(Effect{Kind: EffectWake, Conn: c.id})
}

// report tells link state whether a node or a connector accepts connections. Among outside hosts only smart hosts count,
// because the MX hosts of one domain say nothing about the connector.
func (cs *connections) report(l *link, ok bool, reason string) {
	if k := l.hop.Kind; k == mail.HopNode || k == mail.HopSmartHost && !l.hop.Connector.IsZero() {
		cs.effect(Effect{Kind: EffectLink, Hop: l.hop, OK: ok, Reason: reason})
	}
}

// Answers records that the hosts of the matching hops accept connections again. Their links stop waiting for the next retry.
func (s *Scheduler) Answers(match func(mail.Hop) bool, now int64) {
	for _, k := range slices.Sorted(maps.Keys(s.links)) {
		if l := s.links[k]; l.nextTry > now && match(l.hop) {
			l.nextTry = 0
			s.timers.set(&l.timer, 0)
			s.forget(l, now)
		}
	}
	for _, q := range s.queues.sorted() {
		if match(q.link.hop) {
			s.refresh(q, now)
		}
	}
}

// fail records a failed connection and starts the link's retry wait.
func (cs *connections) fail(l *link, reason string, now int64) {
	l.failures++
	l.failedAt = now
	l.concurrency.failed()
	l.up, l.lastErr = false, reason
	l.left = false // routing did not know of this failure
	cs.timers.await(l, now)
	cs.report(l, false, reason)
}

// await sets the time of a link's next attempt, counted from its last failure.
func (t *timers) await(l *link, now int64) {
	wait, _ := l.by.Retry.linkWait(l.hop.Options, l.failures)
	l.nextTry = l.failedAt + max(wait.Milliseconds(), 1)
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

// ring is a circular list of the queues that have mail due, served round-robin. All operations take constant time, because a
// link may have thousands of queues.
type ring struct{ first *queue }

// add puts a queue at the end.
func (r *ring) add(q *queue) {
	if r.first == nil {
		q.prev, q.next = q, q
		r.first = q
		return
	}
	q.prev = r.first.prev
	q.next = r.first
	q.prev.next, q.next.prev = q, q
}

func (r *ring) remove(q *queue) {
	if q.next == q {
		r.first = nil
	} else {
		q.prev.next, q.next.prev = q.next, q.prev
		if r.first == q {
			r.first = q.next
		}
	}
	q.prev, q.next = nil, nil
}
