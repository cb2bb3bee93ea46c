package schedule

import (
	"maps"
	"slices"
	"strings"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/hold"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/node/queue/quota"
	"github.com/postroad/postroad/node/queue/uplink"
)

// Scheduler decides which message goes over which connection and when. It is
// pure: all times come in as Unix milliseconds, and what is to be done comes out
// of [Scheduler.Effects]. It is not safe for use by several goroutines.
type Scheduler struct {
	*effects
	deadlines
	freezes
	connections
	entries

	Routes Routes
	closed bool
}

// NewScheduler returns a scheduler without queues.
func NewScheduler(all Senders) *Scheduler {
	all = all.fill()
	out := &effects{}
	s := &Scheduler{
		effects: out,
		deadlines: deadlines{policies: policies{
			effects: out, senders: all, by: map[mail.GUID]*sender{}, counts: quota.Counts{Heard: map[mail.GUID]int64{}},
			holds: hold.NewTable(out.announce),
		}},
		freezes:     freezes{frozenQueues: map[string]ondisk.Note{}},
		connections: connections{effects: out, node: connLimit{max: all.Connections}, links: map[string]*link{}, conns: map[ConnID]*conn{}, judges: map[mail.GUID]*judged{}, traffic: map[mail.GUID]traffic{}},
		entries:     entries{effects: out, queues: queues{}, limits: all.Default.Limits, least: leastWindow, multi: map[mail.ID][]*entry{}},
	}
	s.uplink = newUplink(uplink.SmallSlots)
	s.setShapers()
	return s
}

// Next is when Tick must be called, Unix ms; 0: there is nothing to wait for.
func (s *Scheduler) Next() int64 {
	if len(s.timers) == 0 {
		return 0
	}
	return s.timers[0].at
}

// Tick handles all timers that are due.
func (s *Scheduler) Tick(now int64) {
	for tm := s.timers.pop(now); tm != nil; tm = s.timers.pop(now) {
		switch {
		case tm == &s.uplink.timer:
			s.tickUplink(now)
		case tm.queue != nil:
			s.reportOverdue(tm.queue, now)
			s.refresh(tm.queue, now)
		case tm.conn != nil:
			tm.conn.lastExit = tm.conn.link.addresses.muteAt != 0 && s.isLastExit(tm.conn, now)
			s.checkStall(tm.conn, now)
			s.resumeHalfOpen(tm.conn.link, now)
		case tm.judged != nil:
			s.tickJudge(tm.judged, now)
		case tm.budget != nil:
			s.grantTokens(tm.budget, now)
		case tm.site != nil:
			s.resume(tm.site, now)
		default:
			s.connect(tm.link, now)
			s.forget(tm.link, now)
		}
	}
}

// Reroute asks for the next hop of every queue again, and moves queues whose hop changed to
// another link, without touching their messages. What is in flight finishes where it is. It
// returns how many queues moved.
func (s *Scheduler) Reroute(hop func(ondisk.Key) mail.Hop, now int64) int {
	moved := 0
	for _, q := range s.queues.sorted() {
		if s.route(q, s.nextHop(q, hop, now), now) {
			moved++
		}
	}
	return moved
}

// RouteQueue is Reroute for a single queue.
func (s *Scheduler) RouteQueue(name string, hop mail.Hop, now int64) {
	if q := s.queues[name]; q != nil {
		s.route(q, hop, now)
	}
}

