package health

import (
	"testing"

	"github.com/postroad/postroad/node/mail"
)

func TestAProbeOfAHealthyLink(t *testing.T) {
	refusing := is(mail.Refusing)
	ticks := input(func(c *court) { c.Tick(false, c.now) })
	scripts{
		"a failed connection needs one":      {trouble, fails, waits(lookAfterFailure), refusing},
		"set intervals allow none for that":  {setIntervals, fails, waits(lookAfterFailure), is(mail.Refusing), probes(0)},
		"a warning needs one, at once":       {trouble, fails, warning, waits(0), refusing},
		"a warning alone is enough":          {trouble, warning, waits(0), refusing},
		"set intervals ignore a warning":     {setIntervals, warning, waits(minute), probes(0)},
		"flowing mail ignores a warning":     {works, warning, waits(minute), probes(0)},
		"mail during the probe overrules it": {trouble, warning, probeBegins, waits(1), works, waits(2 * second), fails, probeEnds, healthy},
		"mail just before it overrules it":   {trouble, warning, probeBegins, works, fails, probeEnds, healthy},
		"none begins before it is due":       {ticks, fails, ticks, waits(lookAfterFailure), probes(1)},
	}.run(t)
}

func TestProbesOfADegradedLink(t *testing.T) {
	refusing := stalls(mail.Refusing)
	owesReply := input(func(c *court) { c.unanswered = true })
	fullPatience := check("warned", false, func(c *court) any { return c.trials[0].Warned })
	scripts{
		"deferrals last while a reply is owed":    {defersTwo, owesReply, waits(5 * minute), is(mail.Deferring)},
		"unless a node has accepted other mail":   {defersTwo, owesReply, works, waits(minute), healthy},
		"other faults do not wait for that reply": {refusing, owesReply, waits(minute), healthy},
		"set intervals still allow probes":        {setIntervals, refusing, fails, waits(3 * minute), healthy},
		"a warning does not shorten them":         {refusing, warning, waits(minute), fullPatience},
	}.run(t)
}
