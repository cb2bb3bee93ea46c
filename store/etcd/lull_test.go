package etcd

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestRestEndsWhenEtcdMayHaveChanged(t *testing.T) {
	for name, c := range map[string]struct {
		confirmed int64 // The watch confirms this revision for the time of lasts.
		lasts     time.Duration
		want      time.Duration
	}{
		"nothing changes":       {7, time.Hour, time.Minute},
		"the revision moves":    {8, time.Hour, 2 * time.Second},
		"the watch goes silent": {7, 11 * time.Second, 14 * time.Second},
		"there is no watch":     {7, 0, 2 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d, began := &Directory{heartbeat: defaultHeartbeat}, time.Now()
				go func() {
					for ; time.Since(began) < c.lasts; time.Sleep(d.beatEvery()) {
						d.lull.Store(&lull{revision: c.confirmed, heard: time.Now()})
					}
				}()
				d.rest(t.Context(), 7, 2*time.Second, time.Minute)
				if time.Since(began) != c.want {
					t.Errorf("the rest took %v, want %v", time.Since(began), c.want)
				}
				time.Sleep(2 * time.Hour)
			})
		})
	}
}
