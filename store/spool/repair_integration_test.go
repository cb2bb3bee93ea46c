//go:build integration

package spool

import (
	"fmt"
	"os"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// A disk fails at each operation of a repair, once or for good, or has no room for a
// while: it repairs all the same, or the next start does.
func TestRepairOnBadDisks(t *testing.T) {
	stride := int64(stride)
	from, err := strconv.ParseInt(os.Getenv(failedDiskProcess), 10, 64)
	if err != nil {
		t.Parallel()
		for from = 0; inChild(t, from); from += batch * stride {
		}
		return
	}
	broken := makeBroken(t)
	hits := 0
	for at := from; at < from+batch*stride; at += stride {
		for _, c := range []struct {
			times    int64
			fault    error
			concerns func(errorfs.Op) bool
		}{{1, syscall.EIO, anyOperation}, {1 << 40, syscall.EIO, anyOperation}, {3, syscall.ENOSPC, needsRoom}} {
			disk := broken.CrashClone(vfs.CrashCloneCfg{})
			f := newFaulty(at, c.times, c.fault, c.concerns)
			after := fmt.Sprintf("operation %d fails %d times with %v", at, c.times, c.fault)
			s, err := openSmallBlocks(errorfs.Wrap(disk, f), Options{Verify: true, retry: time.Millisecond})
			if err != nil && (f.hit.Load() == nil || c.fault == syscall.ENOSPC) {
				t.Errorf("%s: %v", after, err)
			}
			if err == nil {
				_ = s.Close() // which does not wait for room
			}
			if f.hit.Load() == nil {
				continue
			}
			hits++
			healthy := disk.CrashClone(vfs.CrashCloneCfg{})
			if s, err = openSmallBlocks(healthy, Options{Verify: true}); err != nil {
				t.Fatalf("%s, next start: %v", after, err)
			}
			judgeBroken(t, healthy, s, after)
			closeSpool(t, s)
		}
	}
	if hits == 0 {
		t.Logf("%s%d", lastOperation, from)
	}
}
