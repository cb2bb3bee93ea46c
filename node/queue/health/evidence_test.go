package health

import (
	"fmt"
	"testing"
	"time"

	"github.com/postroad/postroad/node/mail"
)

// step is one input of a judge, or a check of its answer.
type step func(*testing.T, *court)

// scripts maps the name of a behaviour to its steps.
type scripts map[string][]step

func (all scripts) run(t *testing.T) {
	for name, steps := range all {
		t.Run(name, func(t *testing.T) {
			c := newCourt()
			for _, s := range steps {
				s(t, c)
			}
		})
	}
}

func input(f func(*court)) step { return func(_ *testing.T, c *court) { f(c) } }

func check(what string, want any, get func(*court) any) step {
	return func(t *testing.T, c *court) {
		if got := get(c); fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("%s after %d ms: got %v, want %v", what, c.now-epoch, got, want)
		}
	}
}

func is(want mail.Degradation) step {
	return check("verdict", want, func(c *court) any { return c.Verdict().Cause })
}

func probes(want int) step { return check("probes", want, func(c *court) any { return len(c.trials) }) }

func waits(ms int64) step {
	return input(func(c *court) { c.pass(time.Duration(ms) * time.Millisecond) })
}

func stalls(cause mail.Degradation) step {
	return input(func(c *court) { c.Stalled(Verdict{Cause: cause}, 0, c.now) })
}

var (
	healthy      = is(mail.Sound)
	works        = input((*court).takes)
	fails        = input(func(c *court) { c.Failed("refused", c.now) })
	warning      = input(func(c *court) { c.Warned(c.now) })
	trouble      = input(func(c *court) { c.fault = &Verdict{Cause: mail.Refusing} })
	defersTwo    = input(func(c *court) { c.defers("a@x"); c.defers("b@x") })
	setIntervals = input(func(c *court) { c.LeastPause = minute })
	probeBegins  = input(func(c *court) { c.now = max(c.now, c.Next()); c.Tick(false, c.now) })
	probeEnds    = input(func(c *court) { c.Tried(c.fault, c.line, c.now) })
)

func TestFailuresAndTheirVerdicts(t *testing.T) {
	mailbox := func(n byte) step {
		return input(func(c *court) { c.Deferred(Deferral{Message: mail.ID{n}, To: address("a@x")}, c.now) })
	}
	scripts{
		"one failed connection is no verdict":   {fails, healthy},
		"one is enough on trial":                {defersTwo, waits(minute), is(mail.OnTrial), fails, is(mail.Refusing)},
		"so is one deferral":                    {defersTwo, waits(minute), mailbox(1), is(mail.Deferring)},
		"one mailbox does not count twice":      {mailbox(1), mailbox(2), healthy},
		"accepted mail does not replace probes": {stalls(mail.Silent), works, is(mail.Silent)},
		"the first verdict stays":               {stalls(mail.Silent), defersTwo, is(mail.Silent), waits(minute), is(mail.OnTrial)},
	}.run(t)
}
