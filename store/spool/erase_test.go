package spool

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

const secret = "a line of the payslip\r\n"

func payslip(size int) []byte { return bytes.Repeat([]byte(secret), size/len(secret)) }

// remains lists the files below a folder that have the text of a payslip.
func remains(t *testing.T, fs vfs.FS, dir string) (found []string) {
	t.Helper()
	names, err := fs.List(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		path := fs.PathJoin(dir, name)
		if info, err := fs.Stat(path); err == nil && info.IsDir() {
			found = append(found, remains(t, fs, path)...)
			continue
		}
		f, err := fs.Open(path)
		if err != nil {
			t.Fatal(err)
		}
		text, err := io.ReadAll(f)
		if err != nil || f.Close() != nil {
			t.Fatal(path, err)
		}
		if bytes.Contains(text, []byte(secret)) {
			found = append(found, path)
		}
	}
	return found
}

// polled lets time pass while Stats is called, as the node's watch of its resources does.
func polled(s *Spool, d time.Duration) {
	for range d / (10 * time.Second) {
		time.Sleep(10 * time.Second)
		s.Stats()
		synctest.Wait()
	}
}

func TestNoFileHasFinishedMailAfterIdleMinutes(t *testing.T) {
	small, large := content(1000, 1), content(chunkSize+100, 2)
	for name, pass := range map[string]func(*testing.T, *Spool){
		"in the log": func(t *testing.T, s *Spool) {
			accept(t, s, ID{1}, payslip(5000))
			remove(t, s, ID{1})
		},
		"in the logs that wait for reuse": func(t *testing.T, s *Spool) {
			for n := range byte(60) {
				accept(t, s, ID{1, n}, payslip(200_000))
				remove(t, s, ID{1, n})
			}
		},
		"in a table with queued mail": func(t *testing.T, s *Spool) {
			accept(t, s, ID{1}, payslip(5000))
			polled(s, 20*time.Minute)
			if err := flush(s); err != nil {
				t.Fatal(err)
			}
			remove(t, s, ID{1})
		},
		"in a table that was written for a snapshot": func(t *testing.T, s *Spool) {
			for n := range byte(50) { // so few deletions do not make Pebble compact the table
				accept(t, s, ID{2, n}, small)
			}
			accept(t, s, ID{1}, payslip(5000))
			snap := s.db.NewSnapshot()
			remove(t, s, ID{1})
			if err := s.merge([]byte{0}, []byte{0xff}); err != nil || snap.Close() != nil {
				t.Fatal(err)
			}
		},
		"under a snapshot that outlasts the pause": func(t *testing.T, s *Spool) {
			for n := range byte(50) {
				accept(t, s, ID{2, n}, small)
			}
			accept(t, s, ID{1}, payslip(5000))
			_, release, _ := s.snapshot()
			defer release()
			remove(t, s, ID{1})
			polled(s, 20*time.Minute)
		},
		"in a spare file": func(t *testing.T, s *Spool) {
			accept(t, s, ID{1}, payslip(3*chunkSize))
			remove(t, s, ID{1})
		},
		"never accepted": func(t *testing.T, s *Spool) {
			polled(s, 20*time.Minute)
			body(t, s, payslip(3*chunkSize)).Discard()
		},
		"behind a queued message in a reused file": func(t *testing.T, s *Spool) {
			accept(t, s, ID{1}, payslip(3*chunkSize))
			remove(t, s, ID{1})
			accept(t, s, ID{7}, large)
		},
		"behind a message that arrives slowly": func(t *testing.T, s *Spool) {
			accept(t, s, ID{1}, payslip(3*chunkSize))
			remove(t, s, ID{1})
			slow := body(t, s, large)
			polled(s, 20*time.Minute)
			if err := s.Accept(Incoming{ID: ID{7}, Body: slow, Envelope: []byte("envelope")}); err != nil {
				t.Fatal(err)
			}
		},
		"a second copy": func(t *testing.T, s *Spool) {
			in := Incoming{ID: ID{1}, Body: body(t, s, payslip(5000)), Envelope: []byte("envelope")}
			if s.Transfer(Transfer{In: []Incoming{in}}) != nil || s.Transfer(Transfer{Out: []ID{{1}}}) != nil {
				t.Fatal("no transfer")
			}
		},
	} {
		for _, restart := range []bool{false, true} {
			t.Run(name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					fs := vfs.NewMem()
					s := opened(t, fs)
					accept(t, s, ID{8}, small)
					accept(t, s, ID{9}, large)
					pass(t, s)
					synctest.Wait()
					if len(remains(t, fs, "data")) == 0 {
						t.Fatal("no file has the text to begin with")
					}
					if restart {
						closeSpool(t, s)
						s = opened(t, fs)
					}
					polled(s, 15*time.Minute)
					if found := remains(t, fs, "data"); len(found) > 0 {
						t.Errorf("restart %v: the text is in %q", restart, found)
					}
					if !bytes.Equal(readBody(t, s, ID{8}), small) || !bytes.Equal(readBody(t, s, ID{9}), large) {
						t.Error("queued mail has changed")
					}
					if strings.HasPrefix(name, "behind") && !bytes.Equal(readBody(t, s, ID{7}), large) {
						t.Error("the message in the reused file has changed")
					}
				})
			})
		}
	}
}

