package spool

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/postroad/postroad/store/spool/disk"
	"go.uber.org/zap"
)

// maxTableFailures is how many writes of tables may fail in a row before the spool fails.
const maxTableFailures = 20

// compactor handles the errors that Pebble meets while it writes and compacts tables.
//
// Pebble panics if it cannot read a table during a compaction. To prevent that, the failed read never
// returns (see stall): that compaction is stuck until the process ends, and others continue. A failed
// write of a table is retried up to maxTableFailures times.
type compactor struct {
	store     *store
	suspects  *suspects
	scheduler *scheduler

	// tableFailures counts tables in a row that could not be written.
	tableFailures atomic.Int32
	// unreadProperties counts how often properties of tables could not be read.
	unreadProperties atomic.Int64
	// stalled counts the compactions that are stuck; stalling is closed at the first.
	stalled   atomic.Int32
	stallOnce sync.Once
	stalling  chan struct{}
	// held is set while Pebble stalls writes, as it does when level 0 has stopWrites sublevels.
	held       atomic.Bool
	stopWrites int
}

func newCompactor(s *store, t *suspects) *compactor {
	return &compactor{store: s, suspects: t, scheduler: newScheduler(), stalling: make(chan struct{})}
}

// readFailure wraps a read error from outside a compaction. A compaction that was waiting for the same
// table to open gets this error too and ends; the next compaction opens the table itself.
type readFailure struct{ error }

func (e readFailure) Unwrap() error { return e.error }

// unreadable is called when a read fails, and returns the error for the reader. Inside a compaction it blocks forever.
func (c *compactor) unreadable(file string, cause error) error {
	if !disk.OnStack(disk.Compacting) {
		return readFailure{cause}
	}
	if disk.OnStack(disk.OpeningTable) {
		// Other goroutines wait for this table to open, so this call must return. Pebble reports the
		// corruption again through DataCorruption once they have stopped waiting.
		return fmt.Errorf("%w: %w", pebble.ErrCorruption, cause)
	}
	c.stall(file, cause)
	return cause
}

// stall blocks forever if it is called from a compaction. The tables stay unchanged, and their
// readable blocks are still served.
func (c *compactor) stall(file string, cause error) {
	if !disk.OnStack(disk.Compacting) || disk.OnStack(disk.OpeningTable) {
		return
	}
	c.suspects.note(file)
	c.stalled.Add(1)
	c.failIfBlocked()
	c.stallOnce.Do(func() { close(c.stalling) })
	c.store.log.Error("spool_merging_stalled", zap.String("file", file), zap.Error(cause),
		zap.String("cure", "start the node again: it heals the table as it starts; look at the disk"))
	select {}
}

// heldBack is called when Pebble stalls writes to wait for a compaction or for memory. If a compaction
// is stuck, the first kind of wait may never end.
func (c *compactor) heldBack(i pebble.WriteStallBeginInfo) {
	c.held.Store(true)
	c.store.log.Warn("spool_writes_held_back", zap.String("reason", i.Reason))
	if c.stalled.Load() > 0 && strings.Contains(i.Reason, "L0") {
		c.tooMany()
	}
}

// failIfBlocked fails the spool if writes wait for a stuck compaction. heldBack cannot see all cases:
// the compaction may get stuck later, and Pebble does not report a change of reason. The caller may
// hold Pebble's lock, so the check runs in a goroutine.
func (c *compactor) failIfBlocked() {
	if c.stalled.Load() == 0 || !c.held.Load() || !c.store.pins.TryRLock() {
		return
	}
	go func() {
		defer c.store.pins.RUnlock()
		if tables := c.store.db.Metrics().Levels[0].Sublevels; int(tables) >= c.stopWrites && c.held.Load() {
			c.tooMany()
		}
	}()
}

func (c *compactor) tooMany() {
	_ = c.store.fail(errors.New("a table that cannot be read keeps others from being merged, and there are too many of them now"))
}

