package view

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/layout"
)

// Groups lists the routing groups, and in a second table the connectors between them.
func Groups(l layout.Layout) (groups, connectors Table) {
	groups = NewTable("GROUP", "SERVERS", "CONNECTED TO", "OTHER CONNECTORS").Wide("DESCRIPTION")
	connectors = NewTable("CONNECTOR", "FROM", "TO", "COST", "SENT BY", "RECEIVED BY", "NOTE")
	neighbours, others := map[string][]string{}, map[string][]string{}
	bridgeheads := func(names []string) string { return cmp.Or(strings.Join(names, ", "), "all") }
	for _, o := range l.Of(directory.KindRoutingGroupConnector) {
		r := o.GetRoutingGroupConnector()
		note := ""
		mode := directory.DrainWord(r.GetDrain())
		if r.GetDisabled() {
			note = "disabled"
		} else if mode != "none" {
			note = drainState(mode)
		}
		cost := directory.Cost(r.GetCost())
		neighbours[r.GetSourceGroup()] = append(neighbours[r.GetSourceGroup()], fmt.Sprintf("%s (%d)", r.GetTargetGroup(), cost))
		connectors.Add(o.GetMetadata().GetName(), r.GetSourceGroup(), r.GetTargetGroup(), fmt.Sprint(cost),
			bridgeheads(r.GetLocalBridgeheads()), bridgeheads(r.GetRemoteBridgeheads()), Dash(note))
	}
	for _, o := range append(l.Of(directory.KindSMTPConnector), l.Of(directory.KindForeignConnector)...) {
		group := cmp.Or(o.GetSmtpConnector().GetRoutingGroup(), o.GetForeignConnector().GetRoutingGroup())
		others[group] = append(others[group], o.GetMetadata().GetName())
		for _, g := range o.GetSmtpConnector().GetConnectedGroups() {
			neighbours[group] = append(neighbours[group], fmt.Sprintf("%s (%d, over %s)", g.GetGroup(), directory.Cost(g.GetCost()), o.GetMetadata().GetName()))
		}
	}
	list := func(names []string) string { return Dash(strings.Join(names, ", ")) }
	for _, o := range l.Of(directory.KindRoutingGroup) {
		name := o.GetMetadata().GetName()
		groups.Add(name, list(l.ServersIn(name)), list(neighbours[name]), list(others[name]), Dash(o.GetRoutingGroup().GetDescription()))
	}
	return groups, connectors
}