// A monitor's message every few minutes reuses no file for weeks, and a busy spool must not stop to erase.
func TestErasingNeedsAPause(t *testing.T) {
	for pause, want := range map[time.Duration]bool{20 * time.Second: false, 3 * time.Minute: true} {
		synctest.Test(t, func(t *testing.T) {
			fs := vfs.NewMem()
			s := opened(t, fs)
			accept(t, s, ID{1}, payslip(5000))
			remove(t, s, ID{1})
			for n := range byte(15 * time.Minute / pause) {
				accept(t, s, ID{2, n}, []byte("ping"))
				remove(t, s, ID{2, n})
				polled(s, pause)
			}
			erased, flushed := len(remains(t, fs, "data")) == 0, s.db.Metrics().Flush.Count > 0
			if erased != want || flushed != want {
				t.Errorf("a message every %v: erased %v, flushed %v", pause, erased, flushed)
			}
		})
	}
}

func TestAnErasedSpoolIsLeftAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMem()
		s := opened(t, fs)
		accept(t, s, ID{1}, payslip(5000))
		remove(t, s, ID{1})
		files := func() []string {
			polled(s, 30*time.Minute)
			names, _ := fs.List("data/spool/" + storeName)
			return slices.Sorted(slices.Values(names))
		}
		if before, after := files(), files(); !slices.Equal(before, after) {
			t.Errorf("the files %q have become %q", before, after)
		}
	})
}

func TestErasingSparesTheBodyThatHasTakenOverAFile(t *testing.T) {
	s := opened(t, vfs.NewMem())
	accept(t, s, ID{1}, content(chunkSize+1, 1))
	stale, err := s.bodyOf(ID{1})
	if err != nil {
		t.Fatal(err)
	}
	remove(t, s, ID{1})
	longer := content(3*chunkSize, 2)
	accept(t, s, ID{2}, longer)
	if err := s.files.clearTail(stale); err == nil || !bytes.Equal(readBody(t, s, ID{2}), longer) {
		t.Errorf("a stale envelope has cleared the file: %v", err)
	}
}

func TestNoFileIsReusedWhileTailsAreCleared(t *testing.T) {
	s := opened(t, vfs.NewMem())
	accept(t, s, ID{1}, content(chunkSize+1, 1))
	first, _ := s.bodyOf(ID{1})
	err := s.eraseFiles(sync.OnceValue(func() error {
		remove(t, s, ID{1})
		accept(t, s, ID{2}, content(3*chunkSize, 2))
		return nil
	}))
	if second, _ := s.bodyOf(ID{2}); err != nil || second.file == first.file {
		t.Errorf("file %d follows file %d: %v", second.file, first.file, err)
	}
}

func TestErasingLeavesTheReserveAlone(t *testing.T) {
	var free atomic.Uint64
	free.Store(1 << 40)
	s := opened(t, vfs.NewMem(), func(o *Options) { o.Free = func() (uint64, error) { return free.Load(), nil } })
	s.space.every = 0
	for n := range byte(6) {
		accept(t, s, ID{1, n}, content(200_000, 1))
	}
	free.Store(DefaultMinFree + 1<<20)
	if err := s.erase(); err == nil || !strings.Contains(err.Error(), "bytes free") {
		t.Errorf("erased without room for the queued mail: %v", err)
	}
}

