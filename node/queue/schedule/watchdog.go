package schedule

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// The watchdog restarts mail that is not moving and has no reason to wait. It does not rely on the scheduler's timers, but
// compares the state with that of its previous call.
//
// A connection without a sign of life for RetryPolicy.Stuck is broken, and abandoned if it still does not end. A link that
// has had mail due and no busy connection for RetryPolicy.Stalled loses its idle connections, and its queues are reloaded
// from disk. A queue is also reloaded if its fill is unanswered for RetryPolicy.Stalled, or if an entry has been in flight
// without a connection for RetryPolicy.Stuck.

// StallKind says whether a connection, a link or a queue has stalled.
type StallKind string

// Kinds of stall.
const (
	StallConnection StallKind = "connection"
	StallLink       StallKind = "link"
	StallQueue      StallKind = "queue"
)

// StallKinds lists all kinds of stall.
func StallKinds() []StallKind { return []StallKind{StallConnection, StallLink, StallQueue} }

// Stall describes a connection, link or queue that the watchdog restarted.
type Stall struct {
	Kind    StallKind
	NextHop string
	Queue   string // name in the spool; set only for StallQueue
	Reason  string
}

// abandonAfter is how long (ms) a broken connection may take to end.
const abandonAfter = int64(time.Minute / time.Millisecond)

// sighting is what the last call of Watch saw of a connection.
type sighting struct {
	life  int64 // its last sign of life at that time
	since int64 // when the watchdog first saw that value of life; 0 while idle
	broke int64 // when it was told to break
	given bool  // EffectAbandon was emitted
}

// Heard records a sign of life of a connection, such as reading the message's content.
func (cs *connections) Heard(id ConnID, at int64) {
	if c := cs.conns[id]; c != nil {
		c.alive = max(c.alive, at)
	}
}

// Watch runs the watchdog and the periodic sweeps, and must be called about every minute. committing means that the spool is
// slow to write results, which explains entries in flight without a connection.
func (s *Scheduler) Watch(committing bool, now int64) []Stall {
	if s.closed {
		return nil
	}
	s.sweepSites(now)
	s.sweepAccounts(now)
	s.sweepHolds(now)
	var found []Stall
	for _, id := range slices.Sorted(maps.Keys(s.conns)) {
		found = append(found, s.watchConn(s.conns[id], now)...)
	}
	for _, k := range slices.Sorted(maps.Keys(s.links)) {
		if l := s.links[k]; l != nil {
			found = append(found, s.watchLink(l, now)...)
		}
	}
	for _, q := range s.queues.sorted() {
		found = append(found, s.watchQueue(q, committing, now)...)
	}
	return found
}

func (cs *connections) watchConn(c *conn, now int64) []Stall {
	w := &c.seen
	switch {
	case c.broken:
		if w.broke == 0 {
			w.broke = now
		}
		if w.given || now-w.broke < abandonAfter {
			return nil
		}
		w.given = true
		c.worked = false // otherwise its link tries again at once
		return cs.stuck(c, EffectAbandon, "the delivery did not end when its connection was broken; it was given up")
	case c.idle:
		w.since = 0
		return nil
	case w.since == 0 || w.life != c.alive:
		w.life = c.alive
		w.since = now
		return nil
	case now-w.since < c.link.by.Retry.Stuck.Milliseconds():
		return nil
	}
	c.broken = true
	w.broke = now
	cs.timers.set(&c.timer, 0)
	return cs.stuck(c, EffectBreak, fmt.Sprintf("no sign of life from the delivery for %s", time.Duration(now-w.since)*time.Millisecond))
}

func (cs *connections) stuck(c *conn, kind EffectKind, why string) []Stall {
	c.link.lastErr = "watchdog: " + why
	cs.effect(Effect{Kind: kind, Conn: c.id, Hop: c.link.hop, Reason: why})
	return []Stall{{Kind: StallConnection, NextHop: c.link.hop.Name, Reason: why}}
}

