package doctor

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/postroad/postroad/linkstate"
	"github.com/postroad/postroad/node/admin/verify"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// mailIsUsing begins every sentence that names the route to which mail has failed over.
const mailIsUsing = "Mail is using "

// whereMailGoes says in one sentence what becomes of the mail of a connector that is down or avoided at a bridgehead.
// holds says that its mail may not fail over to another connector.
func whereMailGoes(m *topologyv1.ShowResponse, k *topologyv1.Connector, holds bool) string {
	queued := " has no healthy backup route, and is queued until it can be sent."
	if slices.ContainsFunc(k.GetBridgeheads(), isOnlyLossy) {
		queued = " has no healthy backup route, and still uses the slow link."
	}
	if others := healthyBridgeheads(k); len(others) > 0 {
		return mailIsUsing + "the connector " + k.GetName() + " through " + firstFew(others) + "."
	}
	if holds {
		return "Mail is queued and does not fail over, because the connector has onLinkDown: hold."
	}
	healthy := slices.DeleteFunc(slices.Clone(m.GetConnectors()), func(c *topologyv1.Connector) bool { return len(healthyBridgeheads(c)) == 0 })
	if k.GetTargetGroup() != "" {
		if names := firstHops(healthy, k.GetSourceGroup(), k.GetTargetGroup()); len(names) > 0 {
			return mailIsUsing + "the connector " + strings.Join(names, " or ") + " to reach " + k.GetTargetGroup() + "."
		}
		return "Mail for the routing group " + k.GetTargetGroup() + queued
	}
	exits := exitsOf(healthy, k.GetSourceGroup())
	if len(exits) == 0 {
		return "Mail for the connector " + k.GetName() + queued
	}
	var names []string
	noun := "the backup connector "
	for _, c := range exits {
		if serves, cheaper := replaces(c, k); serves {
			names = union(names, []string{c.GetName()})
			if cheaper { // The failing connector is itself the backup.
				noun = "the connector "
			}
		}
	}
	if len(names) == 0 {
		return "Mail is queued unless another connector serves its sender and recipient."
	}
	return mailIsUsing + noun + strings.Join(names, " or ") + "."
}

func isOnlyLossy(b *topologyv1.Bridgehead) bool {
	return b.GetUp() && b.GetDegraded() == linkstatev1.Degradation_DEGRADATION_LOSSY
}

// whileDown is [whereMailGoes] for the connector with that name. It is empty if the map lacks the connector.
func (c ClusterFacts) whileDown(name string) string {
	i := slices.IndexFunc(c.Map.GetConnectors(), func(k *topologyv1.Connector) bool { return k.GetName() == name })
	if i < 0 {
		return ""
	}
	holds := slices.ContainsFunc(c.Objects, func(o *directoryv1.Object) bool {
		mode := cmp.Or(o.GetSmtpConnector().GetOnLinkDown(), o.GetRoutingGroupConnector().GetOnLinkDown(), o.GetForeignConnector().GetOnLinkDown())
		return o.GetMetadata().GetName() == name && mode == directoryv1.OnLinkDown_ON_LINK_DOWN_HOLD
	})
	return whereMailGoes(c.Map, c.Map.GetConnectors()[i], holds)
}

// healthyBridgeheads names the servers that can send a connector's mail without delay.
func healthyBridgeheads(k *topologyv1.Connector) (names []string) {
	if !k.GetUp() || k.GetDisabled() || k.GetBeyondPartition() || k.GetDrain() == "hard" {
		return nil
	}
	for _, b := range k.GetBridgeheads() {
		if b.GetAvoided() && linkstate.Degradation(b.GetDegraded()).OfAllBridgeheads() {
			return nil
		}
		if b.GetUp() && !verify.IsDegraded(b.GetDegraded()) {
			names = append(names, b.GetServer())
		}
	}
	return names
}

// reachedGroups returns the routing groups to which the connectors lead from one, without passing through avoid.
func reachedGroups(connectors []*topologyv1.Connector, from, avoid string) map[string]bool {
	reached := map[string]bool{from: true}
	for before := 0; before < len(reached); {
		before = len(reached)
		for _, c := range connectors {
			if to := c.GetTargetGroup(); reached[c.GetSourceGroup()] && to != "" && to != avoid {
				reached[to] = true
			}
		}
	}
	return reached
}

// firstHops names the connectors with which a route between two routing groups can begin.
func firstHops(connectors []*topologyv1.Connector, from, to string) (names []string) {
	for _, c := range connectors {
		if c.GetSourceGroup() == from && reachedGroups(connectors, c.GetTargetGroup(), from)[to] {
			names = union(names, []string{c.GetName()})
		}
	}
	return names
}

// exitsOf returns the connectors with address spaces that a routing group reaches and may use.
func exitsOf(connectors []*topologyv1.Connector, group string) (exits []*topologyv1.Connector) {
	reached := reachedGroups(connectors, group, "")
	for _, c := range connectors {
		inScope := !c.GetGroupScope() || c.GetSourceGroup() == group
		if len(c.GetAddressSpaces()) > 0 && reached[c.GetSourceGroup()] && inScope {
			exits = append(exits, c)
		}
	}
	return exits
}

// replaces reports whether c has the senders and all address spaces of k, and whether it has one of them at a lower cost.
func replaces(c, k *topologyv1.Connector) (serves, cheaper bool) {
	offered := spaceCosts(c)
	for space, cost := range spaceCosts(k) {
		other, has := offered[space]
		if !has {
			return false, false
		}
		cheaper = cheaper || other < cost
	}
	return slices.Equal(c.GetSenders(), k.GetSenders()), cheaper
}

// spaceCosts reads address spaces such as "SMTP:*.net;10".
func spaceCosts(k *topologyv1.Connector) map[string]int {
	costs := make(map[string]int)
	for _, s := range k.GetAddressSpaces() {
		space, cost, _ := strings.Cut(s, ";")
		costs[space], _ = strconv.Atoi(cost)
	}
	return costs
}