// Mail that begins during a step of erasing does not stop that step.
func TestMailThatPassesDuringErasingStaysWhole(t *testing.T) {
	t.Chdir(t.TempDir())
	s := opened(t, vfs.Default)
	var done atomic.Bool
	var passes sync.WaitGroup
	passes.Go(func() {
		defer done.Store(true)
		for range 5 {
			_ = s.eraseFiles(uninterrupted) // a file may go while it is cleared
			if err := s.eraseStore(uninterrupted); err != nil {
				t.Error(err)
			}
		}
	})
	defer passes.Wait()
	id := func(n int) ID { return ID{1, byte(n >> 8), byte(n)} }
	text := func(n int) []byte { return content([]int{3 * chunkSize, 900, chunkSize + n + 1}[n%3], uint64(n)) }
	const queued = 4
	for n := 0; n < 20 || !done.Load(); n++ {
		accept(t, s, id(n), text(n))
		if old := n - queued; old >= 0 {
			if !bytes.Equal(readBody(t, s, id(old)), text(old)) {
				t.Fatalf("message %d has changed", old)
			}
			remove(t, s, id(old))
		}
	}
}

// reusedFile queues a message in the file of a longer payslip.
func reusedFile(t *testing.T, s *Spool) stored {
	t.Helper()
	accept(t, s, ID{1}, payslip(3*chunkSize))
	remove(t, s, ID{1})
	accept(t, s, ID{2}, content(chunkSize+100, 2))
	queued, err := s.bodyOf(ID{2})
	if err != nil {
		t.Fatal(err)
	}
	return queued
}

func uninterrupted() error { return nil }

func TestADamagedBodyDoesNotFailErasing(t *testing.T) {
	fs := vfs.NewMem()
	s := opened(t, fs)
	f, err := fs.OpenReadWrite(s.files.path(reusedFile(t, s).file), vfs.WriteCategoryUnspecified)
	if err != nil {
		t.Fatal(err)
	}
	_, err = f.WriteAt([]byte("damage"), frameHead)
	if err := errors.Join(err, f.Close(), s.eraseFiles(uninterrupted)); err != nil {
		t.Error(err)
	}
	remove(t, s, ID{2}) // or the audit at the end of the test finds the damage
}

func TestErasingWritesNoTailOnAFullDisk(t *testing.T) {
	var free atomic.Uint64
	free.Store(1 << 40)
	fs := vfs.NewMem()
	s := opened(t, fs, func(o *Options) { o.Free = func() (uint64, error) { return free.Load(), nil } })
	s.space.every = 0
	reusedFile(t, s)
	free.Store(0)
	if err := s.eraseFiles(uninterrupted); err == nil || len(remains(t, fs, s.files.dir)) == 0 {
		t.Errorf("the tail was written, or will not be tried again: %v", err)
	}
}

func TestErasingLeavesABacklogAlone(t *testing.T) {
	s := opened(t, vfs.NewMem())
	accept(t, s, ID{1}, content(chunkSize+100, 1))
	if n := s.leftBehind(); n != 0 {
		t.Errorf("a new file counts as %d remains", n)
	}
	s.counts.bytes.Add(2 * tidyPiece)
	defer s.counts.bytes.Add(-2 * tidyPiece)
	if err := s.erase(); err != nil || s.db.Metrics().Flush.Count > 0 {
		t.Errorf("the backlog was rewritten: %v", err)
	}
}

// unremovable is a file system that removes no file.
type unremovable struct{ vfs.FS }

func (unremovable) Remove(string) error { return errors.New("input/output error") }

func TestErasingTriesASpareFileAgain(t *testing.T) {
	fs := vfs.NewMem()
	s := opened(t, fs)
	accept(t, s, ID{1}, payslip(3*chunkSize))
	remove(t, s, ID{1})
	healthy := s.files.fs
	s.files.fs = unremovable{healthy}
	if s.eraseFiles(uninterrupted) == nil {
		t.Error("the pass counts as complete")
	}
	s.files.fs = healthy
	if err := s.eraseFiles(uninterrupted); err != nil || len(remains(t, fs, s.files.dir)) > 0 {
		t.Errorf("the file has stayed: %v", err)
	}
}
