package route

import (
	"slices"

	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/routing"
	"github.com/postroad/postroad/store/directory"
)

// destinationServer returns the server to which mail for a server destination must go. That is normally the server that
// the destination names.
//
// A server in the perimeter network may have only hashes of the recipients' addresses, and then cannot tell where a
// mailbox is. It gives such mail the destination "inside" ([mail.Destination.Inside]), which means any other server that
// has the recipients' details. destinationServer then chooses the server in the best condition, and among equals the
// server with the cheapest path. It returns zero if there is no such server.
func (s *snapshot) destinationServer(dest mail.Destination, m *routing.Message) routing.GUID {
	if !dest.Inside() {
		return routing.GUID(dest.Server)
	}
	var best routing.GUID
	var bestRank []int
	for _, server := range s.config.Servers() {
		guid := routing.GUID(server.GUID)
		if server.Spec.GetHashedRecipients() || guid == s.topology.Self {
			continue
		}
		decision := s.table.ToServer(guid, m)
		rank := []int{s.conditionOf(server, decision.Kind), decision.Cost}
		if bestRank == nil || slices.Compare(rank, bestRank) < 0 {
			best = guid
			bestRank = rank
		}
	}
	return best
}

// These are the conditions of a server as a target for mail, from best to worst.
const (
	conditionGood        = iota
	conditionAvoided     // The server is drained, as for maintenance, has a slow disk, or has not been heard of yet.
	conditionUnavailable // The server is down, refuses mail or takes no connections.
	conditionUnreachable // No path leads to the server now.
	conditionNoRoute     // The configuration allows no path for this mail.
)

// conditionOf rates a server. routeKind is the kind of the routing table's decision for mail to that server.
func (s *snapshot) conditionOf(server directory.Server, routeKind routing.Kind) int {
	guid := routing.GUID(server.GUID)
	switch {
	case routeKind == routing.NoRoute:
		return conditionNoRoute
	case routeKind == routing.Unreachable:
		return conditionUnreachable
	case s.isUnavailable(guid):
		return conditionUnavailable
	case s.config.DrainOf(server) != directoryv1.DrainMode_DRAIN_MODE_UNSPECIFIED || s.unheard[guid] || s.hasSlowDisk(guid):
		return conditionAvoided
	}
	return conditionGood
}

// hasSlowDisk reports whether a server has announced that its disk is slow.
func (s *snapshot) hasSlowDisk(guid routing.GUID) bool {
	server := s.table.Server(guid)
	return server != nil && server.SlowDisk
}