func (s *Scheduler) route(q *queue, hop mail.Hop, now int64) bool {
	q.noteBlocked(now)
	before := s.sender(q.hop)
	lifetime := s.policyOf(q).Expiration
	leavesBackoff := s.holds.BacksOff(&q.hop) && !hold.OverConnector(&hop, q.hop.ConnectorName)
	newlyRefused := hop.RefusedFrom != q.hop.RefusedFrom && !hop.RefusedFrom.IsZero()
	if leavesBackoff || newlyRefused {
		q.retryNow(now) // the long waits were meant for the smart host that the queue is leaving
	}
	q.hop = hop
	s.holds.Rerouted(&hop, FailsOver(&hop))
	q.followHop(now)
	shorter := s.policyOf(q).Expiration < lifetime
	if by := s.sender(hop); by.Retry != before.Retry || shorter {
		s.applyPolicy(q, before.Retry, now)
	}
	s.matchPattern(q)
	hop = s.gate(q)
	if q.link.key == q.linkKey(hop) {
		was := q.link.closed(now)
		q.link.hop = hop
		if was || q.link.closed(now) {
			s.refresh(q, now)
		}
		return false
	}
	old := q.link
	q.noteFailure(old.lastErr, now)
	s.leaveRing(q)
	delete(old.queues, q)
	old.departure = departure{to: &q.hop, ofLast: len(old.queues) == 0 && !s.frozen(q)} // a freeze is not a routing decision
	q.link = s.link(q)
	q.link.queues[q] = struct{}{}
	// Routing has just chosen this link, which is newer information than its last failure.
	s.endBackoff(q.link)
	q.releaseWithheld()
	s.carryEarlyRetries(q, old, now)
	s.followFreeze(q, now)
	s.spareRerouted(q, shorter, now)
	s.refresh(q, now)
	s.forget(old, now)
	return true
}

// Retry makes the deferred messages of the named queues due, and lets their links connect now. nil means all queues. Naming
// a queue also overrides its connector's schedule. The results are the number of links and the names of the queues that were
// waiting. With dry, nothing is changed. Otherwise Reroute must follow.
func (s *Scheduler) Retry(names []string, dry bool, now int64) (links int, waited []string) {
	seen := map[*link]bool{}
	named := map[string]bool{}
	for _, name := range names {
		named[name] = true
	}
	var list []*queue
	for _, q := range s.queues.sorted() {
		// Freezes are deliberate, and so is deferred delivery unless its queue is named.
		leftOut := names != nil && !named[q.name]
		staysHeld := names == nil && q.key.Held
		if leftOut || staysHeld || s.frozen(q) {
			continue
		}
		list = append(list, q)
		l := q.link
		waits := l.nextTry > now || l.awaitsToken(now) || names != nil && l.closed(now)
		if waits && !seen[l] {
			seen[l] = true
			links++
		}
		if waits || q.withheld > 0 || q.window.len() > 0 && slices.ContainsFunc(q.window.all(), func(e *entry) bool { return e.ownAt > now }) {
			waited = append(waited, q.name)
		}
	}
	if dry {
		return links, waited
	}
	if names == nil {
		for _, connector := range sortedGUIDs(s.judges) {
			s.Hurry(connector, now)
		}
	}
	for _, q := range list {
		if names != nil {
			q.link.forcedUntil = now + forcedFor
		}
		if q.link.nextTry > now {
			s.endBackoff(q.link)
		}
		q.retriesBackup = mail.SentBack(q.key.Destination, q.key.Visited)
		s.force(q, now)
	}
	s.retryMailboxes(list, now)
	for _, q := range list {
		s.refresh(q, now)
	}
	return links, waited
}

// sorted returns the queues in order of name, so that equal inputs have equal effects.
func (qs queues) sorted() []*queue {
	out := slices.Collect(maps.Values(qs))
	slices.SortFunc(out, func(a, b *queue) int { return strings.Compare(a.name, b.name) })
	return out
}

// Close stops sending; idle connections are told to hang up.
func (s *Scheduler) Close() {
	s.closed = true
	for _, k := range slices.Sorted(maps.Keys(s.links)) {
		s.hangUpAll(s.links[k])
	}
}

// Closing reports whether Close was called.
func (s *Scheduler) Closing() bool { return s.closed }

// InFlight is the number of entries that are with connections or being settled.
func (m *entries) InFlight() int {
	n := 0
	for _, q := range m.queues {
		for _, e := range q.refs {
			if e.state == inFlight {
				n++
			}
		}
	}
	return n
}
