package pace

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestJumpIsDoubtedUntilItHasLasted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const day, patience = 24 * time.Hour, 10 * time.Minute
		var w JumpWatch
		for i, step := range []struct{ passes, offset, want time.Duration }{
			{0, 3 * day, 0},
			{40 * day, 3 * day, 0},
			{time.Second, 3*day + time.Minute, 0},
			{time.Second, 43*day + time.Minute, 40 * day},
			{patience - time.Second, 3 * day, 0}, // it has returned
			{time.Second, 0, -3 * day},
			{patience - time.Second, 0, -3 * day},
			{time.Second, 0, 0},
			{time.Second, 3 * day, 3 * day},
		} {
			time.Sleep(step.passes)
			if got := w.Jump(time.Now().Add(step.offset), patience); got != step.want {
				t.Errorf("step %d: a jump of %v, want %v", i, got, step.want)
			}
		}
	})
}
