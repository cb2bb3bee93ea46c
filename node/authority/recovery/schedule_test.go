package recovery

import (
	"slices"
	"testing"
	"time"
)

var noon = time.Date(2026, 6, 15, 12, 0, 0, 0, time.UTC)

func TestSchedule(t *testing.T) {
	for name, c := range map[string]struct {
		revision func(second int) int
		fails    bool
		seconds  int
		want     []int
	}{
		"at once, then daily":   {func(int) int { return 1 }, false, 100_000, []int{0, 86_400}},
		"after a change":        {func(s int) int { return 1 + min(s/30, 1) }, false, 200, []int{0, 32}},
		"changes without a gap": {func(s int) int { return 1 + s }, false, 130, []int{0, 61, 122}},
		"failures":              {func(int) int { return 1 }, true, 25, []int{0, 10, 20}},
	} {
		var s schedule
		var got []int
		for second := range c.seconds {
			if now := noon.Add(time.Duration(second) * time.Second); s.due(int64(c.revision(second)), now) {
				s.tried(now, now, !c.fails)
				got = append(got, second)
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: backups at %v, want %v", name, got, c.want)
		}
	}
}

// The first failure may only have waited for etcd, and doctor warns until the next attempt succeeds.
func TestOnlyRepeatedFailuresRestLong(t *testing.T) {
	var s schedule
	now := noon
	for i, step := range []struct {
		succeeds bool
		rest     time.Duration
	}{{false, 10 * time.Second}, {false, 5 * time.Minute}, {true, 5 * time.Minute}, {false, 10 * time.Second}} {
		ended := now.Add(30 * time.Second)
		s.tried(now, ended, step.succeeds)
		if now = s.rested; now.Sub(ended) != step.rest {
			t.Errorf("attempt %d rests for %v, want %v", i+1, now.Sub(ended), step.rest)
		}
	}
}

func TestBurstDoesNotFlushOlderBackups(t *testing.T) {
	var kept []string
	add := func(at time.Time) {
		kept = slices.Insert(kept, 0, fileName("example", "paris", at))
		old := expired(kept)
		kept = slices.DeleteFunc(kept, func(name string) bool { return slices.Contains(old, name) })
	}
	for day := 400; day > 0; day-- {
		add(noon.AddDate(0, 0, -day))
	}
	for i := range 1500 {
		add(noon.Add(time.Duration(i) * 5 * time.Second))
	}
	for _, at := range []time.Time{noon.Add(1499 * 5 * time.Second), noon, noon.AddDate(0, 0, -1), noon.AddDate(0, 0, -13), noon.AddDate(0, -5, -14)} {
		if !slices.Contains(kept, fileName("example", "paris", at)) {
			t.Errorf("the backup of %v is gone", at)
		}
	}
	if len(kept) > keepNewest+2*(keepHours+keepDays+keepMonths) || TimeOf(kept[len(kept)-1]).Year() != 2026 {
		t.Errorf("too much is kept: %v", kept)
	}
}
