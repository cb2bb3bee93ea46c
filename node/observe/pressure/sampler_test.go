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

func TestTheDiskIsNearlyShortBeforeItIsShort(t *testing.T) {
	for _, c := range []struct {
		sample  Sample
		reserve int64
		want    bool
	}{
		{Sample{Disk: 1250, Inodes: 50_00, Memory: 99_00, Messages: 99}, 0, false},
		{Sample{Disk: 1249, Inodes: 50_00}, 0, true},
		{Sample{Disk: 2400, Inodes: 50_00}, 2000, true},
		{Sample{Disk: 5000, Inodes: 6_00}, 0, true},
		{Sample{Disk: Unknown, Inodes: Unknown}, 2000, false},
	} {
		s := New(Config{
			Measure: func() Sample { return c.sample },
			Limits: func() Limits {
				return Limits{Disk: {1000, 500}, Inodes: {5_00, 2_00}, Memory: {75_00, 85_00}, Messages: {5, 9}}
			},
		})
		if got := s.DiskNearlyShort(c.reserve); got != c.want {
			t.Errorf("%v with a reserve of %d: %v", c.sample, c.reserve, got)
		}
	}
}
