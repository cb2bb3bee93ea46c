//go:build race

package webhook

import (
	"runtime"
	"testing"
)

// In Go 1.26 all timers of a synctest bubble share one context of the race detector, which may
// crash when two fire at once. Races are found on one processor too.
func TestMain(m *testing.M) {
	runtime.GOMAXPROCS(1)
	m.Run()
}