func (s *Scheduler) watchLink(l *link, now int64) []Stall {
	if !s.shouldMove(l, now) {
		l.stalled = 0
		return nil
	}
	if l.stalled == 0 {
		l.stalled = now
	}
	if now-l.stalled < l.by.Retry.Stalled.Milliseconds() {
		return nil
	}
	why := fmt.Sprintf("mail is due and nothing happened for %s", time.Duration(now-l.stalled)*time.Millisecond)
	l.stalled = 0
	l.lastErr = "watchdog: " + why
	s.hangUpAll(l)
	for _, q := range s.queues.sorted() {
		if q.link == l {
			s.rebuild(q, now)
		}
	}
	s.connect(l, now)
	return []Stall{{Kind: StallLink, NextHop: l.hop.Name, Reason: why}}
}

// shouldMove reports whether a link has mail due, no busy connection, and nothing to wait for.
func (cs *connections) shouldMove(l *link, now int64) bool {
	busy := l.handedOver > 0 || !l.allIdle()
	if !l.serving(now) || busy || cs.noRoom(l) || l.paused() {
		return false
	}
	if cs.uplink.blocks(l, now) || now < l.reconnectAt(now) {
		return false
	}
	for q := range l.queues {
		if q.key.Held || q.filling {
			continue
		}
		dueInMemory := q.window.len() > 0 && q.window.front().at <= now
		onlyOnDisk := q.window.len() == 0 && q.more
		if dueInMemory || onlyOnDisk {
			return true
		}
	}
	return false
}

// noRoom reports whether a link without a connection waits for a limit.
func (c *connections) noRoom(l *link) bool { return len(l.conns) == 0 && c.fullLimit(l) != nil }

func (s *Scheduler) watchQueue(q *queue, committing bool, now int64) []Stall {
	stall := Stall{Kind: StallQueue, NextHop: q.hop.Name, Queue: q.name}
	clock := &s.sender(q.hop).Retry
	switch {
	case !q.filling:
		q.fillSince = 0
	case q.fillSince == 0 || q.fillSeen != q.fillNo:
		q.fillSince = now
		q.fillSeen = q.fillNo
	case now-q.fillSince >= clock.Stalled.Milliseconds():
		stall.Reason = fmt.Sprintf("no answer from the spool for %s", time.Duration(now-q.fillSince)*time.Millisecond)
		q.lastErr = "watchdog: " + stall.Reason
		s.rebuild(q, now)
		return []Stall{stall}
	}
	lost := 0
	for _, e := range q.refs {
		switch {
		case e.state != inFlight || e.collected || committing || s.conns[e.conn] != nil:
			e.orphanedSince = 0
		case e.orphanedSince == 0:
			e.orphanedSince = now
		case now-e.orphanedSince >= clock.Stuck.Milliseconds():
			lost++
		}
	}
	if lost == 0 {
		return nil
	}
	stall.Reason = fmt.Sprintf("%d messages were in flight for %s and no connection had them", lost, clock.Stuck)
	q.lastErr = "watchdog: " + stall.Reason
	for _, e := range q.refs {
		if e.orphanedSince != 0 && now-e.orphanedSince >= clock.Stuck.Milliseconds() {
			s.drop(e)
		}
	}
	s.rebuild(q, now)
	return []Stall{stall}
}

// rebuild drops the waiting entries of a queue and reads them from disk again. Entries in flight or being written are kept.
func (s *Scheduler) rebuild(q *queue, now int64) {
	s.unload(q)
	s.refresh(q, now)
}

func (s *Scheduler) unload(q *queue) {
	s.leaveRing(q)
	s.closeLanes(q)
	for _, e := range q.refs {
		if e.state == waiting {
			s.drop(e)
		}
	}
	q.window = window{}
	q.cursor = Position{}
	q.more = true
	q.deadline = 0
	q.cancelFill()
}

// Stale reports whether a newer EffectFill has replaced this one.
func (m *entries) Stale(e Effect) bool {
	q := m.queues[e.Queue]
	return q == nil || !q.filling || q.fillNo != e.Fill
}
