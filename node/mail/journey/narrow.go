package journey

import (
	"slices"

	"google.golang.org/protobuf/proto"

	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// Narrow reduces the outcomes in the summary of a message to the wanted recipients. If the events name none of them, it
// leaves the summary whole and returns false. Tracking does not say which address is behind which alias, so a wanted alias or
// distribution group stands for all addresses that may be behind one.
func Narrow(m *trackingv1.MessageSummary, events []*trackingv1.Event, wanted func(address string) bool) bool {
	final := map[string]bool{}
	for _, o := range m.GetOutcomes() {
		for _, address := range o.GetEvent().GetRecipients() {
			final[keyOf(address)] = true
		}
	}
	wantedAlias := func(address string) bool { return !final[keyOf(address)] && wanted(address) }
	throughAlias := slices.ContainsFunc(events, func(e *trackingv1.Event) bool { return slices.ContainsFunc(e.GetRecipients(), wantedAlias) })
	var stays []*stay
	if throughAlias {
		stays = staysOf(events)
	}
	unwanted := func(address string) bool { return !wanted(address) && !mayBeBehindAlias(stays, address) }
	var kept []*trackingv1.Outcome
	for _, o := range m.GetOutcomes() {
		o = proto.CloneOf(o) // the outcome of a refusal shares its event with the search
		if o.Event.Recipients = slices.DeleteFunc(o.Event.Recipients, unwanted); len(o.Event.Recipients) > 0 {
			kept = append(kept, o)
		}
	}
	if len(kept) > 0 {
		m.Outcomes = kept
	}
	return len(kept) > 0
}
