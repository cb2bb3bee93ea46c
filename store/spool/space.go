package spool

import (
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"go.uber.org/zap"
)

// DefaultMinFree is Options.MinFree when it is zero.
const DefaultMinFree = 128 << 20

// measureEvery is how long a measurement of free space stays valid.
const measureEvery = time.Second

// space watches the free disk space. Between measurements it subtracts the size of new mail. The
// reserve MinFree covers the store's other writes, such as tables and compactions.
type space struct {
	store *store
	free  func() (uint64, error)
	every time.Duration
	start time.Time
	least uint64 // MinFree

	last atomic.Int64 // when it was measured, since start
	left atomic.Int64 // octets
	full atomic.Bool

	mu sync.Mutex // held during a measurement
}

func newSpace(s *store, dir string, o Options) *space {
	sp := &space{store: s, free: o.Free, every: measureEvery, start: time.Now()}
	if sp.free == nil {
		sp.free = func() (uint64, error) {
			u, err := s.disk.GetDiskUsage(dir)
			return u.AvailBytes, err
		}
	}
	if sp.least = o.MinFree; sp.least == 0 {
		sp.least = DefaultMinFree
	}
	sp.last.Store(math.MinInt64 / 2)
	return sp
}

// refresh measures again if the last measurement is old. Concurrent callers do not wait, and the
// measuring caller waits at most usageWait, in case the disk hangs.
func (sp *space) refresh() {
	if now := time.Since(sp.start); time.Duration(now-time.Duration(sp.last.Load())) < sp.every || !sp.mu.TryLock() {
		return
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer sp.mu.Unlock()
		sp.measure()
	}()
	limit := time.NewTimer(usageWait)
	defer limit.Stop()
	select {
	case <-done:
	case <-limit.C:
	}
}

func (sp *space) measure() {
	free, err := sp.free()
	switch {
	case errors.Is(err, vfs.ErrUnsupported):
		free = math.MaxInt64
	case err != nil:
		// This is no reason to refuse mail: if the disk is full, the writes will find out.
		sp.store.log.Warn("spool_disk_free_unknown", zap.Error(err))
		free = math.MaxInt64
	}
	free = min(free, math.MaxInt64)
	sp.left.Store(int64(free))
	sp.last.Store(int64(time.Since(sp.start)))
	sp.judge(free)
}

// judge sets full when less than MinFree is free, and clears it when a quarter more than MinFree is free.
func (sp *space) judge(free uint64) {
	least := sp.least
	was := sp.full.Load()
	if was {
		least += least / 4
	}
	if full := free < least; full != was {
		sp.full.Store(full)
		fields := []zap.Field{zap.Bool("full", full), zap.Uint64("free_bytes", free), zap.Uint64("needed_bytes", sp.least)}
		if full {
			fields = append(fields, zap.String("cure", "make room on the disk; until then new mail is refused with 452"))
		}
		sp.store.log.Warn("spool_reserve", fields...)
	}
}

// MinFree is Options.MinFree, or its default.
func (sp *space) MinFree() uint64 { return sp.least }

// admit returns an error unless size bytes of new mail fit without using the reserve.
func (sp *space) admit(size int64) error {
	if err := sp.admitChange(); err != nil {
		return err
	}
	sp.refresh()
	left := sp.left.Add(-size)
	if sp.full.Load() || left < int64(sp.least) {
		return fmt.Errorf("%w: %d bytes are free, %d are kept in reserve; make room in its file system", ErrFull, max(0, left), sp.least)
	}
	return nil
}

// admitChange returns an error unless accepted mail may be changed. Such a change may use the reserve,
// because it eventually frees space; only a completely full disk stops it.
func (sp *space) admitChange() error {
	if err := sp.store.usable(); err != nil {
		return err
	}
	if sp.store.disk.Full() {
		return fmt.Errorf("%w: writes wait for room; make room in its file system", ErrFull)
	}
	return nil
}

// Full says whether all new mail is refused with ErrFull, however small it is.
func (sp *space) Full() bool {
	sp.refresh()
	return sp.full.Load() || sp.store.disk.Full()
}

// Free is the free space in octets, measured at most once a second; 0 while
// writes wait for room.
func (sp *space) Free() uint64 {
	sp.refresh()
	if sp.store.disk.Full() {
		return 0
	}
	return uint64(max(0, sp.left.Load()))
}
