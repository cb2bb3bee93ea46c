package schedule

import (
	"testing"
)

func TestEarlyAttemptsDoNotCountAsFailures(t *testing.T) {
	for name, c := range map[string]struct {
		firstAllows, secondAllows int // early attempts
		after                     int64
		counts, anotherEarly      bool
	}{
		"an early attempt":         {2, 2, 1000, false, true},
		"the last early attempt":   {1, 1, 1000, false, false},
		"a cause that allows none": {2, 0, 1000, true, false},
		"a forced attempt":         {0, 2, 1000, true, false},
		"the regular retry":        {2, 2, minute, true, false},
	} {
		var b backoff
		b.fail(c.firstAllows, 0, epoch)
		if counts := b.fail(c.secondAllows, minute, epoch+c.after); counts != c.counts || (b.earlyAt != 0) != c.anotherEarly {
			t.Errorf("%s: counts %v, %+v", name, counts, b)
		}
	}
}
