package view

import (
	"fmt"
	"slices"
	"strings"

	"github.com/postroad/postroad/internal/syntax"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// maxOutcomeLines bounds the recipients that are listed for one message. The worst outcomes come first, so failures are cut last.
const maxOutcomeLines = 50

// RecipientOutcomes has one line for each recipient of the messages that some events belong to. Delivery reports
// stand last and apart, because a delivered bounce would look like success.
func RecipientOutcomes(summaries []*trackingv1.MessageSummary, events []*trackingv1.Event) string {
	isReport := map[string]bool{}
	for _, e := range events {
		id := e.GetOriginId()
		isReport[id] = isReport[id] || e.GetKind() == trackingv1.EventKind_EVENT_KIND_DSN
	}
	delete(isReport, "")
	messages := slices.DeleteFunc(slices.Clone(summaries), func(m *trackingv1.MessageSummary) bool { return isReport[m.GetOriginId()] })
	w := &strings.Builder{}
	for _, m := range messages {
		indent := ""
		if len(messages) > 1 {
			fmt.Fprintf(w, "Message %s:\n", OneLine(m.GetOriginId()))
			indent = "  "
		}
		writeOutcomes(w, indent, m)
		if entry := entryLine(m); entry != "" {
			fmt.Fprintln(w, indent+OneLine(entry)+".")
		}
	}
	for _, m := range summaries {
		if isReport[m.GetOriginId()] {
			fmt.Fprintln(w, "Bounce or delivery report:")
			writeOutcomes(w, "  ", m)
		}
	}
	if more := len(isReport) - len(summaries); more > 0 {
		fmt.Fprintf(w, "The events below include %s.\n", syntax.Count(more, "more message"))
	}
	return w.String()
}

func writeOutcomes(w *strings.Builder, indent string, m *trackingv1.MessageSummary) {
	line := func(text string) { fmt.Fprintln(w, indent+OneLine(text)) }
	count := 0
	for _, o := range m.GetOutcomes() {
		for _, recipient := range o.GetEvent().GetRecipients() {
			if count++; count <= maxOutcomeLines {
				line(recipient + ": " + outcomePlace(o) + clause(": ", outcomeDetail(o)))
			}
		}
	}
	if count > maxOutcomeLines {
		line(fmt.Sprintf("Showing %d of %d recipients (%s). For all, run: postroadctl track find --summary --message %s --since 365d -o json",
			maxOutcomeLines, count, states(m.GetOutcomes()), m.GetOriginId()))
	}
	if m.GetGap() != nil {
		line(OthersUnknown(m.GetGap()))
	}
}

// outcomePlace is the state, as the column STATE names it, with the node, the next hop and the connector.
func outcomePlace(o *trackingv1.Outcome) string {
	e := o.GetEvent()
	state := Word(o.GetState().String(), "STATE_")
	switch o.GetState() {
	case trackingv1.State_STATE_UNKNOWN:
		return state + ", last seen on " + e.GetNode()
	case trackingv1.State_STATE_QUEUED: // the route may have changed since the event
		return state + " on " + e.GetNode()
	case trackingv1.State_STATE_SENT:
		return state + " from " + e.GetNode() + clause(" to ", e.GetPeer()) + clause(" by connector ", e.GetConnector())
	}
	place := state + " on " + e.GetNode()
	// In other events, the peer may be the client.
	if e.GetConnector() != "" || e.GetKind() == trackingv1.EventKind_EVENT_KIND_DEFER || e.GetDelays() != nil {
		place += aside(strings.TrimPrefix(clause(", next hop ", e.GetPeer())+clause(", connector ", e.GetConnector()), ", "))
	}
	return place
}
