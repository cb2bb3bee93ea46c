package verify

import (
	"slices"

	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// EmptyEnd returns a routing group at an end of a connector that has no servers, or "". Such a connector is not down, it waits for a host.
func EmptyEnd(m *topologyv1.ShowResponse, k *topologyv1.Connector) string {
	for _, g := range m.GetGroups() {
		if isEnd(g, k) && len(g.GetServers()) == 0 {
			return g.GetName()
		}
	}
	return ""
}

func isEnd(g *topologyv1.Group, k *topologyv1.Connector) bool {
	return g.GetName() == k.GetSourceGroup() || g.GetName() == k.GetTargetGroup() && len(k.GetAddressSpaces()) == 0
}

// Apart lists the servers whose routing groups no chain of connectors joins to that of the map's node. Link state travels
// along connectors, so its silence says nothing about these servers.
func Apart(m *topologyv1.ShowResponse) (servers []string) {
	groups := m.GetGroups()
	places := make(map[string]int, len(groups))
	for i, g := range groups {
		if len(g.GetServers()) > 0 {
			places[g.GetName()] = i
		}
	}
	own := slices.IndexFunc(groups, func(g *topologyv1.Group) bool { return slices.Contains(ServerNames(g), m.GetNode()) })
	parts := newParts(len(groups))
	for _, k := range m.GetConnectors() {
		from, hasSource := places[k.GetSourceGroup()]
		if to, hasTarget := places[k.GetTargetGroup()]; hasSource && hasTarget {
			parts.join(from, to)
		}
	}
	for i, g := range groups {
		if own >= 0 && parts[i] != parts[own] {
			servers = append(servers, ServerNames(g)...)
		}
	}
	return servers
}

// parts has, for the place of each routing group, the place of the first group that connectors join it with.
type parts []int

func newParts(groups int) parts {
	p := make(parts, groups)
	for i := range p {
		p[i] = i
	}
	return p
}

func (p parts) join(a, b int) {
	first, other := min(p[a], p[b]), max(p[a], p[b])
	for i := range p {
		if p[i] == other {
			p[i] = first
		}
	}
}
