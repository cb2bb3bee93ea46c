package disk

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"go.uber.org/zap"
)

func TestSlowDisk(t *testing.T) {
	const never = time.Duration(0)
	each := func(sync, until time.Duration) func(time.Duration) time.Duration {
		return func(now time.Duration) time.Duration {
			if now < until {
				return sync
			}
			return 0
		}
	}
	for name, tc := range map[string]struct {
		// takes is how long a sync lasts that begins at a time.
		takes func(now time.Duration) time.Duration
		// The disk must be slow once, at least from the first time to the second.
		from, to time.Duration
		probed   bool
	}{
		"quick":             {each(0, 0), never, never, false},
		"a busy second":     {each(900*time.Millisecond, time.Hour), never, never, false},
		"one slow sync":     {each(8*time.Second, time.Second), never, never, true},
		"one long stall":    {func(now time.Duration) time.Duration { return max(0, time.Minute-now) }, never, never, true},
		"each sync is slow": {each(8*time.Second, 2*time.Minute), 20 * time.Second, 140 * time.Second, true},
		"slow in bursts": {func(now time.Duration) time.Duration {
			if now > 2*time.Minute {
				return 0
			}
			return max(0, 6*time.Second-now%(20*time.Second))
		}, 30 * time.Second, 2 * time.Minute, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				start := time.Now()
				files := vfs.NewMem()
				var mu sync.Mutex
				var lastProbe time.Duration
				d := New(errorfs.Wrap(files, errorfs.InjectorFunc(func(op errorfs.Op) error {
					if op.Kind != errorfs.OpFileSyncData {
						return nil
					}
					if op.Path == "probe" {
						mu.Lock()
						lastProbe = time.Since(start)
						mu.Unlock()
					}
					time.Sleep(tc.takes(time.Since(start)))
					return nil
				})), Options{Log: zap.NewNop(), ProbeFile: "probe"})
				defer d.End()
				// The disk gets one message, and no more mail after it.
				mail, err := d.Create("000001.log", "")
				if err != nil {
					t.Fatal(err)
				}
				go func() { _ = mail.SyncData() }()

				changes := 0
				slow := false
				for now := time.Duration(0); now < 5*time.Minute; now += tick {
					time.Sleep(tick)
					synctest.Wait()
					if d.Slow() != slow {
						changes++
						slow = !slow
					}
					if tc.from <= now && now < tc.to && !slow {
						t.Fatalf("the disk is not slow after %v", now)
					}
				}
				if want := map[bool]int{true: 2}[tc.to != never]; changes != want {
					t.Errorf("the verdict has changed %d times, want %d", changes, want)
				}
				mu.Lock()
				defer mu.Unlock()
				if (lastProbe > 0) != tc.probed || lastProbe > 3*time.Minute {
					t.Errorf("the last probe began after %v", lastProbe)
				}
				if _, err := files.Stat("probe"); err == nil {
					t.Error("the probe's file is left")
				}
			})
		})
	}
}
