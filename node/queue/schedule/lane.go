package schedule

import (
	"math"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/fair"
	"github.com/postroad/postroad/node/queue/quota"
)

// On a limited link, the next message of every client must be in memory, however much mail of others lies before it on disk.
// The window of a queue is therefore divided into lanes, one for each client, and a lane holds only its client's first entries.
//
// The spool does not sort by client, so the fills read through the whole queue once. They leave most entries on disk, and
// each lane remembers the stretch of the queue in which its own lie. Every entry that is not in memory lies either in the
// stretch of its lane, or in the stretch that has not been sorted into lanes yet.

const (
	// leastDepth is how many entries a lane may always hold. It is refilled when half are left.
	leastDepth = 4
	// heldPerLane sets the number of lanes in all queues to a fraction of [Limits].Held.
	heldPerLane = leastDepth + 1
)

// stretch is a part of a queue on disk that may have entries which are not in memory.
type stretch struct {
	open        bool
	after, last Position
	// If raced is set, an entry was left on disk during a fill, which may have missed it. The first such entry is at racedAt.
	raced   bool
	racedAt Position
}

func (s *stretch) covers(p Position) bool { return s.open && p.Compare(s.after) > 0 }

// add extends the stretch to an entry that stays on disk.
func (s *stretch) add(p Position, filling bool) {
	if !s.open || p.Compare(s.last) > 0 {
		s.last = p
	}
	if !s.covers(p) {
		s.open = true
		s.after = p.previous()
	}
	if filling && (!s.raced || p.Compare(s.racedAt) < 0) {
		s.raced, s.racedAt = true, p
	}
}

// read shortens the stretch by a page that lies after one position and ends at another, unless that would leave a gap.
func (s *stretch) read(after, last Position) {
	if s.raced && s.racedAt.Compare(last) <= 0 {
		last = s.racedAt.previous()
	}
	s.raced = false
	if s.covers(last) && s.after.Compare(after) >= 0 {
		s.after = last
		s.open = last.Compare(s.last) < 0
	}
}

// previous returns the greatest position before p.
func (p Position) previous() Position {
	for i := len(p.ID) - 1; i >= 0; i-- {
		if p.ID[i]--; p.ID[i] != math.MaxUint8 {
			return p
		}
	}
	p.Due--
	return p
}

// endOfQueue lies behind every entry.
func endOfQueue() Position { return Position{Due: math.MaxInt64} }

// lane is the mail of one client in one queue.
type lane struct {
	client  quota.Client
	queue   *queue
	waiting window
	onDisk  stretch
	stride  int               // size of its last fill, while it is hungry
	listed  bool              // it is in lanes.hungry
	place   fair.Place[*lane] // it has one while it has a waiting entry
}

// lanes divides a queue by client. While a queue has lanes, its cursor stays at the start.
type lanes struct {
	link     *link // the link in whose round robins the lanes take part
	of       map[quota.Client]*lane
	unsorted stretch
	hungry   []*lane  // lanes that may need a fill, in turn
	after    Position // where the running fill began
}

// arrange gives a queue lanes and the client limits of its account if its link is limited, and removes them if not.
func (s *Scheduler) arrange(q *queue) {
	if q.account != q.link.account {
		q.account = q.link.account
		q.followClientLimits()
	}
	ls := q.lanes
	limited := q.link.limited()
	if ls == nil && !limited {
		return
	}
	if ls != nil && limited && ls.link == q.link {
		return
	}
	switch {
	case ls == nil:
		s.openLanes(q)
	case limited:
		q.leaveRoundRobin()
		ls.link = q.link
		for _, e := range q.window.all() {
			ls.of[e.Client].takePlace()
		}
	case q.more:
		s.unload(q) // the entries in memory are not the first of the queue, as a window without lanes requires
	default:
		s.closeLanes(q)
	}
}

// openLanes sorts the window into lanes. If a client is unknown or mail is on disk, the queue is read from its start.
func (m *entries) openLanes(q *queue) {
	q.lanes = &lanes{link: q.link, of: map[quota.Client]*lane{}}
	for _, e := range q.window.all() {
		m.enterLane(e)
		q.more = q.more || e.Client == 0
	}
	q.lanes.unsorted = stretch{open: q.more, last: endOfQueue()}
	q.cursor = Position{}
	q.early = false
	q.cancelFill()
}

func (m *entries) closeLanes(q *queue) {
	if q.lanes != nil {
		q.leaveRoundRobin()
		m.laneCount -= len(q.lanes.of)
		q.lanes = nil
	}
}

func (q *queue) leaveRoundRobin() {
	for _, e := range q.window.all() {
		q.lanes.of[e.Client].place.Leave()
	}
}

// enterLane adds a waiting entry to the lane of its client.
func (m *entries) enterLane(e *entry) {
	ls := e.queue.lanes
	ln := ls.of[e.Client]
	if ln == nil {
		ln = &lane{client: e.Client, queue: e.queue}
		ls.of[e.Client] = ln
		m.laneCount++
	}
	ln.waiting.push(e)
	ln.takePlace()
}

// leaveLane takes an entry out of its lane, and removes the lane if its client has no more mail in the queue.
func (m *entries) leaveLane(e *entry) {
	ln := e.queue.lanes.of[e.Client]
	ln.waiting.remove(e)
	ln.place.Progressed()
	if ln.waiting.len() == 0 {
		ln.place.Leave()
	} else {
		ln.takePlace()
	}
	m.review(ln)
}

