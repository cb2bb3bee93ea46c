package schedule

import (
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/node/queue/quota"
)

type entryState uint8

const (
	reserved entryState = iota // it is being written to the spool
	waiting                    // in the window
	inFlight                   // a connection or an effect has it, or its result is being written
)

// entry is a Ref in memory.
type entry struct {
	Ref
	queue *queue
	state entryState
	// at is when the entry may be sent (Unix ms). It can differ from Due, because not every change is written to disk.
	at            int64
	ownAt         int64  // the same without a limit on its client (reserve.go) and without the retry budget
	quietUntil    int64  // no delay notice or expiration before (Unix ms)
	sparedUntil   int64  // it does not expire by age before this time (Unix ms); see late.go
	lastTurn      bool   // sparedUntil only lets it wait for one more attempt
	agesFrom      int64  // replaces Created if that lay in the future (Unix ms), or 0
	broken        int    // broken connections that count against it
	suspectAfter  ConnID // the newest connection at its last counted break, or 0
	conn          ConnID
	hop           int          // queue.hops when a connection took it
	orphanedSince int64        // when the watchdog first saw it in flight without a connection (Unix ms)
	onDisk        *Ref         // what a fill found on disk while it was reserved
	collected     bool         // it is in flight, and waits for a report; see round.go
	probesUplink  bool         // it may pass a full pool; see [uplinkSlots.chooseProbe]
	sibling       int32        // its index in entries.multi plus one, or 0
	failover      *failover    // nil until it fails outside the cluster
	withheld      *withholding // nil unless it waits for the retry budget
	readBy        mail.GUID    // the connector whose gateway has last read it; see read_mail.go
	// actions wait here while the entry is in flight or being written.
	actions []Action
}

// compareEntries is the order in which entries are sent: by time, then by ID, that is by age.
func compareEntries(a, b *entry) int {
	switch {
	case a.at < b.at:
		return -1
	case a.at > b.at:
		return 1
	}
	return a.ID.Compare(b.ID)
}

// window holds the waiting entries of a queue in sending order. Nearly all are added at the end and taken from the front.
type window struct {
	items []*entry
	head  int
}

func (w *window) len() int { return len(w.items) - w.head }

func (w *window) front() *entry { return w.items[w.head] }

func (w *window) back() *entry { return w.items[len(w.items)-1] }

func (w *window) all() []*entry { return w.items[w.head:] }

func (w *window) push(e *entry) {
	if n := len(w.items); w.len() == 0 || compareEntries(w.items[n-1], e) < 0 {
		w.items = append(w.items, e)
		return
	}
	i, _ := slices.BinarySearchFunc(w.all(), e, compareEntries)
	if i == 0 && w.head > 0 {
		w.head--
		w.items[w.head] = e
		return
	}
	w.items = slices.Insert(w.items, w.head+i, e)
}

func (w *window) pop() *entry {
	e := w.items[w.head]
	w.items[w.head] = nil
	w.head++
	switch {
	case w.head == len(w.items):
		w.items = w.items[:0]
		w.head = 0
	case w.head >= 64 && 2*w.head >= len(w.items):
		// No more entries are copied than were popped, so the amortised cost is constant.
		n := copy(w.items, w.items[w.head:])
		clear(w.items[n:])
		w.items = w.items[:n]
		w.head = 0
	}
	return e
}

func (w *window) remove(e *entry) {
	if w.len() > 0 && w.front() == e {
		w.pop()
	} else if i, ok := slices.BinarySearchFunc(w.all(), e, compareEntries); ok {
		w.items = slices.Delete(w.items, w.head+i, w.head+i+1)
	}
}

// entries holds the queues and their entries in memory.
type entries struct {
	*effects
	queues queues
	limits Limits // only the limits of the whole node are used
	held   int
	least  int // leastWindow; smaller in tests
	// laneCount is the number of lanes in all queues.
	laneCount int
	// multi has the entries of messages that are in several queues, so that one
	// transaction can carry all recipients behind one link.
	multi map[mail.ID][]*entry
	// noticeWaits has the queued delay notices that have had to wait for their messages.
	noticeWaits map[noticeKey]*noticeWait
}