func (c *compactor) events() *pebble.EventListener {
	return &pebble.EventListener{
		// Without this handler Pebble ends the process, so one bad block would stop all mail.
		DataCorruption: func(i pebble.DataCorruptionInfo) {
			if _, told := c.suspects.told.LoadOrStore(i.Path, true); !told {
				c.store.log.Error("spool_corrupt", zap.String("file", i.Path),
					zap.String("cure", "start the node again: it heals the table as it starts; look at the disk"), zap.Error(i.Details))
			}
			c.suspects.note(i.Path)
			c.stall(i.Path, i.Details)
		},
		BackgroundError: c.tableFailed,
		FlushEnd: func(i pebble.FlushInfo) {
			if i.Err == nil {
				c.tableFailures.Store(0)
			}
			c.failIfBlocked()
		},
		WriteStallBegin: c.heldBack,
		WriteStallEnd: func() {
			c.held.Store(false)
			c.store.log.Info("spool_writes_go_on")
		},
		PossibleAPIMisuse: func(i pebble.PossibleAPIMisuseInfo) {
			c.store.log.Error("spool_key_deleted_wrongly", zap.String("cure", "please report this"), zap.Stringer("storage", i))
		},
	}
}

func (c *compactor) tableFailed(err error) {
	if disk.OnStack(disk.CollectingStats) {
		c.propertiesUnread(err)
		return
	}
	c.store.log.Error("spool_background_failed", zap.Error(err))
	if _, reading := errors.AsType[readFailure](err); !reading && !pebble.IsCorruptionError(err) && c.tableFailures.Add(1) >= maxTableFailures {
		c.store.disk.Freeze() // or Pebble would go on trying, as fast as it can
		_ = c.store.fail(err)
	}
}

// propertiesUnread is called when Pebble cannot read the properties by which it picks tables
// to compact. No mail depends on them. Pebble tries again as soon as this returns.
func (c *compactor) propertiesUnread(err error) {
	if n := c.unreadProperties.Add(1); n&(n-1) == 0 { // log at each power of two
		c.store.log.Error("spool_properties_unread", zap.Int64("tries", n), zap.Error(err),
			zap.String("cure", "look at the disk; start the node again: it heals what is corrupt"))
	}
	c.store.disk.Pause() // blocks forever on a frozen disk, where Pebble would retry endlessly
}

// scheduler implements pebble.CompactionScheduler. It allows no compaction before begin is called,
// because Pebble's Open waits for running compactions, and one may get stuck.
//
// Its lock comes after Pebble's, so it is never held while Pebble is called.
type scheduler struct {
	db pebble.DBForCompaction

	mu            sync.Mutex
	asked         *sync.Cond // signalled when asking becomes false
	begun, ended  bool
	asking, again bool
	running       int
}

func newScheduler() *scheduler {
	t := &scheduler{}
	t.asked = sync.NewCond(&t.mu)
	return t
}

// begin allows compactions from now on.
func (t *scheduler) begin() {
	t.mu.Lock()
	t.begun = true
	t.mu.Unlock()
	t.UpdateGetAllowedWithoutPermission()
}

func (t *scheduler) Register(_ int, db pebble.DBForCompaction) { t.db = db }

// Unregister implements pebble.CompactionScheduler. After it returns, the scheduler no longer calls Pebble.
func (t *scheduler) Unregister() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.ended = true
	for t.asking {
		t.asked.Wait()
	}
}

func (t *scheduler) TrySchedule() (bool, pebble.CompactionGrantHandle) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.free() {
		t.again = true // ask may hold the place for a compaction that Pebble has just declined
		return false, nil
	}
	t.running++
	return true, t
}

// free reports whether another compaction may start.
func (t *scheduler) free() bool {
	return t.begun && !t.ended && t.running < t.db.GetAllowedWithoutPermission()
}

// UpdateGetAllowedWithoutPermission implements pebble.CompactionScheduler. Pebble
// calls it with its lock held, so it asks in a goroutine.
func (t *scheduler) UpdateGetAllowedWithoutPermission() { go t.ask() }

