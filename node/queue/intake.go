package queue

import (
	"container/heap"
	"slices"
	"sync"
	"time"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/spool"
)

// maxIntake bounds the unplanned messages in memory. The others are read from the spool later.
const maxIntake = 20_000

// item is a message that has no plan yet. env is nil when it must be loaded.
type item struct {
	id      mail.ID
	env     *mail.Envelope
	at      int64 // when a postponed item is retried, Unix ms
	wait    int64 // the length of that wait, ms
	attempt int
	poison  bool   // the message itself is at fault, not the directory
	crashed bool   // processing it caused a panic
	slow    bool   // the mail rules need long for it; see slow.go
	unread  int    // how often the disk failed to read it
	seq     uint64 // see intake.known
}

// claimed is the value in intake.known for a message that an action has reserved. No item has this seq.
const claimed = 0

// intake holds the messages that have no plan yet. Each is ready for a worker, being planned, waiting for a retry, or frozen.
type intake struct {
	work chan struct{} // wakes a worker; buffers one signal

	mu    sync.Mutex // guards the fields below
	limit int
	ready []item
	head  int
	later later
	slow  slowLane
	// known has the seq of each message that is in ready, later or slow, or is being planned, so that rereading the spool
	// adds no duplicate. An item with a different seq is stale and is skipped.
	known map[mail.ID]uint64
	seq   uint64
	stale int // stale items in ready, later and slow
	// spilled is set while the spool has unplanned messages that are not in memory.
	spilled bool
	working map[mail.ID]struct{}
	ended   chan struct{} // closed when a worker or a claim lets go of a message; nil if nobody waits
	stopped stoppedMessages
	reason  string // the error of the last failed directory lookup
	failing int    // failed lookups in a row
}

func newIntake(limit int) *intake {
	return &intake{work: make(chan struct{}, 1), limit: limit, known: map[mail.ID]uint64{}, working: map[mail.ID]struct{}{}, stopped: newStoppedMessages()}
}

// later is a heap of postponed items, the earliest first.
type later []item

func (l later) Len() int           { return len(l) }
func (l later) Less(i, j int) bool { return l[i].at < l[j].at }
func (l later) Swap(i, j int)      { l[i], l[j] = l[j], l[i] }

func (l *later) Push(x any) { *l = append(*l, x.(item)) }

func (l *later) Pop() any {
	old := *l
	x := old[len(old)-1]
	old[len(old)-1] = item{}
	*l = old[:len(old)-1]
	return x
}

// Enqueue hands a durably accepted message to the planner, without waiting. The caller must not change env afterwards.
// Enqueue may be called before Run.
func (in *intake) Enqueue(id mail.ID, env *mail.Envelope) {
	in.mu.Lock()
	in.add(id, env)
	in.mu.Unlock()
	pace.Wake(in.work)
}

// read adds the spool's unplanned messages that are not known yet, and returns their number. submitted lists them.
func (in *intake) read(submitted func(after spool.ID, limit int) ([]spool.ID, error)) (found int, err error) {
	in.mu.Lock()
	in.spilled = false
	in.mu.Unlock()
	for list, err := range pages(submitted) {
		in.mu.Lock()
		if err != nil {
			in.spilled = true
		}
		for _, id := range list {
			before := len(in.known)
			in.add(mail.ID(id), nil)
			found += len(in.known) - before
		}
		full := in.spilled
		in.mu.Unlock()
		if err != nil {
			return found, err
		}
		if full {
			break
		}
	}
	pace.Wake(in.work)
	return found, nil
}

func (in *intake) add(id mail.ID, env *mail.Envelope) {
	if _, ok := in.known[id]; ok || in.stopped.has(id) {
		return
	}
	if env != nil && in.stopped.stops(id, stageOf(env)) {
		in.stopped.put(id, stageOf(env))
		return
	}
	if len(in.known) >= in.limit {
		in.spilled = true
		return
	}
	in.stand(item{id: id, env: env})
}

// stand appends an item to the ready list. It replaces any other item of its message.
func (in *intake) stand(it item) {
	in.seq++
	it.seq = in.seq
	in.known[it.id] = in.seq
	in.ready = append(in.ready, it)
}

// current reports whether an item is not stale.
func (in *intake) current(it item) bool { return in.known[it.id] == it.seq && it.seq != claimed }

// next returns the next item to plan. If there is none, wait is when to ask again (Unix ms), or 0 to wait for new mail.
func (in *intake) next(now int64) (it item, ok bool, wait int64) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if it, ok, wait = in.take(now); ok && in.more(now) {
		pace.Wake(in.work) // another worker may help
	}
	return it, ok, wait
}

func (in *intake) take(now int64) (it item, ok bool, wait int64) {
	for len(in.later) > 0 && (in.later[0].at <= now || !in.current(in.later[0])) {
		if it = heap.Pop(&in.later).(item); in.current(it) {
			in.working[it.id] = struct{}{}
			return it, true, 0
		}
		in.stale--
	}
	if it, ok = in.takeSlow(); ok {
		return it, true, 0
	}
	for in.head < len(in.ready) {
		it = in.ready[in.head]
		in.ready[in.head] = item{}
		if in.head++; in.head == len(in.ready) {
			in.ready = in.ready[:0]
			in.head = 0
		}
		if in.current(it) {
			in.working[it.id] = struct{}{}
			return it, true, 0
		}
		in.stale--
	}
	if len(in.later) > 0 {
		wait = in.later[0].at
	}
	return item{}, false, wait
}

