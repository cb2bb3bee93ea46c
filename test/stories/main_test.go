package stories

import (
	"os"
	"runtime"
	"testing"
	"testing/synctest"
)

func TestMain(m *testing.M) {
	// Graph must be dialled directly, because the simulated network has no proxy.
	_ = os.Setenv("NO_PROXY", "*")
	// Nodes sync small files every simulated minute, which would take most of the time on a disk.
	if dir, err := os.MkdirTemp("/dev/shm", "stories"); err == nil {
		defer os.RemoveAll(dir)
		_ = os.Setenv("TMPDIR", dir)
	}
	m.Run()
}

// simulate runs f in simulated time. Pebble pools channels, which must not pass from one bubble to the next. Two collections
// empty the pools, and tests that use this cannot be parallel.
func simulate(t *testing.T, f func(*testing.T)) {
	runtime.GC()
	runtime.GC()
	synctest.Test(t, f)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
