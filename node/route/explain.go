package route

import (
	"cmp"
	"slices"

	"github.com/postroad/postroad/node/mail"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	"github.com/postroad/postroad/routing"
	"github.com/postroad/postroad/store/directory"
)

// Explain decides like [Route.Hop], by the same code, and returns the decision with its reasons for an administrator. The
// result lists the connectors (routes) and the bridgeheads (their servers) that were considered, all by their names.
func (r *Route) Explain(dest mail.Destination, class mail.Class, visited []mail.GUID) *topologyv1.Route {
	explanation, _ := r.current.Load().explain(r.holds.Load(), dest, class, visited)
	return explanation
}

// ExplainRedirect is [Route.Explain] for mail that a rule redirects. The rule names a host, or, if host is empty, the
// connector in dest. Routing has no choice then, so the result lists no candidates.
func (r *Route) ExplainRedirect(host string, dest mail.Destination, class mail.Class, visited []mail.GUID) *topologyv1.Route {
	s := r.current.Load()
	if host != "" {
		hop := r.Via(host, class)
		explanation := s.describeHop(dest, hop)
		if hop.Rules != "" {
			explanation.Reasons = []string{hop.Reason}
		}
		return explanation
	}
	explanation, hop := s.explain(r.holds.Load(), dest, class, visited)
	explanation.Candidates = nil
	explanation.Reasons = []string{hop.Reason}
	return explanation
}

// Tied names the connectors among which the hash of their GUIDs chooses for some mail, the chosen one first. It is empty without a tie.
func (r *Route) Tied(dest mail.Destination, class mail.Class, visited []mail.GUID) (names []string) {
	if dest.Place != mail.PlaceForeign || dest.Unresolved() {
		return nil
	}
	s := r.current.Load()
	decision := s.decideWithReasons(dest, class, visited)
	for _, c := range decision.Candidates {
		if c.Tied {
			names = append(names, s.connectorName(c.Connector))
		}
	}
	if names == nil {
		return nil
	}
	return slices.Insert(names, 0, s.connectorName(decision.Connector))
}

// explain does the work of [Route.Explain], and also returns the hop that it explains.
func (s *snapshot) explain(holds *Holds, dest mail.Destination, class mail.Class, visited []mail.GUID) (*topologyv1.Route, mail.Hop) {
	permit := s.permitFor(dest, class, visited)
	if dest.Unresolved() {
		hop := permit.enforce(s, s.toUnresolvedHost(dest.Connector))
		explanation := s.describeHop(dest, hop)
		explanation.Reasons = []string{hop.Reason}
		return explanation, hop
	}
	dest, visited = s.withoutOutdatedChoice(dest, class, visited)
	decision := s.decideWithReasons(dest, class, visited)
	hop := permit.enforce(s, s.handOverIfRefused(holds, s.hopFor(dest, decision.Decision), visited))

	explanation := s.describeHop(dest, hop)
	if hop.Kind == mail.HopLMTP && dest.Place != mail.PlaceForeign { // The LMTP server is the mailbox store, and no gateway.
		explanation.Result = "local"
	}
	// Mail for an outside address has a connector by which it leaves. Other mail shows the connector that this hop crosses.
	explanation.Connector = cmp.Or(s.connectorName(decision.Connector), s.connectorName(decision.Via))
	explanation.Cost = int32(decision.Cost)
	explanation.Path = s.groupNames(decision.Path)
	explanation.Reasons = slices.Compact(append(decision.Reasons, hop.Reason))
	explanation.Candidates = s.describeCandidates(decision.Candidates)
	explanation.Bridgeheads = s.describeRanking(decision.Bridgeheads, hop)
	return explanation, hop
}

// decideWithReasons asks the routing table for its decision together with the alternatives that it considered.
func (s *snapshot) decideWithReasons(dest mail.Destination, class mail.Class, visited []mail.GUID) routing.Explanation {
	m := s.message(dest, class, visited)
	switch dest.Place {
	case mail.PlaceLocal:
		return s.table.ExplainServer(s.topology.Self, &m)
	case mail.PlaceServer:
		return s.table.ExplainServer(s.destinationServer(dest, &m), &m)
	}
	return s.table.ExplainAddress(dest.Type, dest.Domain, &m)
}

