package spool

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// slowLog counts the syncs of the log, and those among them that find the file larger than before.
type slowLog struct {
	*vfs.MemFS
	delay, syncs, grown atomic.Int64
}

func (l *slowLog) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := l.MemFS.Create(name, c)
	if err != nil || !strings.HasSuffix(name, ".log") {
		return f, err
	}
	return &slowLogFile{File: f, log: l}, nil
}

type slowLogFile struct {
	vfs.File
	log  *slowLog
	size int64
}

func (f *slowLogFile) SyncData() error {
	time.Sleep(time.Duration(f.log.delay.Load()))
	f.log.syncs.Add(1)
	if info, err := f.Stat(); err == nil && info.Size() > f.size {
		f.size = info.Size()
		f.log.grown.Add(1)
	}
	return f.File.SyncData()
}

func TestSettlementsShareTheSyncsOfOneClient(t *testing.T) {
	const messages = 10
	var afterSettle [messages]*vfs.MemFS
	synctest.Test(t, func(t *testing.T) {
		fs := &slowLog{MemFS: vfs.NewCrashableMem()}
		s := opened(t, fs)
		fs.delay.Store(int64(5 * time.Millisecond))
		defer fs.delay.Store(0)
		fs.syncs.Store(0)
		var deliveries sync.WaitGroup
		for n := range byte(messages) {
			accept(t, s, ID{1, n}, nil)
			plan(t, s, ID{1, n}, Entry{"q", 1, nil})
			deliveries.Go(func() {
				time.Sleep(2 * time.Millisecond)
				settle(t, s, Settlement{ID: ID{1, n}, Queue: "q", Due: 1})
				afterSettle[n] = fs.CrashClone(vfs.CrashCloneCfg{})
			})
			time.Sleep(time.Millisecond)
		}
		deliveries.Wait()
		if got := fs.syncs.Load(); got != messages+1 {
			t.Errorf("%d syncs, want one for each of %d messages and one for the last settlements", got, messages)
		}
	})
	for n, image := range afterSettle {
		if _, err := opened(t, image).Load(ID{1, byte(n)}); !errors.Is(err, ErrNotFound) {
			t.Errorf("message %d is back after a power cut: %v", n, err)
		}
	}
}

func TestLazyNotesAreDurableWithOneSync(t *testing.T) {
	for _, mailArrives := range []bool{true, false} {
		var image *vfs.MemFS
		synctest.Test(t, func(t *testing.T) {
			fs := &slowLog{MemFS: vfs.NewCrashableMem()}
			s := opened(t, fs)
			fs.syncs.Store(0)
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			done := make(chan error)
			go func() { done <- s.SetNotesLazily(ctx, Note{"r", []byte("x")}) }()
			synctest.Wait()
			withoutSync := s.Accept()
			if mailArrives {
				accept(t, s, ID{1}, nil)
			}
			if err := errors.Join(withoutSync, <-done); err != nil || fs.syncs.Load() != 1 {
				t.Errorf("mail arrives: %v; %d syncs, %v", mailArrives, fs.syncs.Load(), err)
			}
			image = fs.CrashClone(vfs.CrashCloneCfg{})
		})
		if got, err := opened(t, image).Note("r"); string(got) != "x" {
			t.Errorf("mail arrives: %v; after a power cut the note is %q, %v", mailArrives, got, err)
		}
	}
}

func TestLogSeldomGrowsAndOutlivesPowerCuts(t *testing.T) {
	const messages = 100
	fs := &slowLog{MemFS: vfs.NewCrashableMem()}
	s := opened(t, fs)
	for n := range byte(messages) {
		accept(t, s, ID{1, n}, content(10<<10, uint64(n)))
	}
	if got := fs.grown.Load(); got > messages/10 {
		t.Errorf("the log has grown in %d of %d syncs", got, fs.syncs.Load())
	}
	image := fs.MemFS
	for range 3 {
		image = image.CrashClone(vfs.CrashCloneCfg{})
		s = opened(t, image)
		for n := range byte(messages) {
			if string(readBody(t, s, ID{1, n})) != string(content(10<<10, uint64(n))) {
				t.Fatalf("message %d has changed", n)
			}
		}
	}
}
