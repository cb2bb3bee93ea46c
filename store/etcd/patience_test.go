package etcd

import (
	"context"
	"errors"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/postroad/postroad/store/directory"
)

// A member that accepts connections and is too busy to answer must not get more work for it.
func TestWatchIsPatientWithABusyMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		dialled := make(chan time.Time, 1000)
		core, logs := observer.New(zap.WarnLevel)
		d, err := Open(ctx, Config{Endpoints: []string{"http://127.0.0.1:2379"}, Logger: zap.New(core), Dial: func(context.Context, string) (net.Conn, error) {
			dialled <- time.Now()
			conn, _ := net.Pipe()
			return conn, nil
		}})
		succeeds(t, err)
		defer d.Close()
		last := time.Now()
		requireIs(t, d.Watch(ctx, directory.Position{}, func(directory.Event) error { return errors.New("nothing can have arrived") }), context.DeadlineExceeded)

		if first, second := <-dialled, <-dialled; second.Sub(first) < 20*time.Second {
			t.Errorf("the handshake was begun anew after %v", second.Sub(first))
		}
		var waited []time.Duration
		for _, line := range logs.All() {
			waited = append(waited, line.Time.Sub(last).Truncate(3*time.Second)/time.Second) // without the pause
			last = line.Time
		}
		if want := []time.Duration{3, 6, 12, 24, 24}; len(waited) < len(want) || !slices.Equal(waited[:len(want)], want) {
			t.Errorf("requests were given up after %d seconds, want %d", waited, want)
		}
	})
}
