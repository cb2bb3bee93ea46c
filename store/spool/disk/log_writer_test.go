package disk

import (
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"go.uber.org/zap"
)

func TestLogPaddingDoesNotWaitForRoom(t *testing.T) {
	tries := 0
	d := New(errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileWriteAt {
			if tries++; tries < 3 {
				return syscall.ENOSPC
			}
		}
		return nil
	})), Options{Log: zap.NewNop()})
	defer d.End()
	f, err := d.Create("1.log", vfs.WriteCategoryUnspecified)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for range 5 {
		if _, err := f.Write([]byte("record")); err != nil {
			t.Fatal(err)
		}
		if err := f.SyncData(); err != nil {
			t.Fatal(err)
		}
	}
	if tries != 1 {
		t.Errorf("the padding was tried %d times, want once", tries)
	}
}
