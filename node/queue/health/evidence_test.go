package health

import (
	"fmt"
	"testing"
	"time"

	"github.com/postroad/postroad/node/mail"
)

// step is one input of a judge, or a check of its answer.
type step func(*testing.T, *court)

// scripts maps the name of a behaviour to its steps. The host is outside the cluster unless the first step is aNode.
type scripts map[string][]step

func (all scripts) run(t *testing.T) {
	for name, steps := range all {
		t.Run(name, func(t *testing.T) {
			c := newCourt()
			c.Outside = true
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

func accepts(to string) step {
	return input(func(c *court) { c.Took(address("scan@own.example"), address(to), c.now, c.now) })
}

func stalls(cause mail.Degradation) step {
	return input(func(c *court) { c.Stalled(Verdict{Cause: cause}, 0, c.now) })
}

func fails(kind Kind) step { return input(func(c *court) { c.Failed(kind, "refused", c.now) }) }

func warnedOf(cause mail.Degradation) step { return input(func(c *court) { c.Warned(cause, c.now) }) }

func probesFind(cause mail.Degradation, kind Kind) step {
	return input(func(c *court) { c.fault = &Fault{Verdict{Cause: cause}, kind} })
}

// waitBegan is when the replies were asked for that the steps below are about.
const waitBegan = epoch + 1

var (
	healthy       = is(mail.Sound)
	works         = accepts("pat@good.example")
	aNode         = input(func(c *court) { c.Outside = false })
	setIntervals  = input(func(c *court) { c.LeastPause = minute })
	forbids       = input(func(c *court) { c.Forbidden("530", c.now) })
	authenticates = input(func(c *court) { c.Authenticated(c.now) })
	hangs         = input(func(c *court) { c.Hangs(waitBegan, c.now) })
	isSlow        = input(func(c *court) { c.Slow(waitBegan, c.now) })
	newIsOverdue  = input(func(c *court) { c.Overdue(waitBegan, true, c.now) })
	oldIsOverdue  = input(func(c *court) { c.Overdue(waitBegan, false, c.now) })
	foundMute     = input(func(c *court) { c.FoundMute(waitBegan, c.now) })
	repliesLate   = input(func(c *court) { c.Took(mail.Address{}, address("pat@good.example"), epoch-1, c.now) })
	probeBegins   = input(func(c *court) { c.now = max(c.now, c.Next()); c.Tick(Traffic{}, c.now) })
	probeEnds     = input(func(c *court) { c.Tried(c.fault, c.line, c.now) })
)

func TestAcceptedMailEndsAVerdict(t *testing.T) {
	scripts{
		"a late reply ends silence":        {stalls(mail.Silent), repliesLate, healthy},
		"a late reply ends muteness":       {stalls(mail.Mute), repliesLate, healthy},
		"a late reply ends a hang":         {hangs, repliesLate, healthy},
		"a node must still pass probes":    {aNode, stalls(mail.Silent), works, is(mail.Silent)},
		"new mail ends refusals":           {stalls(mail.Refusing), works, healthy},
		"older mail does not end refusals": {stalls(mail.Refusing), repliesLate, is(mail.Refusing)},
		"losses have their own measure":    {stalls(mail.Lossy), works, is(mail.Lossy)},
	}.run(t)
}

func TestFailuresAndTheirVerdicts(t *testing.T) {
	keepsReason := check("reason", "530", func(c *court) any { c.Forbidden("430", c.now); return c.Verdict().Reason })
	scripts{
		"one failed connection is no verdict":  {fails(OfHost), healthy},
		"one is enough on trial":               {hangs, waits(minute), is(mail.OnTrial), fails(OfHost), is(mail.Refusing)},
		"a login ends a failed login":          {fails(OfCredentials), is(mail.Refusing), authenticates, healthy},
		"a login proves no permission":         {forbids, authenticates, is(mail.Forbidden)},
		"a login does not end silence":         {stalls(mail.Silent), authenticates, is(mail.Silent)},
		"the first reason stays":               {forbids, keepsReason},
		"a missing permission replaces it":     {stalls(mail.Silent), forbids, is(mail.Forbidden)},
		"a hang replaces it, and needs mail":   {stalls(mail.Silent), hangs, is(mail.Hanging), waits(minute), is(mail.OnTrial)},
		"a hang needs mail after other faults": {hangs, stalls(mail.Silent), is(mail.Hanging), waits(minute), is(mail.OnTrial)},
		"a failed trial doubles the rest":      {forbids, waits(minute), forbids, waits(minute), is(mail.Forbidden)},
		"an early relapse doubles the rest":    {forbids, works, forbids, waits(minute), is(mail.Forbidden)},
		"a late relapse does not":              {forbids, works, waits(longestRest), forbids, waits(minute), is(mail.OnTrial)},
	}.run(t)
}

func TestAMissingReply(t *testing.T) {
	later := waits(10 * second)
	scripts{
		"new mail proves it":                   {newIsOverdue, is(mail.Mute)},
		"a retry alone does not":               {oldIsOverdue, healthy},
		"a retry does if a probe could help":   {works, oldIsOverdue, is(mail.Mute)},
		"other mail clears the host":           {later, works, isSlow, later, probes(0), newIsOverdue, healthy},
		"one probe clears the host":            {works, later, isSlow, later, isSlow, later, probes(1), newIsOverdue, healthy},
		"a probe without a recipient does not": {later, isSlow, later, newIsOverdue, is(mail.Mute)},
		"an unfinished probe does not":         {works, later, isSlow, probeBegins, newIsOverdue, is(mail.Mute)},
		"a failed probe waits for the limit":   {works, later, probesFind(mail.Silent, OfHost), isSlow, later, healthy, newIsOverdue, is(mail.Mute)},
		"a degraded link keeps its pause":      {stalls(mail.Silent), isSlow, waits(second), probes(0)},
	}.run(t)
}

func TestAMuteHostGetsItsTimeOnce(t *testing.T) {
	later := waits(second)
	muteAt := func(at int64) step { return check("MuteAt", at, func(c *court) any { return c.MuteAt(waitBegan) }) }
	scripts{
		"the first address counts":       {foundMute, later, foundMute, muteAt(epoch)},
		"unless other mail has passed":   {later, works, foundMute, muteAt(0)},
		"unless a probe has passed":      {works, later, isSlow, later, foundMute, muteAt(0)},
		"another bridgehead counts":      {warnedOf(mail.Mute), muteAt(epoch)},
		"unless it found another fault":  {warnedOf(mail.Refusing), muteAt(0)},
		"unless the host works for this": {works, warnedOf(mail.Mute), muteAt(0)},
	}.run(t)
}
