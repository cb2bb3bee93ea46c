package view

import (
	"slices"
	"time"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/connector"
	"github.com/postroad/postroad/node/admin/doctor"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
)

// outcome says what a fault means for mail. It is empty if the facts do not show that.
func (o Overview) outcome(all connectorStates) string {
	h, w := o.Links, o.Waiting
	if len(h.refusing) > 0 && len(h.refusing)+len(h.down) == h.nodes {
		return "New mail is refused."
	}
	switch text := o.outboundOutcome(all); {
	case text != "", !w.Known, len(h.down) == 0:
		return text
	case w.Unreachable+w.Retrying > 0, len(w.Connectors.Deferred) > 0:
		return "Some mail is deferred."
	case w.paged, slices.ContainsFunc(sortedKeys(w.Missing), func(node string) bool { return !slices.Contains(h.down, node) }):
		return ""
	}
	return "No mail is deferred on the running nodes."
}

// outboundOutcome tells of the outbound connectors that have a fault. Mail that is stuck matters more than mail that has failed over.
func (o Overview) outboundOutcome(all connectorStates) string {
	whose := func(fates ...connector.Fate) connectorStates {
		return all.where(func(s connector.State) bool { return slices.Contains(fates, s.Fate) })
	}
	moved, queued, stopped := whose(connector.Rerouted, connector.PartlyRerouted), whose(connector.Queued), whose(connector.Stopped)
	rerouted := func(but string) string { return sentence([]Remark{{Text: doctor.Rerouted(moved[0].Route) + but}}) }
	switch {
	case len(moved) > 0 && len(whose(connector.Queued, connector.PartlyRerouted)) > 0:
		return rerouted(", but some mail is deferred")
	case len(moved) > 0 && o.Waiting.Frozen > 0:
		return rerouted(", but some mail is frozen")
	case len(queued) > 0:
		return "Mail is queued for " + connectorsNamed(queued.names()) + "."
	case len(stopped) > 0:
		return "No mail is sent through the connector " + stopped[len(stopped)-1].GetName() + "."
	case len(moved) > 0:
		return rerouted("")
	}
	return ""
}

// routeDetails returns the sentences about routes that follow the headline, in status and in the console.
func (o Overview) routeDetails(all connectorStates) (details []string) {
	if text := o.flow(all); text != "" {
		details = append(details, text)
	}
	// That is no warning, because on a quiet relay the trial ends by its timeout.
	if names := all.where(func(s connector.State) bool { return s.OnTrial }).names(); len(names) > 0 {
		details = append(details, "After a failure, no mail has confirmed the recovery of "+connectorsNamed(names)+" yet.")
	}
	return details
}

// flow names the connectors that deliver outbound mail. A route alone does not prove that mail flows, so it has other words.
func (o Overview) flow(all connectorStates) string {
	disabled := func(f *doctorv1.Finding) bool {
		return f.GetCode() == doctor.OutboundDisabled && f.GetResult() >= doctor.Warn
	}
	if o.Outbound == nil || slices.ContainsFunc(o.Findings, disabled) {
		return ""
	}
	names, kind := o.Outbound.GetConnectors(), o.Outbound.GetKind()
	text := "The route of outbound mail depends on the message."
	if kind == doctor.Sent {
		text = "Outbound mail uses " + connectorsNamed(names) + "."
	} else if kind == doctor.Routed {
		text = "Outbound mail is routed to " + connectorsNamed(names) + "."
	}
	for _, s := range all.where(func(s connector.State) bool { return s.Faulty && s.IsOutbound() }) {
		if slices.Contains(names, s.GetName()) || s.Route != nil || kind == doctor.Depends {
			return "" // The headline has said what happens.
		}
		if o.Outbound.GetSomeDeferred() {
			return ""
		}
		text = "Still available for outbound mail: " + connectorsNamed(names) + "."
	}
	if kind == doctor.Sent {
		return text + " Last sent: under " + syntax.Count(o.Outbound.GetSentAgoMs()/time.Minute.Milliseconds()+1, "minute") + " ago."
	}
	if o.Hour != nil && o.Hour.GetTotals().GetSent() == 0 && len(o.Hour.GetMissing()) == 0 {
		text += " No outbound mail was sent in the last hour."
	}
	return text
}

// connectorError is the last error of a connector, in full.
type connectorError struct{ connector, text string }

func (e connectorError) String() string {
	return "Last error of " + e.connector + ": " + OneLine(e.text)
}

// lastErrors has the errors of the first connectors that fail.
func (all connectorStates) lastErrors() (errors []connectorError) {
	const most = 2
	for _, s := range all {
		if e := (connectorError{s.GetName(), s.LastError}); e.text != "" && len(errors) < most && !slices.Contains(errors, e) {
			errors = append(errors, e)
		}
	}
	return errors
}