// ask lets Pebble start waiting compactions. Only one goroutine does so at a time; a concurrent call makes it repeat.
func (t *scheduler) ask() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.asking {
		t.again = true
		return
	}
	t.asking = true
	for t.again = true; t.again && t.free(); {
		t.again = false
		t.running++
		t.mu.Unlock()
		began := t.db.Schedule(t)
		t.mu.Lock()
		if began {
			t.again = true
		} else {
			t.running--
		}
	}
	t.asking = false
	t.asked.Broadcast()
}

func (t *scheduler) Started() {}

func (t *scheduler) MeasureCPU(pebble.CompactionGoroutineKind) {}

func (t *scheduler) CumulativeStats(pebble.CompactionGrantHandleStats) {}

func (t *scheduler) Done() {
	t.mu.Lock()
	t.running--
	t.mu.Unlock()
	t.ask()
}

// Pebble compacts tables when new ones come. Without new mail, tables of finished mail would
// stay; on a small disk they could fill it, and then new mail would be refused for ever.
const (
	// Tidying starts when the tables exceed twice the size of the mail in them by tidyAbove bytes.
	tidyAbove = 64 << 20
	// tidyAboveWhenLow replaces tidyAbove while mail is refused for lack of space.
	tidyAboveWhenLow = 1 << 20
	// tidyPiece is how many octets of tables are compacted at a time.
	tidyPiece = 64 << 20
	// tidyAfter is how long the spool must have received no mail, or have been low on space, before it is tidied.
	tidyAfter = time.Minute
)

// tidier measures the spool's disk usage, and compacts tables of finished mail when no new
// mail comes. While mail is refused for lack of space, it also frees the logs that Pebble keeps for reuse.
// In a pause it erases the text of finished mail (erase.go).
type tidier struct {
	store     *store
	compactor *compactor
	space     *space
	bodies    *bodies
	counts    *counts

	lowOnSpace func() bool // Options.LowOnSpace

	usage     atomic.Uint64 // octets of all files, as last measured
	measuring atomic.Bool

	ctx  context.Context
	stop context.CancelFunc

	// mu guards the state of tidy, below.
	mu    sync.Mutex
	after time.Duration
	seen  uint64    // bodies.begun at the last call
	since time.Time // the start of the idle period

	erasure erasure
}

func (t *tidier) begin() {
	t.ctx, t.stop = context.WithCancel(context.Background())
	t.after = tidyAfter
	t.since = time.Now()
}

// tidy compacts the tables if they hold mostly finished mail, and the spool is idle or low on space. If it is low
// on space, tidy frees the logs too. The caller must read-lock store.pins.
func (t *tidier) tidy(tables int64) {
	if !t.mu.TryLock() {
		return // another call is running
	}
	defer t.mu.Unlock()
	now := time.Now()
	n := t.bodies.begun.Load()
	mail := t.inTables()
	idle := n == t.seen
	scarce := t.space.Full() || t.lowOnSpace != nil && t.lowOnSpace()
	mostlyFinished := tables >= tidyAbove+2*mail || scarce && tables >= tidyAboveWhenLow+2*mail
	wanted := scarce || idle && mostlyFinished
	if !wanted || !t.mayCompact() {
		t.seen, t.since = n, now
		return
	}
	if now.Sub(t.since) < t.after {
		return
	}
	t.since = now
	levels, err := t.store.db.SSTables()
	if err != nil {
		t.store.log.Warn("spool_not_tidied", zap.Error(err))
		return
	}
	// A compaction needs room for its output before it frees its input.
	need := min(mail, sizeOf(levels[:1])+2*tidyPiece) + int64(t.space.least)/4
	if scarce && t.space.Free() >= uint64(need) {
		t.store.disk.SaveSpace(true)
		defer t.store.disk.SaveSpace(false) // only after the compaction, which may start another log
		if err := t.replaceLogs(); err != nil {
			t.store.log.Warn("spool_not_tidied", zap.Error(err))
			return
		}
	}
	if !mostlyFinished {
		return
	}
	low := []byte{0}
	for _, high := range append(pieces(levels), []byte{0xff}) {
		if t.ctx.Err() != nil || t.bodies.begun.Load() != n || t.store.Err() != nil {
			return
		}
		if free := t.space.Free(); free < uint64(need) {
			t.store.log.Warn("spool_not_tidied", zap.Uint64("free_bytes", free), zap.Int64("needed_bytes", need),
				zap.String("cure", "make room on the disk; tables of finished mail are merged then, when no mail comes"))
			return
		}
		if err := t.merge(low, high); err != nil {
			if !errors.Is(err, context.Canceled) {
				t.store.log.Warn("spool_not_tidied", zap.Error(err))
			}
			return
		}
		low = high
	}
	t.store.log.Info("spool_tidied", zap.Int64("table_bytes_before", tables), zap.Duration("took", time.Since(now)))
}

