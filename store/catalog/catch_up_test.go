package catalog

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/store/directory"
)

func TestTheWaitForEtcdIsBounded(t *testing.T) {
	const every = 7 * time.Second
	for name, c := range map[string]struct {
		events   int
		caughtUp bool // with the last event
		want     time.Duration
	}{
		"etcd is silent":            {0, false, defaultPatience},
		"etcd answers":              {1, true, every},
		"many changes were missed":  {5, true, 5 * every},
		"etcd falls silent halfway": {2, false, 2*every + defaultPatience},
		"changes never end":         {100, false, catchUpLimit},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				catalog := opened(t, Options{storeFS: vfs.NewMem()})
				ctx, cancel := context.WithCancel(t.Context())
				defer synctest.Wait()
				defer cancel()
				go func() {
					for i := 1; i <= c.events && pace.Sleep(ctx, every); i++ {
						e := directory.Event{Position: at(int64(i)), CaughtUp: c.caughtUp && i == c.events}
						if err := catalog.advance(e); err != nil {
							t.Error(err)
						}
					}
				}()
				began := time.Now()
				caughtUp := catalog.AwaitCatchUp(ctx)
				if took := time.Since(began); caughtUp != c.caughtUp || took != c.want {
					t.Errorf("caught up: %v after %v, want %v after %v", caughtUp, took, c.caughtUp, c.want)
				}
			})
		})
	}
}
