package journey

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// tripsPerCheck makes up for the few checks that rapid runs by default, because most faults need several accidents at once.
const tripsPerCheck = 50

func isGoodNews(o *trackingv1.Outcome) bool {
	return o.GetState() == trackingv1.State_STATE_SENT || o.GetState() == trackingv1.State_STATE_DELIVERED
}

func TestAStateMayBeUnknownButNeverUntrue(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		for range tripsPerCheck {
			checkTrip(t, true)
		}
	})
}

// Without lost events, the model takes no unknown state for true.
func TestAllEventsGiveEveryRecipientItsState(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		for range tripsPerCheck {
			checkTrip(t, false)
		}
	})
}

func checkTrip(t *rapid.T, accidents bool) {
	addresses := []string{"m1", "m2", "m7", "alias", "group", "team", "list", "forward"}
	given := rapid.SliceOfNDistinct(rapid.SampledFrom(addresses), 1, 3, rapid.ID).Draw(t, "given")
	w := travel(t, given, accidents)
	events, sources := w.search(accidents)
	if len(events) == 0 {
		return
	}
	m := Summaries(events, sources)[0]
	fail := func(address, fault string) {
		t.Fatalf("%s %s: %s\ngiven %v\n%s", address, fault, summaryWords(m), given, describe(events))
	}

	listed := map[string]bool{}
	allIsWell := m.GetGap() == nil
	for _, o := range m.GetOutcomes() {
		allIsWell = allIsWell && isGoodNews(o)
		for _, address := range o.GetEvent().GetRecipients() {
			switch {
			case listed[address]:
				fail(address, "is listed twice")
			case !w.isTrue(address, o.GetState()):
				fail(address, "has an untrue state")
			case (o.GetState() == trackingv1.State_STATE_UNKNOWN) != (o.GetGap() != nil):
				fail(address, "must have a gap if its state is unknown, and only then")
			}
			listed[address] = true
		}
	}
	if !w.lost && m.GetGap() != nil {
		fail("the message", "has a gap although no event is missing")
	}

	for i, o := range Addressed(given, events, m) {
		behind := w.behind(given[i])
		for _, address := range behind {
			if !w.lost && !listed[address] && w.has(address, Queued, Deferred, Held, Failed, Sent, Delivered) {
				fail(address, "is not listed")
			}
		}
		// A second copy can be lost without a trace, with the recipients that it has led to.
		mustForward := given[i] == "forward" && !w.doubled
		arrived := w.arrived(given[i]) && (!mustForward || w.arrived("m6"))
		if allIsWell && !arrived {
			fail(given[i], "has not got the message, but the summary has only good news")
		}
		isTrue := func(address string) bool { return w.isTrue(address, o.GetState()) }
		switch {
		case o.GetState() == trackingv1.State_STATE_UNKNOWN:
		case isGoodNews(o) && !w.arrived(given[i]):
			fail(given[i], "is "+stateWord(o)+" for its sender, but has not arrived")
		case !isGoodNews(o) && !slices.ContainsFunc(behind, isTrue):
			fail(given[i], "is "+stateWord(o)+" for its sender, which is true of no address behind it")
		}
	}
}
