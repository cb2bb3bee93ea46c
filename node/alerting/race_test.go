//go:build race

package alerting

import (
	"os"
	"runtime"
	"testing"
)

// In Go 1.26 the race detector may crash when two threads fire simulated timers that are due. It finds
// races on one processor too, and one random world is enough for that.
func TestMain(m *testing.M) {
	runtime.GOMAXPROCS(1)
	*seeds = 1
	os.Exit(m.Run())
}