// more reports whether take would give another item.
func (in *intake) more(now int64) bool {
	return in.head < len(in.ready) || len(in.later) > 0 && in.later[0].at <= now
}

// wantsSpool reports whether to read more messages from the spool. It waits until half of the limit is free, so that the
// spool is seldom read.
func (in *intake) wantsSpool() bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.spilled && len(in.known) <= in.limit/2
}

// done forgets a message that was planned or is gone.
func (in *intake) done(id mail.ID) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.end(id)
}

func (in *intake) end(id mail.ID) {
	in.atRest(id)
	delete(in.known, id)
}

// atRest records that no worker has the message any more, and wakes those who wait to claim it.
func (in *intake) atRest(id mail.ID) {
	delete(in.working, id)
	if in.ended != nil {
		close(in.ended)
		in.ended = nil
	}
}

// resolved records that the directory answered: messages that wait for it are retried now.
func (in *intake) resolved(now int64) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.failing == 0 {
		return
	}
	in.failing = 0
	in.reason = ""
	for i := range in.later {
		if !in.later[i].poison {
			in.later[i].at = now
		}
	}
	heap.Init(&in.later)
}

// clockStep keeps the length of the remaining waits when the clock steps by so many ms. An item that was postponed after the
// step, but before it was noticed, is not shifted twice.
func (in *intake) clockStep(by, now int64) {
	in.mu.Lock()
	defer in.mu.Unlock()
	defer pace.Wake(in.work)
	for i := range in.later {
		it := &in.later[i]
		it.at = min(it.at+by, now+it.wait)
	}
	heap.Init(&in.later)
}

// retryNow repeats directory lookups now, and returns for how many messages. With dry, it only
// counts them.
func (in *intake) retryNow(dry bool, now int64) (n int) {
	in.mu.Lock()
	defer in.mu.Unlock()
	defer pace.Wake(in.work)
	for i := range in.later {
		if in.later[i].poison || !in.current(in.later[i]) {
			continue
		}
		n++
		if !dry {
			in.later[i].at = now
		}
	}
	heap.Init(&in.later)
	return n
}

// postpone schedules an item for a retry. first is the wait after its first failed directory lookup.
func (in *intake) postpone(it item, reason string, first time.Duration, now int64) {
	in.mu.Lock()
	defer in.mu.Unlock()
	defer pace.Wake(in.work)
	in.atRest(it.id)
	it.attempt++
	it.slow = false // it returns through later, which any worker serves
	wait := first
	if it.poison {
		wait = time.Hour
		switch {
		case it.crashed:
			wait = crashWait
		case it.unread > 0:
			wait = readWait(it.unread)
		}
	} else {
		in.failing++
		in.reason = reason
		for range min(it.attempt-1, 6) {
			wait *= 2
		}
		wait = min(wait, time.Minute)
	}
	it.wait = wait.Milliseconds()
	it.at = now + it.wait
	heap.Push(&in.later, it)
}

// census counts the intake's messages by state.
type census struct {
	fresh     int // ready for a worker
	reports   int // this node's reports that are ready for a worker
	directory int
	poison    int // unreadable, or caused a crash
	working   int // being planned
	// These are the arrival times of the oldest messages, or zero.
	oldestFresh, oldestReport, oldestDirectory time.Time

	spilled bool   // more messages are on disk
	limit   int    // the most messages in memory
	reason  string // the error of the last failed directory lookup
	lookup  int64  // time of the next lookup (Unix ms)
	held    [stages]heldStage
}

// heldStage counts the stopped messages of a stage.
type heldStage struct {
	messages int
	oldest   mail.ID
}

func (in *intake) counts() census {
	in.mu.Lock()
	defer in.mu.Unlock()
	n := census{working: len(in.working), spilled: in.spilled, limit: in.limit, reason: in.reason}
	if len(in.later) > 0 {
		n.lookup = in.later[0].at
	}
	for s := range stages {
		n.held[s] = heldStage{in.stopped.n[s], in.stopped.first(s)}
	}
	for _, it := range slices.Concat(in.ready[in.head:], in.slow.items) {
		if !in.current(it) {
			continue
		}
		if it.env != nil && isReport(it.env) {
			n.reports++
			n.oldestReport = older(n.oldestReport, it)
		} else {
			n.fresh++
			n.oldestFresh = older(n.oldestFresh, it)
		}
	}
	for _, it := range in.later {
		if !in.current(it) {
			continue
		}
		if it.poison {
			n.poison++
		} else {
			n.directory++
			n.oldestDirectory = older(n.oldestDirectory, it)
		}
	}
	return n
}

func older(t time.Time, it item) time.Time {
	if at := it.id.Time(); t.IsZero() || at.Before(t) {
		return at
	}
	return t
}

// deferred returns the postponed messages. The value is true if the message itself is at fault, not the directory.
func (in *intake) deferred() map[mail.ID]bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	out := make(map[mail.ID]bool, len(in.later))
	for _, it := range in.later {
		if in.current(it) {
			out[it.id] = it.poison
		}
	}
	return out
}

// heldAt returns the stage at which a message is frozen, if it is.
func (in *intake) heldAt(id mail.ID) (stage, bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	s, ok := in.stopped.of[id]
	return s, ok
}

// waiting returns the state of one message: whether it is being planned, or else the time of its retry (0 if none) and the cause.
func (in *intake) waiting(id mail.ID) (working bool, until int64, poison bool, reason string) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if _, working = in.working[id]; working {
		return true, 0, false, ""
	}
	for _, it := range in.later {
		if it.id == id && in.current(it) {
			return false, it.at, it.poison, in.reason
		}
	}
	return false, 0, false, ""
}
