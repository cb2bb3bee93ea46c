package pressure

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestGarbageDoesNotProlongPressure(t *testing.T) {
	for name, c := range map[string]struct {
		used, live int64
		want       Level
		releases   int32
	}{
		"garbage":       {90_00, 40_00, Normal, 1},
		"real pressure": {90_00, 90_00, High, 3},
		"no pressure":   {70_00, 40_00, Normal, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			var releases atomic.Int32
			s := New(Config{
				Measure: func() Sample {
					if releases.Load() > 0 {
						return Sample{Memory: c.live}
					}
					return Sample{Memory: c.used}
				},
				Limits:        func() Limits { return Limits{Memory: {75_00, 85_00}} },
				ReleaseMemory: func() { releases.Add(1) },
			})
			go func() { _ = s.Run(t.Context()) }()
			time.Sleep(3*releaseEvery - time.Second)
			if got := s.States()[Memory].Level; got != c.want || releases.Load() != c.releases {
				t.Errorf("%s: %v after %d releases, want %v after %d", name, got, releases.Load(), c.want, c.releases)
			}
		})
	}
}
