package view

import (
	"cmp"
	"slices"
	"strings"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/admin/verify"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// outcome says what a fault means for mail. It is empty if the facts do not show that.
func (o Overview) outcome() string {
	h, w := o.Links, o.Waiting
	if len(h.refusing) > 0 && len(h.refusing)+len(h.down) == h.nodes {
		return "New mail is refused."
	}
	switch text := o.outboundOutcome(); {
	case text != "", !w.Known, len(h.down) == 0:
		return text
	case w.Unreachable+w.Retrying > 0, len(w.deferred) > 0:
		return "Some mail is deferred."
	case w.paged, slices.ContainsFunc(sortedKeys(w.Missing), func(node string) bool { return !slices.Contains(h.down, node) }):
		return ""
	}
	return "No mail is deferred on the running nodes."
}

// outboundOutcome tells of the outbound connectors that have a fault. Mail that is stuck matters more than mail that has failed over.
func (o Overview) outboundOutcome() string {
	var deferred []string
	var stopped, moved string
	for _, k := range o.Links.shown.GetConnectors() {
		if !o.impaired(k) || slices.Contains(deferred, k.GetName()) {
			continue
		}
		switch text := o.failover(k); {
		case o.Waiting.deferred[k.GetName()], text == "" && o.Waiting.queued[k.GetName()]:
			deferred = append(deferred, k.GetName())
			moved = cmp.Or(moved, text)
		case text != "":
			moved = cmp.Or(moved, text)
		case !k.GetUp():
			stopped = "No mail is sent through the connector " + k.GetName() + "."
		}
	}
	for _, f := range o.Findings {
		if text := doctor.Failover(f); text != "" { // The queues have reported this one.
			moved = sentence([]Remark{{Text: text}})
		}
	}
	switch {
	case moved != "" && (len(deferred) > 0 || o.Waiting.Unreachable > 0):
		return strings.TrimSuffix(moved, ".") + ", but some mail is deferred."
	case moved != "" && o.Waiting.Frozen > 0:
		return strings.TrimSuffix(moved, ".") + ", but some mail is frozen."
	case len(deferred) > 0:
		return "Mail is queued for " + connectorsNamed(deferred) + "."
	}
	return cmp.Or(stopped, moved)
}

// impaired reports whether link state, the queues or doctor know a fault of an outbound connector.
func (o Overview) impaired(k *topologyv1.Connector) bool {
	if len(k.GetAddressSpaces()) == 0 || k.GetDisabled() {
		return false
	}
	_, failing := o.Waiting.Failing[k.GetName()]
	_, degraded := o.Links.degraded[k.GetName()]
	return failing || degraded || k.GetDegraded() || slices.Contains(o.Links.broken, k.GetName()) || o.smartHostFails(k.GetName())
}

func (o Overview) smartHostFails(connector string) bool {
	return slices.ContainsFunc(o.Findings, func(f *doctorv1.Finding) bool { return doctor.StopsMailOf(f, connector) })
}

// failover returns doctor's sentence about the route to which the mail of a connector has moved, or "".
func (o Overview) failover(k *topologyv1.Connector) string {
	for _, f := range o.Findings {
		if text := doctor.Rerouted(f); text != "" && f.GetObject() == k.GetKind()+"/"+k.GetName() {
			return sentence([]Remark{{Text: text}})
		}
	}
	return ""
}

func connectorsNamed(names []string) string {
	switch len(names) {
	case 1:
		return "the connector " + names[0]
	case 2:
		return "the connectors " + names[0] + " and " + names[1]
	}
	return syntax.Count(len(names), "connector")
}

// routeDetails returns the sentences about routes that follow the headline, in status and in the console.
func (o Overview) routeDetails() []string {
	return slices.DeleteFunc([]string{o.flow(), o.Links.unconfirmed()}, func(text string) bool { return text == "" })
}

// flow names the default route, and says when mail last moved. A route alone does not prove that mail flows.
func (o Overview) flow() string {
	names := verify.DefaultExits(o.Links.shown)
	disabled := func(f *doctorv1.Finding) bool {
		return f.GetCode() == doctor.OutboundDisabled && f.GetResult() >= doctor.Warn
	}
	if len(names) == 0 || slices.ContainsFunc(o.Findings, disabled) {
		return ""
	}
	text := "Outbound mail uses " + connectorsNamed(names) + "."
	for _, k := range o.Links.shown.GetConnectors() {
		if !o.impaired(k) {
			continue
		}
		if slices.Contains(names, k.GetName()) || o.failover(k) != "" {
			return ""
		}
		// The map does not show onLinkDown: hold, so it cannot prove that mail has failed over.
		text = "Still available for outbound mail: " + connectorsNamed(names) + "."
	}
	steps := o.Hour.GetSeries()
	for i, step := range slices.Backward(steps) {
		if step.GetTotals().GetSent() > 0 { // A delivery to a local mailbox says nothing of the connector.
			minutes := int64(len(steps)-i) * o.Hour.GetStepSeconds() / 60
			return text + " Last sent: under " + syntax.Count(minutes, "minute") + " ago."
		}
	}
	if len(steps) > 0 && len(o.Hour.GetMissing()) == 0 {
		text += " No outbound mail was sent in the last hour."
	}
	return text
}

// unconfirmed names the connectors that take mail again after a failure which only a real message can rule out.
// That is no warning, because on a quiet relay the trial ends by its timeout.
func (h LinkHealth) unconfirmed() string {
	onTrial := func(b *topologyv1.Bridgehead) bool {
		return b.GetUp() && b.GetDegraded() == linkstatev1.Degradation_DEGRADATION_ON_TRIAL
	}
	var names []string
	for _, k := range h.shown.GetConnectors() {
		probed := !k.GetDegraded() && slices.ContainsFunc(k.GetBridgeheads(), onTrial)
		if probed && slices.Contains(h.up, k.GetName()) && !slices.Contains(names, k.GetName()) {
			names = append(names, k.GetName())
		}
	}
	if len(names) == 0 {
		return ""
	}
	return "After a failure, no mail has confirmed the recovery of " + connectorsNamed(names) + " yet."
}

// connectorError is the last error of a connector, in full.
type connectorError struct{ connector, text string }

func (e connectorError) String() string {
	return "Last error of " + e.connector + ": " + OneLine(e.text)
}

// lastErrors has the errors of the first connectors that fail. It leaves out those that are down only because a node is.
func (o Overview) lastErrors() (all []connectorError) {
	const most = 2
	for _, k := range o.Links.shown.GetConnectors() {
		e := connectorError{k.GetName(), cmp.Or(o.Links.degraded[k.GetName()], o.Waiting.Failing[k.GetName()])}
		for _, b := range k.GetBridgeheads() {
			if !b.GetUp() && o.impaired(k) && !slices.Contains(o.Links.down, b.GetServer()) {
				e.text = cmp.Or(e.text, b.GetReason())
			}
		}
		if e.text != "" && len(all) < most && !slices.Contains(all, e) {
			all = append(all, e)
		}
	}
	return all
}
