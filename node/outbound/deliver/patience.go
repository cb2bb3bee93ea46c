package deliver

import (
	"context"
	"sync"
	"time"

	"github.com/postroad/postroad/node/mail"
)

// A connection needs about eight round trips until it can carry mail. That is a second on most lines, and half a minute behind a full
// buffer. So the limits for opening one grow with the round trip that TCP measures meanwhile. Losses do not lengthen the shortest one.

// noticedRoundTrip is the round trip below which the limits have room enough.
const noticedRoundTrip = 100 * time.Millisecond

// measureOpening tells the [mail.Opening] of a connection its round trip, whenever that is news, and the waits for a host outside
// the cluster. stop must be called when the opening dialog has ended.
func (a *Agent) measureOpening(p *peer, o mail.Opening) (stop func()) {
	var told time.Duration
	w := watchWait(p.hop, o, func() bool {
		f, _ := a.flowOf(p.socket)
		return !f.inFlight
	})
	p.stepped = func() {
		w.restart()
		f, _ := a.flowOf(p.socket)
		if f.leastDelay != told && max(f.leastDelay, told) >= noticedRoundTrip {
			told = f.leastDelay
			o.Measured(told)
		}
	}
	p.stepped()
	return func() {
		p.stepped = nil
		w.stop()
	}
}

// waitWatch tells a slow host from a broken network while a connection opens.
type waitWatch struct {
	mu    sync.Mutex
	timer *time.Timer // nil while nothing is watched
	since time.Time
}

// watchWait calls [mail.Opening].Waiting at intervals while acknowledged returns true. o may be nil.
func watchWait(hop mail.Hop, o mail.Opening, acknowledged func() bool) *waitWatch {
	w := &waitWatch{since: time.Now()}
	if o == nil || hop.Kind != mail.HopSmartHost && hop.Kind != mail.HopLMTP {
		return w
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.timer = time.AfterFunc(progressEvery, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		if w.timer == nil {
			return
		}
		if acknowledged() {
			o.Waiting(time.Since(w.since))
		}
		w.timer.Reset(progressEvery)
	})
	return w
}

// restart begins the wait for the next reply.
func (w *waitWatch) restart() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.since = time.Now()
}

func (w *waitWatch) stop() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.timer != nil {
		w.timer.Stop()
		w.timer = nil
	}
}

// patience ends the context of a probe whose packets go unanswered.
type patience struct {
	timer         *time.Timer
	within, delay time.Duration

	mu        sync.Mutex
	since     time.Time
	roundTrip time.Duration
}

func (p *patience) Measured(roundTrip time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.roundTrip = roundTrip
	p.arm()
}

func (p *patience) Waiting(time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.since = time.Now()
	p.arm()
}

func (p *patience) arm() {
	p.timer.Reset(p.within - time.Since(p.since) + mail.OpeningTrips*p.roundTrip)
}

func (p *patience) Delay() time.Duration { return p.delay }

// withPatience returns a context for opening a connection. It ends after a time, plus the round trips of a slow line.
// delay is the round trip to expect before one is measured.
func withPatience(ctx context.Context, within, delay time.Duration) (context.Context, context.CancelFunc) {
	within += 2 * delay
	ctx, cancel := context.WithCancel(ctx)
	p := &patience{timer: time.AfterFunc(within, cancel), within: within, delay: delay, since: time.Now()}
	return mail.WithOpening(ctx, p), func() {
		p.timer.Stop()
		cancel()
	}
}
