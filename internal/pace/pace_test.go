package pace

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestWaitsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 90*time.Second)
		defer cancel()
		start := time.Now()
		wake := make(chan struct{}, 1)
		check := func(what string, got, want bool, at time.Duration) {
			if got != want || time.Since(start) != at {
				t.Errorf("%s: %v after %v, want %v after %v", what, got, time.Since(start), want, at)
			}
		}
		Wake(wake)
		Wake(wake)
		check("woken", Doze(ctx, time.Minute, wake), true, 0)
		check("two signals are one", Doze(ctx, time.Minute, wake), true, time.Minute)
		check("the context ends", Sleep(ctx, time.Minute), false, 90*time.Second)
	})
}

func TestTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 150*time.Second)
		defer cancel()
		start := time.Now()
		var turns []time.Duration
		NowAndEvery(ctx, time.Minute, func() { turns = append(turns, time.Since(start)) })
		if want := []time.Duration{0, time.Minute, 2 * time.Minute}; !slices.Equal(turns, want) {
			t.Errorf("turns at %v, want %v", turns, want)
		}
	})
}

func TestRetry(t *testing.T) {
	busy, broken := errors.New("busy"), errors.New("broken")
	for _, c := range []struct {
		results []error // after the last one, try waits for the end of its context
		want    error
		took    time.Duration
	}{
		{[]error{busy, busy, nil}, nil, 2 * time.Second},
		{[]error{busy, broken}, broken, time.Second},
		{[]error{busy}, busy, time.Minute},
		{nil, context.DeadlineExceeded, time.Minute},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			start := time.Now()
			tries := 0
			err := Retry(ctx, time.Second, func(err error) bool { return err == busy }, func(ctx context.Context) error {
				if tries++; tries <= len(c.results) {
					return c.results[tries-1]
				}
				<-ctx.Done()
				return ctx.Err()
			})
			if err != c.want || time.Since(start) != c.took {
				t.Errorf("%v: %v after %v", c.results, err, time.Since(start))
			}
		})
	}
}

func TestLoopsShareTheirWakeUps(t *testing.T) {
	const ms = time.Millisecond
	for every, want := range map[time.Duration][]time.Duration{
		time.Second:     {1000 * ms, 2000 * ms, 3000 * ms},
		2 * time.Second: {2000 * ms},
		500 * ms:        {500 * ms, 1000 * ms, 1500 * ms, 2000 * ms, 2500 * ms, 3000 * ms},
		1500 * ms:       {1800 * ms, 3300 * ms},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 3400*ms)
			defer cancel()
			start := time.Now() // a whole second
			time.Sleep(300 * ms)
			var turns []time.Duration
			Every(ctx, every, func() { turns = append(turns, time.Since(start)) })
			if !slices.Equal(turns, want) {
				t.Errorf("every %v: turns at %v, want %v", every, turns, want)
			}
		})
	}
}

func TestASlowTurnIsNotMadeUpFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const ms = time.Millisecond
		ctx, cancel := context.WithTimeout(t.Context(), 6500*ms)
		defer cancel()
		start := time.Now()
		var turns []time.Duration
		Every(ctx, time.Second, func() {
			turns = append(turns, time.Since(start))
			if len(turns) == 1 {
				time.Sleep(3300 * ms)
			}
		})
		if want := []time.Duration{1000 * ms, 4300 * ms, 5000 * ms, 6000 * ms}; !slices.Equal(turns, want) {
			t.Errorf("turns at %v, want %v", turns, want)
		}
	})
}
