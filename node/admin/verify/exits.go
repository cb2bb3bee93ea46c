package verify

import (
	"math"
	"slices"
	"strconv"
	"strings"

	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// DefaultExits returns the cheapest usable connectors for mail from any sender to any domain, as seen from the node whose map it is.
func DefaultExits(m *topologyv1.ShowResponse) (names []string) {
	home, paths := pathCosts(m)
	least := math.MaxInt
	for _, k := range m.GetConnectors() {
		path, reached := paths[k.GetSourceGroup()]
		cost, serves := defaultCost(k)
		outOfScope := k.GetGroupScope() && k.GetSourceGroup() != home
		if !reached || !serves || outOfScope || !inService(k) {
			continue
		}
		if path+cost < least {
			least, names = path+cost, nil
		}
		if path+cost == least && !slices.Contains(names, k.GetName()) {
			names = append(names, k.GetName())
		}
	}
	return names
}

func inService(k *topologyv1.Connector) bool {
	return k.GetUp() && !k.GetDisabled() && k.GetDrain() == "" && !k.GetBeyondPartition()
}

func defaultCost(k *topologyv1.Connector) (cost int, serves bool) {
	for _, space := range k.GetAddressSpaces() {
		if number, ok := strings.CutPrefix(space, "SMTP:*;"); ok {
			cost, _ = strconv.Atoi(number)
			return cost, len(k.GetSenders()) == 0
		}
	}
	return 0, false
}

// pathCosts returns the routing group of the map's node, and the cost of each group that it reaches now.
func pathCosts(m *topologyv1.ShowResponse) (home string, costs map[string]int) {
	for _, g := range m.GetGroups() {
		if slices.ContainsFunc(g.GetServers(), func(s *topologyv1.Server) bool { return s.GetName() == m.GetNode() }) {
			home = g.GetName()
		}
	}
	costs = map[string]int{home: 0}
	for changed := true; changed; {
		changed = false
		for _, k := range m.GetConnectors() {
			cost, reached := costs[k.GetSourceGroup()]
			if !reached || !inService(k) || k.GetDegraded() || k.GetTargetGroup() == "" {
				continue
			}
			cost += max(int(k.GetCost()), 0)
			if old, known := costs[k.GetTargetGroup()]; !known || cost < old {
				costs[k.GetTargetGroup()], changed = cost, true
			}
		}
	}
	return home, costs
}
