package schedule

import (
	"testing"
	"time"

	"github.com/postroad/postroad/node/mail"
)

func TestWhichTransfersAreMeasured(t *testing.T) {
	const s = time.Second
	for name, c := range map[string]struct {
		size           int64
		took           time.Duration
		transfer       mail.Transfer
		slowest, alone time.Duration
	}{
		"a small message":                   {took: s, slowest: s, alone: s},
		"a large message measures the line": {size: bulkySize, took: s},
		"a reply beyond all timeouts":       {took: time.Hour, alone: time.Hour},
		"a transfer that had to reconnect":  {took: s, transfer: mail.Transfer{Reconnecting: s}, slowest: s},
		"a message in several transactions": {took: s, transfer: mail.Transfer{Split: true}, slowest: s},
	} {
		t.Run(name, func(t *testing.T) {
			o := newOutbox(t)
			r := o.begin(Ref{Size: c.size})
			at := time.UnixMilli(o.now)
			c.transfer.Began, c.transfer.Sent, c.transfer.Answered = at, at, at.Add(c.took)
			o.ended(o.name(), r.ID, &c.transfer, o.now+c.took.Milliseconds())
			o.want(o.estimates.of(o.hop).slowest, c.slowest)
			o.want(o.estimates.of(o.hop).alone.Duration, c.alone)
		})
	}
}

func TestOnlyANewConnectionRaisesTheRoundTrip(t *testing.T) {
	var f floor
	f.add(time.Second, false)
	f.add(time.Minute, false)
	f.add(5*time.Second, true)
	if f.Duration != 2*time.Second {
		t.Errorf("the round trip is %v", f.Duration)
	}
}

func TestIdleAndLossyLinesTellNoDelay(t *testing.T) {
	var e estimate
	for _, l := range []mail.Line{{Sent: 9, Delay: time.Millisecond}, {}, {Sent: 9, Lost: 1, Delay: time.Second}} {
		e.noteDelay(l)
		if e.delay != time.Millisecond {
			t.Errorf("after %+v the delay is %v", l, e.delay)
		}
	}
}
