//go:build race

package queue

import (
	"runtime"
	"testing"

	"go.uber.org/goleak"
)

// The planner and the dispatcher often set timers that are due at once. In Go 1.26 the race detector
// may crash when two threads fire such timers in one synctest bubble. It finds races on one processor too.
func TestMain(m *testing.M) {
	runtime.GOMAXPROCS(1)
	goleak.VerifyTestMain(m)
}