// Ref stands for one entry of the spool: one message in one queue.
type Ref struct {
	ID       mail.ID
	Due      int64        // its sort key on disk, Unix ms
	Created  int64        // its age counts from here, Unix ms
	Attempts int          // made so far
	Notified bool         // the delay notice was sent
	Multi    bool         // the message is in other queues too
	Client   quota.Client // not stored; it comes from the envelope, which a fill reads only if its effect asks
	Size     int64        // not stored either; 0 while it is not known, and then it counts as small
	Tag      []byte
	Failed   int64 // see [ondisk.Tag]

	By     int64 // the deliver-by time, Unix ms; 0 if there is none or it was reported
	Return bool  // the message bounces at By

	Exempt   bool // no rule may hold it
	Released bool // see [ondisk.Tag]
	Excused  bool // see [ondisk.Tag]

	// From is the index in the plan at which an attempt continues if it needs several transactions. It is not stored,
	// because the targets before it were deferred and may safely be tried again.
	From int32

	// Troubled says that the host has deferred it for a trouble of its own. followed says that it was then tried in vain although
	// the host took other mail. Neither is stored; see recheck.go.
	Troubled, followed bool
}

// Late reports whether the deliver-by time has passed.
func (r Ref) Late(now int64) bool { return r.By != 0 && now >= r.By }

// Returned reports whether the message is delayed because other nodes sent it back here; see [ReturnDelay].
func (r Ref) Returned() bool { return r.Failed != 0 && r.Attempts == 0 }

// Again returns the tag with which the entry is requeued for its remaining targets.
func (r Ref) Again(attempts int, targets []int) ondisk.Tag {
	return ondisk.Tag{
		Created: r.Created, Attempts: attempts, Notified: r.Notified, Multi: r.Multi, Targets: targets,
		By: r.By, ByReturn: r.Return, Exempt: r.Exempt, Released: r.Released, Excused: r.Excused, Failed: r.Failed,
	}
}

// RefOf builds a Ref from a decoded tag t and its encoding b.
func RefOf(id mail.ID, due int64, t ondisk.Tag, b []byte) Ref {
	return Ref{
		ID: id, Due: due, Tag: b, Created: t.Created, Attempts: t.Attempts, Notified: t.Notified, Multi: t.Multi,
		By: t.By, Return: t.ByReturn, Exempt: t.Exempt, Released: t.Released, Excused: t.Excused, Failed: t.Failed,
	}
}

func (r Ref) Position() Position { return Position{r.Due, r.ID} }

// Position is a place in a queue's order on disk: due time (Unix ms), then ID.
type Position struct {
	Due int64
	ID  mail.ID
}

func (p Position) Compare(o Position) int {
	switch {
	case p.Due < o.Due:
		return -1
	case p.Due > o.Due:
		return 1
	}
	return p.ID.Compare(o.ID)
}

// Reserve announces an entry that is about to be written. Until Commit or Abandon, the queue is kept and a fill cannot load
// the entry a second time. Reserve returns false if the queue does not exist or already has the message.
func (m *entries) Reserve(name string, id mail.ID) bool {
	q := m.queues[name]
	if q == nil || q.refs[id] != nil {
		return false
	}
	q.refs[id] = &entry{Ref: Ref{ID: id}, queue: q, state: reserved}
	m.held++
	return true
}

// Commit records that a reserved entry is now on disk.
func (s *Scheduler) Commit(name string, ref Ref, now int64) {
	q := s.queues[name]
	if q == nil || q.refs[ref.ID] == nil {
		return
	}
	e := q.refs[ref.ID]
	e.Ref, e.onDisk = ref, nil
	s.spareLate(e, now)
	s.admit(e, now)
	if ref.Failed == 0 {
		s.arrived(q, now)
	}
	s.refresh(q, now)
}

// Abandon records that a reserved entry was not written. It ignores an entry that was committed meanwhile. An entry that was
// already on disk, and that a fill has read since the reservation, is kept, because no later fill would read it.
func (s *Scheduler) Abandon(name string, id mail.ID, now int64) {
	q := s.queues[name]
	if q == nil || q.refs[id] == nil || q.refs[id].state != reserved {
		return
	}
	e := q.refs[id]
	switch {
	case e.onDisk != nil:
		e.Ref = *e.onDisk
		e.onDisk = nil
		if !s.startAction(e) {
			s.place(e, s.ready(q, e.Ref, now), now)
		}
	case !q.more || !s.startAction(e): // if the entry may be on disk, a pending action must still run; see Act
		s.drop(e)
	}
	s.refresh(q, now)
}

// admit puts an entry, which is on disk, into the window, or forgets it if it lies beyond
// the cursor.
func (s *Scheduler) admit(e *entry, now int64) {
	q := e.queue
	if s.startAction(e) {
		return
	}
	if q.lanes != nil {
		if !s.sortIn(e, now) {
			s.drop(e)
		}
		return
	}
	if !q.more && q.window.len() >= s.room() {
		// The window is full: the rest stays on disk.
		q.more = true
		q.cursor = q.lastPosition()
	}
	switch {
	case !e.liesBeyondCursor():
		s.place(e, s.ready(q, e.Ref, now), now)
	case e.isUntried() && q.link.budget().turnsFor > 0:
		s.keepNewest(e, now)
	default:
		s.leaveOnDisk(e)
	}
}

