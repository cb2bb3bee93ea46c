package verify

import (
	"fmt"
	"slices"

	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	"github.com/postroad/postroad/routing"
)

// LostRoutes lists the routes that a change takes away: from the map as it is now, or from the map
// as it is configured. A routing group that will have no server sends and receives nothing, so its
// routes do not count.
func LostRoutes(m *topologyv1.WhatIfResponse, hasServers func(group string) bool) []string {
	now := lostRoutes(m, hasServers)
	hidden := slices.DeleteFunc(lostRoutes(m.GetAsConfigured(), hasServers), func(route string) bool { return slices.Contains(now, route) })
	return append(now, hidden...)
}

func lostRoutes(m *topologyv1.WhatIfResponse, hasServers func(group string) bool) (lost []string) {
	for _, w := range m.GetWays() {
		if w.GetBefore().GetCost() >= 0 && w.GetAfter().GetCost() < 0 && hasServers(w.GetFrom()) && hasServers(w.GetTo()) {
			lost = append(lost, fmt.Sprintf("from %s to %s", w.GetFrom(), w.GetTo()))
		}
	}
	leaves := func(e *topologyv1.Exit) bool {
		return slices.Contains([]string{"outbound", "node", "direct"}, e.GetResult())
	}
	for _, s := range m.GetSpaces() {
		if leaves(s.GetBefore()) && !leaves(s.GetAfter()) && hasServers(s.GetFrom()) {
			lost = append(lost, fmt.Sprintf("from %s to %s", s.GetFrom(), SpaceOf(s)))
		}
	}
	return lost
}

// SpaceOf names the mail whose route would change: an address space, and perhaps one sender.
func SpaceOf(s *topologyv1.SpaceChange) string {
	if s.GetSender() == "" {
		return s.GetAddressSpace()
	}
	return s.GetAddressSpace() + " for " + s.GetSender()
}

// OffTheMap reports whether a route is that of a routing group that does not exist yet.
func OffTheMap(e *topologyv1.Exit) bool { return e.GetReason() == routing.ReasonOffTheMap }
