package health

import (
	"testing"

	"github.com/postroad/postroad/node/mail"
)

func TestAProbeOfAHealthyLink(t *testing.T) {
	trouble, deferring := probesFind(mail.Deferring, OfHost), is(mail.Deferring)
	deferral, warning := atRcpt(1, "a@x"), warnedOf(mail.Refusing)
	ticks := input(func(c *court) { c.Tick(Traffic{}, c.now) })
	scripts{
		"a deferral needs two":                 {trouble, deferral, waits(second), healthy, waits(second), deferring},
		"set intervals allow only one":         {setIntervals, trouble, deferral, waits(minute), deferring, probes(1)},
		"a failed connection needs one":        {trouble, fails(OfHost), waits(lookAfterFailure), deferring},
		"set intervals allow none for that":    {setIntervals, fails(OfHost), waits(lookAfterFailure), is(mail.Refusing), probes(0)},
		"a warning needs one, at once":         {trouble, fails(OfHost), warning, waits(0), deferring},
		"a warning alone is enough":            {trouble, warning, waits(0), deferring},
		"set intervals ignore a warning":       {setIntervals, warning, waits(minute), probes(0)},
		"flowing mail ignores a warning":       {works, warning, waits(minute), probes(0)},
		"mail during the probe overrules it":   {trouble, warning, probeBegins, waits(1), works, waits(2 * second), fails(OfHost), probeEnds, healthy},
		"mail just before it overrules it":     {trouble, warning, probeBegins, works, fails(OfHost), probeEnds, healthy},
		"a deferred unknown address is normal": {probesFind(mail.Deferring, OfAddress), warning, waits(0), healthy},
		"a deferred good address is not":       {probesFind(mail.Deferring, OfAddress), works, waits(minute), warning, waits(0), deferring},
		"none begins before it is due":         {ticks, deferral, ticks, waits(second), probes(1)},
	}.run(t)
}

func TestProbesOfADegradedLink(t *testing.T) {
	refusing, still := stalls(mail.Refusing), is(mail.Refusing)
	owesReply := input(func(c *court) { c.unanswered = true })
	badAddresses := probesFind(mail.Deferring, OfAddress)
	fullPatience := check("warned", false, func(c *court) any { return c.trials[0].Warned })
	scripts{
		"a hang lasts while the reply is owed":     {hangs, owesReply, waits(5 * minute), is(mail.Hanging)},
		"unless a node has accepted other mail":    {aNode, hangs, owesReply, works, waits(minute), healthy},
		"other faults do not wait for that reply":  {refusing, owesReply, waits(minute), healthy},
		"a missing permission is not probed":       {forbids, waits(2 * minute), is(mail.OnTrial), probes(0)},
		"a failed login is probed rarely":          {fails(OfCredentials), waits(5 * minute), still, probes(0)},
		"set intervals still allow probes":         {setIntervals, refusing, fails(OfHost), waits(3 * minute), healthy},
		"a warning does not shorten them":          {refusing, warnedOf(mail.Silent), waits(minute), fullPatience},
		"without a good address, mail must decide": {refusing, probesFind(mail.Deferring, Unexplained), waits(firstRest), still, waits(minute), is(mail.OnTrial)},
		"with a good address, probes decide":       {works, refusing, probesFind(mail.Deferring, Unexplained), waits(minute), still},
		"a refused connection needs no address":    {refusing, probesFind(mail.Refusing, Unexplained), waits(minute), still},
		"deferred addresses go on counting": {
			badAddresses, badAddress(1, "a@x"), badAddress(2, "a@y"), badAddress(3, "a@z"), waits(minute), is(mail.OnTrial),
		},
	}.run(t)
}

func TestTheSenderIsAProbesLastResort(t *testing.T) {
	offers := func(want string) step {
		return check("recipients", "["+want+"]", func(c *court) any { return c.trials[len(c.trials)-1].To })
	}
	scripts{
		"without a witness": {atRcpt(1, "a@x"), waits(minute), offers("scan@own.example a@x")},
		"with a witness":    {works, atRcpt(1, "a@x"), waits(minute), offers("pat@good.example a@x")},
		"the witness may have gone bad": {
			works, stalls(mail.Refusing), probesFind(mail.Deferring, OfHost), waits(minute), offers("pat@good.example"),
			waits(longestRest), offers("pat@good.example scan@own.example"),
		},
	}.run(t)
}
