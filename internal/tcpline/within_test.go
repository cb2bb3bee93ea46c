package tcpline

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestLimitMovesAndEndsAsATimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		ctx, cancel := Within(t.Context(), time.Second, func() time.Duration { return min(5*time.Second-time.Since(began), time.Second) })
		defer cancel()
		child, release := context.WithCancel(ctx)
		defer release()
		<-child.Done()
		if took := time.Since(began); took != 5*time.Second || !errors.Is(child.Err(), context.DeadlineExceeded) {
			t.Errorf("the context has ended after %v with %v, want a timeout after 5s", took, child.Err())
		}
	})
}

func TestParentEndsTheLimit(t *testing.T) {
	parent, stop := context.WithCancel(t.Context())
	ctx, cancel := Within(parent, time.Hour, func() time.Duration { return time.Hour })
	defer cancel()
	stop()
	if !errors.Is(ctx.Err(), context.Canceled) {
		t.Errorf("got %v, want the parent's error", ctx.Err())
	}
}
