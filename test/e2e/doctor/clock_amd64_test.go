//go:build integration

package doctor

import (
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

var clockBreakages = []breakage{
	{name: "a clock is ten minutes ahead", result: fail, code: "clock-wrong", about: "oslo-1",
		harm: func(s *site) {
			harness.ShiftClock(s.t, s.run["oslo-1"].PID, 10*time.Minute)
			s.later(func() { s.restart("oslo-1") })
		}},
}