func (t *tidier) mayCompact() bool {
	return !t.store.readOnly && t.counts.complete.Load() && t.compactor.stalled.Load() <= 0
}

// replaceLogs makes Pebble offer each of its logs for reuse, so that a disk that saves space deletes them. Each flush
// retires the current log and takes the oldest retired one. Pebble has no call that deletes them.
func (t *tidier) replaceLogs() error {
	const retiredLogs = maxMemTables + 1 // Pebble's limit
	for range retiredLogs + 1 {
		if err := t.store.recovering(t.store.db.Flush); err != nil {
			return err
		}
	}
	return nil
}

// inTables estimates how many bytes of the tables hold live mail.
func (t *tidier) inTables() int64 {
	const besideContent = 2 << 10 // envelope, plan, entries of a message
	return max(0, t.counts.bytes.Load()-t.bodies.files.octets.Load()) + besideContent*max(0, t.counts.messages.Load())
}

func (t *tidier) merge(low, high []byte) error {
	return t.store.recovering(func() error { return t.store.db.Compact(t.ctx, low, high, false) })
}

func sizeOf(levels [][]pebble.SSTableInfo) (octets int64) {
	for _, level := range levels {
		for _, t := range level {
			octets += int64(t.Size)
		}
	}
	return octets
}

// pieces cuts the key range so that tables below level 0 have about tidyPiece octets in each
// part. One compaction of everything could not be interrupted, and needs room for a whole copy.
func pieces(levels [][]pebble.SSTableInfo) (cuts [][]byte) {
	var all []pebble.SSTableInfo
	for _, level := range levels[1:] {
		all = append(all, level...)
	}
	slices.SortFunc(all, func(a, b pebble.SSTableInfo) int { return bytes.Compare(a.Largest.UserKey, b.Largest.UserKey) })
	var size uint64
	last := []byte{0}
	for _, t := range all {
		if size += t.Size; size < tidyPiece || bytes.Equal(last, t.Largest.UserKey) {
			continue
		}
		last = t.Largest.UserKey
		size = 0
		cuts = append(cuts, last)
	}
	return cuts
}

// usageWait is how long a caller waits for a measurement.
const usageWait = time.Second

// used returns the size of all the spool's files, or the last known size if it cannot be measured now. It also triggers tidy
// and eraseIfDue.
func (t *tidier) used() uint64 {
	if t.store.usable() != nil || !t.measuring.CompareAndSwap(false, true) {
		return t.usage.Load()
	}
	if !t.store.pins.TryRLock() {
		return t.usage.Load()
	}
	done := make(chan struct{})
	go func() {
		defer t.store.pins.RUnlock()
		m := t.store.db.Metrics()
		t.usage.Store(m.DiskSpaceUsage() + t.bodies.files.used())
		t.measuring.Store(false)
		close(done)
		t.tidy(int64(m.Total().TablesSize))
		t.eraseIfDue(int64(m.Total().TablesSize), m.Snapshots.Count)
	}()
	limit := time.NewTimer(usageWait)
	defer limit.Stop()
	select {
	case <-done:
	case <-t.store.failed:
	case <-limit.C:
	}
	return t.usage.Load()
}