// review removes a lane that has no mail, and lists one that needs a fill.
func (m *entries) review(ln *lane) {
	ls := ln.queue.lanes
	switch {
	case ln.waiting.len() == 0 && !ln.onDisk.open:
		delete(ls.of, ln.client)
		m.laneCount--
	case !ln.listed && m.hungry(ln):
		ln.listed = true
		ls.hungry = append(ls.hungry, ln)
	}
}

// depth is how many entries each lane of a queue may hold, even if the window is full.
func (m *entries) depth(q *queue) int { return max(m.room()/max(len(q.lanes.of), 1), leastDepth) }

// excess is how many entries a lane has too many, or minus the number that still fit. Any lane may use the free room of the
// window, because only entries in memory get their delay notices on time.
func (m *entries) excess(ln *lane) int {
	return min(ln.waiting.len()-m.depth(ln.queue), ln.queue.window.len()-m.room())
}

func (m *entries) hungry(ln *lane) bool {
	return ln.onDisk.open && ln.waiting.len() <= m.depth(ln.queue)/2
}

// mayOpenLane reports whether a queue has room for the lane of an entry with that due time. Lanes of deferred mail must not
// keep out mail that is due.
func (m *entries) mayOpenLane(q *queue, due, now int64) bool {
	return m.laneCount < m.limits.Held/heldPerLane || len(q.lanes.of) < m.least || q.window.len() == 0 || due <= now && q.window.front().at > now
}

// sortIn puts an entry that is on disk into its lane, or records in which stretch it stays. It reports whether the entry is in memory.
func (s *Scheduler) sortIn(e *entry, now int64) bool {
	q := e.queue
	p := e.Position()
	ln := q.lanes.of[e.Client]
	stays := &q.lanes.unsorted
	switch {
	case e.Client == 0 || stays.covers(p):
	case ln == nil && !s.mayOpenLane(q, e.Due, now):
	case ln != nil && s.staysOnDisk(ln, e):
		stays = &ln.onDisk
	default:
		s.place(e, s.ready(q, e.Ref, now), now)
		s.trim(q.lanes.of[e.Client])
		return true
	}
	stays.add(p, q.filling)
	q.more = true
	return false
}

// staysOnDisk reports whether an entry lies in the part of its lane that is on disk, or behind the end of a full lane.
func (s *Scheduler) staysOnDisk(ln *lane, e *entry) bool {
	p := e.Position()
	if ln.onDisk.covers(p) {
		return true
	}
	return s.excess(ln) >= 0 && p.Compare(ln.waiting.back().Position()) > 0
}

// trim forgets the last entry of a lane that holds too many. A postponed entry stays, because only memory has its time.
func (m *entries) trim(ln *lane) {
	q := ln.queue
	e := ln.waiting.back()
	if m.excess(ln) <= 0 || e.quietUntil != 0 {
		return
	}
	ln.onDisk.add(e.Position(), q.filling)
	q.more = true
	m.withdraw(e)
	m.drop(e)
}

// nextPage returns what a queue with lanes should read next. Hungry lanes and the unsorted stretch alternate. The unsorted
// stretch is read even while the link cannot send, because it keeps all newer mail out of memory.
func (s *Scheduler) nextPage(q *queue, now int64) (after Position, limit int) {
	ls := q.lanes
	most := max(s.limits.Window/2, 1)
	for len(ls.hungry) > 0 && !s.hungry(ls.hungry[0]) {
		ls.hungry[0].listed = false
		ls.hungry[0].stride = 0
		ls.hungry = ls.hungry[1:]
	}
	sorts := ls.unsorted.open && s.mayOpenLane(q, ls.unsorted.after.Due, now)
	switch {
	case sorts && (len(ls.hungry) == 0 || q.fillNo%2 == 0):
		return ls.unsorted.after, min(max(q.stride, s.least), most)
	case len(ls.hungry) == 0:
		return after, 0
	}
	// The page grows while the lane stays hungry, because its entries may lie far apart.
	ln := ls.hungry[0]
	ls.hungry = append(ls.hungry[1:], ln)
	ln.stride = min(max(2*ln.stride, s.depth(q)), most)
	return ln.onDisk.after, ln.stride
}

// fillLanes sorts a page into the lanes. changed has the entries that were rewritten or removed while the page was read.
func (s *Scheduler) fillLanes(q *queue, refs []Ref, end bool, changed map[mail.ID]int64, now int64) {
	ls := q.lanes
	last := endOfQueue()
	if !end {
		last = refs[len(refs)-1].Position()
	}
	ls.unsorted.read(ls.after, last)
	for _, ln := range ls.of {
		ln.onDisk.read(ls.after, last)
	}
	for _, r := range refs {
		if _, outdated := changed[r.ID]; outdated {
			continue
		}
		switch e := q.refs[r.ID]; {
		case e == nil:
			s.sortIn(&entry{Ref: r, queue: q}, now)
		case e.state == reserved:
			e.onDisk = &r // see Abandon
		case e.Client == 0 && e.state == waiting:
			s.leaveLane(e)
			e.Client, e.Size = r.Client, r.Size
			s.enterLane(e)
			if e.at != e.withinLimits(e.ownAt) {
				e.reset(e.ownAt)
			}
		case e.Client == 0:
			e.Client = r.Client
		}
	}
	q.more = ls.unsorted.open
	for _, ln := range ls.of {
		q.more = q.more || ln.onDisk.open
		if !ln.onDisk.open {
			s.review(ln)
		}
	}
}
