//go:build integration

package spool

import (
	"errors"
	"strings"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// Any one operation of the disk fails once: the process lives, no call hangs, and
// what was promised is there after the next start. When it was a sync of the log,
// nothing is accepted until then.
func TestEveryOperationFailsOnce(t *testing.T) {
	everyOperation(t, 1, syscall.EIO, anyOperation, func(t *testing.T, l *life) {
		t.Helper()
		op := l.disk.hit.Load()
		switch op.Kind {
		case errorfs.OpFileSync, errorfs.OpFileSyncData, errorfs.OpFileSyncTo, errorfs.OpFileWrite:
			if strings.HasSuffix(op.Path, ".log") && !l.opening && !errors.Is(errors.Join(l.failed...), ErrFailed) {
				t.Errorf("the log failed, and nobody heard of it")
			}
		}
	})
}

// The disk dies at any one operation: everything fails from there on.
func TestDiskDiesAtEveryOperation(t *testing.T) {
	everyOperation(t, 1<<40, syscall.EIO, anyOperation, func(t *testing.T, l *life) {
		t.Helper()
		if len(l.failed) == 0 && !l.ending {
			t.Error("the disk is dead and nobody noticed")
		}
	})
}

// The disk is full at any one operation, and some more, and then has room: all
// calls succeed in the end, or were refused with ErrFull, and the spool works on.
func TestDiskFullAtEveryOperation(t *testing.T) {
	everyOperation(t, 3, syscall.ENOSPC, needsRoom, func(t *testing.T, l *life) {
		t.Helper()
		for _, err := range l.failed {
			// Of what was refused there is nothing to be found. An end does not wait for room.
			if !errors.Is(err, ErrFull) && !errors.Is(err, ErrNotFound) && !l.ending {
				t.Errorf("a full disk is met as %v", err)
			}
		}
	})
}