func (e *entry) liesBeyondCursor() bool {
	return e.queue.more && e.Position().Compare(e.queue.cursor) > 0
}

// leaveOnDisk forgets an entry beyond the cursor, which a later fill will read.
func (m *entries) leaveOnDisk(e *entry) {
	if q := e.queue; q.filling {
		q.addedBehind = append(q.addedBehind, e.Ref)
		if q.goneBehind[e.ID] == e.Due {
			delete(q.goneBehind, e.ID) // the entry is back at its old position
		}
	}
	m.drop(e)
}

// ready returns when an entry may be sent (Unix ms).
func (p *policies) ready(q *queue, r Ref, now int64) int64 {
	if HoldsNotices(q.key) {
		return min(r.Due, now+longestNoticePause) // the clock may have been set back
	}
	if q.key.Held {
		return r.Due // a time of day, which follows the clock
	}
	return p.retriesOf(q).ready(r, now)
}

// place puts an entry into the window, to be sent at that time.
func (s *Scheduler) place(e *entry, at, now int64) {
	q := e.queue
	e.state = waiting
	e.setTime(at)
	e.begin(now)
	s.keep(e)
	s.enterWindow(e)
	if q.inRing {
		q.link.backlog++
	}
	s.watch(e)
	s.join(e)
}

// keep puts an entry into its queue's memory, or replaces a reserved one.
func (m *entries) keep(e *entry) {
	q := e.queue
	if q.refs[e.ID] == nil {
		m.held++
	}
	q.refs[e.ID] = e
	if e.Created != 0 && (q.oldest == 0 || q.oldest > e.Created) {
		q.oldest = e.Created
	}
}

// join adds an entry to multi if its message is in several queues.
func (m *entries) join(e *entry) {
	if e.Multi && e.sibling == 0 {
		m.multi[e.ID] = append(m.multi[e.ID], e)
		e.sibling = int32(len(m.multi[e.ID]))
	}
}

// drop forgets an entry that is not in the window.
func (m *entries) drop(e *entry) {
	e.endWithholding()
	delete(e.queue.refs, e.ID)
	m.held--
	if e.Created == e.queue.oldest {
		e.queue.oldest = -1
	}
	for _, o := range e.actions {
		m.effect(Effect{Kind: EffectVoid, Action: o})
	}
	e.actions = nil
	m.part(e)
}

// part undoes join.
func (m *entries) part(e *entry) {
	if e.sibling == 0 {
		return
	}
	list := m.multi[e.ID]
	last := list[len(list)-1]
	list[e.sibling-1], last.sibling = last, e.sibling
	e.sibling = 0
	list = slices.Delete(list, len(list)-1, len(list))
	if len(list) == 0 {
		delete(m.multi, e.ID)
		return
	}
	m.multi[e.ID] = list
}

func (m *entries) enterWindow(e *entry) {
	e.queue.window.push(e)
	if e.queue.lanes != nil {
		m.enterLane(e)
	}
}

func (m *entries) leaveWindow(e *entry) {
	e.queue.window.remove(e)
	if e.queue.lanes != nil {
		m.leaveLane(e)
	}
	e.endWithholding()
}

// withdraw takes an entry out of the window and marks it as in flight.
func (m *entries) withdraw(e *entry) {
	m.leaveWindow(e)
	if e.queue.inRing {
		e.queue.link.backlog--
	}
	e.state = inFlight
	e.conn = 0
}

// retryNow makes the queue's deferred entries due. Entries on disk become due when a fill reads them.
func (q *queue) retryNow(now int64) {
	q.retriedAt = now
	items := append([]*entry(nil), q.window.all()...)
	for _, e := range items {
		if e.ownAt > now {
			e.reset(now)
		}
	}
}

// retryElsewhere is like retryNow, but spares mail that a host may have already.
func (q *queue) retryElsewhere(now int64) {
	if !q.key.Unanswered() {
		q.retryNow(now)
	}
}

// reset moves an entry within the window to another time, at which the retry budget is asked anew.
func (e *entry) reset(at int64) {
	e.endWithholding()
	e.move(at)
}

func (e *entry) move(at int64) {
	e.queue.window.remove(e)
	if ls := e.queue.lanes; ls == nil {
		e.setTime(at)
	} else {
		ln := ls.of[e.Client]
		ln.waiting.remove(e)
		e.setTime(at)
		ln.waiting.push(e)
		ln.takePlace()
	}
	e.queue.window.push(e)
}
