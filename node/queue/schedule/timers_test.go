package schedule

import (
	"testing"
)

func TestATimerIsOnlyBroughtForward(t *testing.T) {
	var all timers
	tm := timer{index: -1}
	for _, c := range []struct{ at, want int64 }{{20, 20}, {30, 20}, {10, 10}, {0, 10}} {
		all.setSooner(&tm, c.at)
		if tm.at != c.want {
			t.Errorf("after %d the timer is at %d, want %d", c.at, tm.at, c.want)
		}
	}
}