// describeCandidates converts the connectors that the routing table considered into the form of the API.
func (s *snapshot) describeCandidates(candidates []routing.Candidate) (described []*topologyv1.Candidate) {
	for _, candidate := range candidates {
		described = append(described, &topologyv1.Candidate{
			Connector:    s.connectorName(candidate.Connector),
			AddressSpace: candidate.AddressSpace,
			Cost:         int32(candidate.Cost),
			Path:         s.groupNames(candidate.Path),
			Chosen:       candidate.Chosen,
			Reason:       candidate.Reason,
		})
	}
	return described
}

// describeRanking converts the routing table's ranking of bridgeheads into the form of the API. If the hop hands the mail
// to another bridgehead because a smart host refuses it from this server, the table's choice no longer holds, and the
// ranking is corrected to match the hop.
func (s *snapshot) describeRanking(ranking []routing.Ranked, hop mail.Hop) (described []*topologyv1.RankedBridgehead) {
	handedOver := !hop.RefusedFrom.IsZero()
	for _, bridgehead := range ranking {
		if handedOver && bridgehead.Up {
			bridgehead.Chosen = mail.GUID(bridgehead.Server) == hop.Server
			bridgehead.Reason = ""
			if mail.GUID(bridgehead.Server) == hop.RefusedFrom {
				bridgehead.Reason = "the smart host has refused its mail"
			}
		}
		described = append(described, &topologyv1.RankedBridgehead{
			Server: s.serverName(bridgehead.Server),
			Up:     bridgehead.Up,
			Weight: bridgehead.Weight,
			Chosen: bridgehead.Chosen,
			Reason: bridgehead.Reason,
		})
	}
	return described
}

// describeHop returns the part of an explanation that follows from the destination and the hop alone.
func (s *snapshot) describeHop(dest mail.Destination, hop mail.Hop) *topologyv1.Route {
	return &topologyv1.Route{
		Destination:   s.describeDestination(dest),
		Result:        describeHopKind(hop.Kind),
		NextHop:       hop.Name,
		VirtualServer: hop.VirtualServerName,
		Status:        hop.Status.String(),
	}
}

// describeHopKind returns the API's word for a kind of hop.
func describeHopKind(kind mail.HopKind) string {
	switch kind {
	case mail.HopLocal:
		return "local"
	case mail.HopNode:
		return "node"
	case mail.HopSmartHost:
		return "smart host"
	case mail.HopMX:
		return "mx"
	case mail.HopLMTP:
		return "lmtp"
	case mail.HopDrop:
		return "drop"
	case mail.HopFail:
		return "failed"
	}
	return "unreachable"
}

// describeDestination returns a destination as text. A particular server is shown by its name instead of its GUID.
func (s *snapshot) describeDestination(dest mail.Destination) string {
	if dest.Place == mail.PlaceServer && !dest.Inside() {
		return "server " + s.serverName(routing.GUID(dest.Server))
	}
	return dest.String()
}

// serverName returns the name of a server, or its GUID as text if the configuration does not have the server.
func (s *snapshot) serverName(guid routing.GUID) string {
	if server, ok := s.config.ServerByGUID(directory.GUID(guid)); ok {
		return server.Name
	}
	return mail.GUID(guid).String()
}

// connectorName is like serverName for a connector. It returns "" for the zero GUID, which stands for no connector.
func (s *snapshot) connectorName(guid routing.GUID) string {
	if guid.IsZero() {
		return ""
	}
	if name, ok := s.config.ConnectorName(directory.GUID(guid)); ok {
		return name
	}
	return mail.GUID(guid).String()
}

// groupName is like serverName for a routing group.
func (s *snapshot) groupName(guid routing.GUID) string {
	if group, ok := s.config.GroupByGUID(directory.GUID(guid)); ok {
		return group.Name
	}
	return mail.GUID(guid).String()
}

// groupNames returns the names of the routing groups along a path.
func (s *snapshot) groupNames(path []routing.GUID) []string {
	var names []string
	for _, group := range path {
		names = append(names, s.groupName(group))
	}
	return names
}
