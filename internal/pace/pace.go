// Package pace says when a background loop takes its next turn: after a pause, at an interval, or
// when another goroutine wakes it. Every wait ends with its context.
package pace

import (
	"context"
	"time"
)

// Sleep waits for d, and reports whether the caller may go on because ctx has not ended.
func Sleep(ctx context.Context, d time.Duration) bool { return Doze(ctx, d, nil) }

// Doze is a [Sleep] that also ends when something arrives on wake.
func Doze(ctx context.Context, d time.Duration, wake <-chan struct{}) bool {
	select {
	case <-ctx.Done():
	case <-wake:
	case <-time.After(d):
	}
	return ctx.Err() == nil
}

// Wake leaves a signal in a channel with one slot, unless one is waiting already. It never blocks.
func Wake(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Aligned shortens a pause of whole seconds so that it ends at a whole second of the clock, and a pause
// of half or a quarter of a second so that it ends at such a part. Loops that pause so share one wake-up
// of the process, which costs an idle node more than their work does.
func Aligned(d time.Duration) time.Duration { return alignedAt(time.Now(), d) }

func alignedAt(now time.Time, d time.Duration) time.Duration {
	past := time.Duration(now.Nanosecond())
	switch {
	case d%time.Second == 0:
		return d - past
	case d == time.Second/2, d == time.Second/4:
		return d - past%d
	}
	return d
}

// Every calls f at intervals of d until ctx ends. The first call comes after the [Aligned] interval.
// After a call that outlasts the interval, the next one comes at once, and other missed turns are dropped.
func Every(ctx context.Context, d time.Duration, f func()) {
	// A ticker would begin when the first pause has ended, a moment late, and so need wake-ups of its own.
	now := time.Now()
	for due := now.Add(alignedAt(now, d)); Sleep(ctx, time.Until(due)); {
		due = due.Add(time.Since(due).Truncate(d) + d)
		f()
	}
}

// NowAndEvery is [Every] with a first call at once.
func NowAndEvery(ctx context.Context, d time.Duration, f func()) {
	f()
	Every(ctx, d, f)
}

// Retry calls try until it succeeds, with a pause after each failure. It gives up when ctx ends, or
// when temporary is not nil and rejects the error. It returns the last error that the end of ctx did
// not cause, because that one tells the user more.
func Retry(ctx context.Context, pause time.Duration, temporary func(error) bool, try func(context.Context) error) (last error) {
	for {
		err := try(ctx)
		if err == nil || last == nil || ctx.Err() == nil {
			last = err
		}
		permanent := err != nil && temporary != nil && !temporary(err)
		if err == nil || permanent || !Sleep(ctx, pause) {
			return last
		}
	}
}
