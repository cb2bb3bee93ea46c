package deliver

import (
	"context"
	"time"

	"github.com/postroad/postroad/node/mail"
)

// A connection needs about eight round trips until it can carry mail. That is a second on most lines, and half a minute behind a full
// buffer. So the limits for opening one grow with the round trip that TCP measures meanwhile. Losses do not lengthen the shortest one.

// noticedRoundTrip is the round trip below which the limits have room enough.
const noticedRoundTrip = 100 * time.Millisecond

// measureOpening tells the [mail.Opening] of a connection its round trip, whenever that is news.
func (a *Agent) measureOpening(p *peer, o mail.Opening) {
	var told time.Duration
	p.stepped = func() {
		f, _ := a.flowOf(p.socket)
		if f.leastDelay != told && max(f.leastDelay, told) >= noticedRoundTrip {
			told = f.leastDelay
			o.Measured(told)
		}
	}
	p.stepped()
}

// patience ends the context of a probe or a trial.
type patience struct {
	timer *time.Timer
	until time.Time
	delay time.Duration
}

func (p patience) Measured(roundTrip time.Duration) {
	p.timer.Reset(time.Until(p.until) + mail.OpeningTrips*roundTrip)
}

func (p patience) Delay() time.Duration { return p.delay }

// WithPatience returns a context for opening a connection. It ends after a time, plus the round trips of a slow line.
// delay is the round trip to expect before one is measured.
func WithPatience(ctx context.Context, within, delay time.Duration) (context.Context, context.CancelFunc) {
	within += 2 * delay
	ctx, cancel := context.WithCancel(ctx)
	p := patience{time.AfterFunc(within, cancel), time.Now().Add(within), delay}
	return mail.WithOpening(ctx, p), func() {
		p.timer.Stop()
		cancel()
	}
}
