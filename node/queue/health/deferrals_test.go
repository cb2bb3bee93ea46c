package health

import (
	"testing"

	"github.com/postroad/postroad/node/mail"
)

// deferralOf returns a function that makes the step in which the host defers message n for a recipient.
func deferralOf(like Deferral) func(n byte, to string) step {
	return func(n byte, to string) step {
		d := like
		d.Message, d.From, d.To = mail.ID{n}, address("scan@own.example"), address(to)
		return input(func(c *court) { c.Deferred(d, c.now) })
	}
}

var (
	atRcpt     = deferralOf(Deferral{})
	badAddress = deferralOf(Deferral{Kind: OfAddress})
	atDot      = deferralOf(Deferral{Late: true})
	badMailbox = deferralOf(Deferral{Late: true, OfMailbox: true})
)

func TestADeferredAddressIsProbedOnlyWithAGoodOne(t *testing.T) {
	later := waits(minute)
	scripts{
		"three domains":                     {badAddress(1, "a@x"), badAddress(2, "a@y"), badAddress(3, "a@z"), later, probes(1)},
		"three domains of one message":      {badAddress(1, "a@x"), badAddress(1, "a@y"), badAddress(1, "a@z"), later, probes(0)},
		"three messages to one domain":      {badAddress(1, "a@x"), badAddress(2, "a@x"), badAddress(3, "a@x"), later, probes(0)},
		"three to a domain that has worked": {accepts("b@x"), badAddress(1, "a@x"), badAddress(2, "a@x"), badAddress(3, "a@x"), later, probes(1)},
		"one to a domain that has worked":   {accepts("b@X"), badAddress(1, "a@x"), later, probes(0)},
		"another domain has worked":         {works, badAddress(1, "a@x"), later, probes(1)},
		"the host's own error needs none":   {atRcpt(1, "a@x"), later, probes(1)},
	}.run(t)
}

func TestDeferralsAfterTheContent(t *testing.T) {
	grace, deferring := waits(graceAfterTwo), is(mail.Deferring)
	first, next := atDot(1, "a@x"), atDot(2, "a@x")
	busySince := func(at int64) step { return input(func(c *court) { c.busySince = at }) }
	scripts{
		"two messages count after a grace":   {first, next, healthy, grace, deferring},
		"a node gets no grace":               {aNode, first, next, deferring},
		"one message does not count twice":   {first, first, grace, healthy},
		"two mailboxes count":                {badMailbox(1, "a@x"), badMailbox(2, "b@x"), grace, deferring},
		"one mailbox does not count twice":   {badMailbox(1, "a@x"), badMailbox(2, "a@x"), grace, healthy},
		"mail under way delays the verdict":  {first, next, busySince(epoch), grace, waits(35 * second), healthy, waits(2 * second), deferring},
		"mail that began later does not":     {first, next, busySince(epoch + graceAfterTwo), grace, deferring},
		"a degraded link goes on probing":    {stalls(mail.Silent), first, next, waits(firstPause), probes(1)},
		"one fails a trial":                  {hangs, waits(minute), first, deferring},
		"one at RCPT leaves it to a probe":   {hangs, waits(minute), atRcpt(1, "a@x"), healthy},
		"one at RCPT does not end a verdict": {hangs, atRcpt(1, "a@x"), is(mail.Hanging)},
	}.run(t)
}

func TestAProbeThatFindsNoRoom(t *testing.T) {
	crowded := input(func(c *court) { c.Crowded(c.now) })
	x, y, z := atRcpt(1, "a@x"), atRcpt(2, "a@y"), atRcpt(3, "a@z")
	scripts{
		"three domains decide without it": {x, y, z, probeBegins, crowded, waits(graceAfterTwo), is(mail.Deferring)},
		"two domains do not":              {x, y, probeBegins, crowded, waits(graceAfterTwo), healthy},
		"a degraded link still recovers":  {stalls(mail.Refusing), x, y, z, probeBegins, crowded, waits(minute), healthy},
	}.run(t)
}
