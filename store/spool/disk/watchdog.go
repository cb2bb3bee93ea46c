package disk

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/pace"
)

// A disk may hang, for instance when its cable or its storage server is gone. An operation then blocks
// in the kernel and cannot be cancelled. So the watchdog records when each operation began, logs slow
// ones, and declares the disk dead after the timeout.
//
// Time is counted in the watchdog's ticks. Operations therefore need not read a clock, and they do not
// age while the process is stopped or the machine sleeps.

const (
	// tick is the watchdog's step.
	tick = time.Second
	// slowTicks is the age at which an operation is first logged as slow. It is logged again whenever its age doubles.
	slowTicks = 5
	// defaultDiskTimeout applies when Options.Timeout is zero.
	defaultDiskTimeout = 5 * time.Minute
	// watchSlots is how many operations can be watched at the same time.
	watchSlots = 256
)

// operation is a kind of operation of a file system.
type operation uint32

const (
	opCreate operation = iota
	opOpen
	opOpenFolder
	opLink
	opRename
	opRemove
	opMakeFolder
	opLock
	opUnlock
	opList
	opStat
	opFreeSpace
	opRead
	opWrite
	opReserve
	opSync
	opClose
)

// String is its name in the log.
func (o operation) String() string {
	return [...]string{"create", "open", "open folder", "link", "rename", "remove", "make folder", "lock", "unlock", "list",
		"stat", "measure free space", "read", "write", "reserve room", "sync", "close"}[o]
}

// slot records one running operation. It fills a cache line, so that concurrent operations do not slow each other down.
type slot struct {
	since atomic.Int64 // the tick in which the operation began; 0 if the slot is free, taken while it is being filled
	kind  atomic.Uint32
	file  atomic.Pointer[string]
	_     [40]byte
}

// taken marks a slot that is being filled.
const taken = -1

// end notes that the operation returned.
func (s *slot) end() { s.since.Store(0) }

// wait describes a slow operation.
type wait struct {
	kind operation
	file string
	took time.Duration // at least
}

// watchdog watches the operations of one disk.
type watchdog struct {
	limit  int64 // ticks
	giveUp func(error)
	log    *zap.Logger

	now   atomic.Int64 // ticks, from 1
	slots [watchSlots]slot
	spill slot // shared by operations that find no free slot; never read
	// longest is how many ticks the oldest operation under way has lasted.
	longest  atomic.Int64
	slowness slowness

	telling atomic.Bool // a goroutine is writing to the log
	late    atomic.Bool // slow operations were logged, and the recovery not yet
	tell    [watchSlots]struct{ since, next int64 }

	// given is closed when the disk is declared dead.
	given    chan struct{}
	stopped  chan struct{}
	stopOnce sync.Once
}

// newWatchdog returns a watchdog that calls giveUp when an operation has taken limit.
func newWatchdog(limit time.Duration, giveUp func(error), log *zap.Logger) *watchdog {
	limit = cmp.Or(limit, defaultDiskTimeout)
	w := &watchdog{limit: max(1, int64((limit+tick-1)/tick)), giveUp: giveUp, log: log, given: make(chan struct{}), stopped: make(chan struct{})}
	w.now.Store(1)
	w.slowness.log = log
	w.slowness.probe = func() {}
	return w
}

// run checks the operations at every tick, until stop is called or the disk is declared dead.
func (w *watchdog) run(ticks <-chan time.Time) {
	for {
		select {
		case <-ticks:
		case <-w.stopped:
			return
		}
		dead, slow := w.look()
		w.report(slow)
		if dead != nil {
			close(w.given)
			w.giveUp(fmt.Errorf("the disk does not answer: %s of %s has lasted %v, and nobody can tell what became of it", dead.kind, dead.file, dead.took))
			return
		}
		w.slowness.step(w.longest.Load())
	}
}

// start runs the watchdog on the system clock.
func (w *watchdog) start() {
	go func() {
		select {
		case <-time.After(pace.Aligned(tick) % tick): // the ticks share the wake-up of the node's other loops
		case <-w.stopped:
		}
		t := time.NewTicker(tick)
		defer t.Stop()
		w.run(t.C)
	}()
}

func (w *watchdog) stop() { w.stopOnce.Do(func() { close(w.stopped) }) }

// begin registers an operation, and the caller must call end on the result. Operations beyond
// watchSlots are not watched, because the watched ones suffice to detect a dead disk.
func (w *watchdog) begin(kind operation, file *string) *slot {
	now := w.now.Load()
	first := rand.Uint32()
	for n := range uint32(watchSlots) {
		s := &w.slots[(first+n)%watchSlots]
		if s.since.Load() == 0 && s.since.CompareAndSwap(0, taken) {
			s.kind.Store(uint32(kind))
			s.file.Store(file)
			s.since.Store(now)
			return s
		}
	}
	return &w.spill
}

// look advances the clock by one tick. It returns an operation that has reached the limit, if any, and the slow ones to log.
func (w *watchdog) look() (dead *wait, slow []wait) {
	now := w.now.Add(1)
	var longest int64
	for i := range w.slots {
		s, told := &w.slots[i], &w.tell[i]
		since := s.since.Load()
		if since <= 0 {
			continue
		}
		// It may have begun just before a tick.
		lasted := now - since - 1
		longest = max(longest, lasted)
		if lasted < slowTicks && lasted < w.limit {
			continue
		}
		if told.since != since {
			told.since, told.next = since, slowTicks
		}
		x := wait{operation(s.kind.Load()), *s.file.Load(), time.Duration(lasted) * tick}
		if s.since.Load() != since {
			continue // it returned just now
		}
		if lasted >= told.next {
			told.next = 2 * lasted
			slow = append(slow, x)
		}
		if lasted >= w.limit && dead == nil {
			dead = &x
		}
	}
	w.longest.Store(longest)
	return dead, slow
}

// report logs slow operations, and the recovery from them. It logs in a goroutine, because the log may be on the same disk.
func (w *watchdog) report(slow []wait) {
	over := len(slow) == 0 && w.longest.Load() < slowTicks && w.late.Load()
	if len(slow) == 0 && !over || !w.telling.CompareAndSwap(false, true) {
		return
	}
	w.late.Store(!over)
	go func() {
		defer w.telling.Store(false)
		if over {
			w.log.Info("spool_disk_answers")
		}
		for _, x := range slow {
			w.log.Warn("spool_disk_slow", zap.Stringer("operation", x.kind), zap.String("file", x.file), zap.Duration("took", x.took),
				zap.String("cure", fmt.Sprintf("look at the disk; after %v without an answer the node ends", time.Duration(w.limit)*tick)))
		}
	}()
}

// waited is how long the oldest operation under way has lasted, in whole ticks.
func (w *watchdog) waited() time.Duration { return time.Duration(w.longest.Load()) * tick }
