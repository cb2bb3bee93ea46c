package route

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/mail"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	"github.com/postroad/postroad/routing"
	"github.com/postroad/postroad/store/directory"
)

// Map returns the topology by which this node currently routes, for `postroadctl topology show`. It has the routing groups
// (sets of servers that reach each other directly) and the connectors (one-way routes out of a group), all by their names.
// stateOf supplies the state of each server, because link state knows more about it than routing keeps.
func (r *Route) Map(stateOf func(server mail.GUID) string) *topologyv1.ShowResponse {
	s := r.current.Load()
	serversByGroup := make(map[routing.GUID][]*topologyv1.Server)
	for i := range s.topology.Servers {
		server := &s.topology.Servers[i]
		configured, _ := s.config.ServerByGUID(directory.GUID(server.GUID))
		serversByGroup[server.Group] = append(serversByGroup[server.Group], &topologyv1.Server{
			Name:        server.Name,
			State:       stateOf(mail.GUID(server.GUID)),
			Drain:       describeDrain(server.Drain),
			Refusal:     server.Refusal,
			SlowDisk:    server.SlowDisk,
			SmtpAddress: directory.SMTPAddress(configured.Spec),

			DrainedWithGroup: configured.Spec.GetDrain() == 0 && s.config.DrainOf(configured) != 0,
		})
	}
	response := &topologyv1.ShowResponse{TableVersion: s.table.Version()}
	for _, group := range s.topology.Groups {
		shown := &topologyv1.Group{Name: group.Name, Servers: serversByGroup[group.GUID]}
		if configured, _ := s.config.Group(group.Name); configured.Spec.GetDrain() != 0 {
			shown.Drain = directory.DrainWord(configured.Spec.GetDrain())
		}
		response.Groups = append(response.Groups, shown)
	}
	for i := range s.topology.Connectors {
		response.Connectors = append(response.Connectors, s.connectorEdges(&s.topology.Connectors[i])...)
	}
	return response
}

// describeDrain returns the API's word for how far mail is kept away from a server or a connector, or "" if it is not.
func describeDrain(drain routing.Drain) string {
	switch drain {
	case routing.DrainSoft:
		return "soft"
	case routing.DrainHard:
		return "hard"
	}
	return ""
}

// connectorEdges returns one entry for each routing group to which a connector leads. The entries differ only in their
// target and cost. A connector that leads to no routing group has one entry without a target.
func (s *snapshot) connectorEdges(connector *routing.Connector) []*topologyv1.Connector {
	described := s.describeConnector(connector)
	if len(connector.Targets) == 0 {
		return []*topologyv1.Connector{described}
	}
	edges := make([]*topologyv1.Connector, len(connector.Targets))
	for i, target := range connector.Targets {
		edge := described
		if i > 0 {
			edge = proto.CloneOf(described)
		}
		edge.TargetGroup = s.groupName(target.Group)
		edge.Cost = int32(target.Cost)
		edges[i] = edge
	}
	return edges
}

// describeConnector converts a connector into the form of the API, without a target group and a cost.
func (s *snapshot) describeConnector(connector *routing.Connector) *topologyv1.Connector {
	described := &topologyv1.Connector{
		Name:        connector.Name,
		Kind:        connector.Kind.String(),
		SourceGroup: s.groupName(connector.Group),
		Disabled:    connector.Disabled,
		Drain:       describeDrain(connector.Drain),
		Spread:      "per-server",
		Weight:      int32(max(connector.Weight, 1)),
		GroupScope:  connector.Scope == routing.ScopeGroup,
	}
	if connector.Spread == routing.PerMessage {
		described.Spread = "per-message"
	}
	described.Up, described.Reason, _ = s.table.ConnectorState(connector.GUID)
	// The table counts a flapping link as usable, because it is the last resort. Administrators see it as down.
	anyBridgeheadUp := slices.ContainsFunc(connector.Bridgeheads, func(b routing.Bridgehead) bool { return b.Up })
	if described.Up && !anyBridgeheadUp {
		described.Up = false
		described.Reason = "flapping: used only if nothing else is left"
	}
	for _, bridgehead := range connector.Bridgeheads {
		described.Bridgeheads = append(described.Bridgeheads, s.describeBridgehead(connector.GUID, bridgehead))
	}
	for _, server := range connector.Remote {
		described.RemoteBridgeheads = append(described.RemoteBridgeheads, s.serverName(server))
	}
	for _, space := range connector.AddressSpaces {
		described.AddressSpaces = append(described.AddressSpaces, strings.ToUpper(space.Type)+":"+space.Pattern+";"+strconv.Itoa(space.Cost))
	}
	if smtp, ok := s.config.SMTPConnectorByGUID(directory.GUID(connector.GUID)); ok {
		described.SmartHosts = slices.Clone(smtp.Spec.GetSmartHosts())
		described.Senders = slices.Clone(smtp.Spec.GetSenders())
	}
	if len(described.SmartHosts) == 0 && len(described.AddressSpaces) > 0 {
		described.NextHops = s.nextHops(connector)
	}
	return described
}

// nextHops names the places to which a connector without smart hosts sends. Each bridgehead follows its own virtual server.
func (s *snapshot) nextHops(connector *routing.Connector) (hops []string) {
	if foreign, ok := s.config.ForeignConnectorByGUID(directory.GUID(connector.GUID)); ok {
		if lmtp := foreign.Spec.GetLmtp(); lmtp != nil {
			return []string{"LMTP " + lmtp.GetAddress()}
		}
		return []string{"folder " + foreign.Spec.GetDropDirectory()}
	}
	for _, bridgehead := range connector.Bridgeheads {
		sender, _ := s.config.SendsOver(directory.GUID(connector.GUID), s.serverName(bridgehead.Server))
		hosts := directory.SmartHosts(sender.Spec.GetSmartHost())
		if len(hosts) == 0 || sender.Spec.GetOutbound().GetDirectFirst() {
			hosts = slices.Insert(hosts, 0, "MX hosts")
		}
		for _, host := range hosts {
			if !slices.Contains(hops, host) {
				hops = append(hops, host)
			}
		}
	}
	return hops
}

// describeBridgehead converts a bridgehead, which is a server that sends over a connector, into the form of the API. The
// last report of a server that is down is out of date, so its link is shown as down for the same reason as the server.
func (s *snapshot) describeBridgehead(connector routing.GUID, bridgehead routing.Bridgehead) *topologyv1.Bridgehead {
	if reason, down := s.downReasons[bridgehead.Server]; down {
		bridgehead = routing.Bridgehead{Server: bridgehead.Server, Reason: cmp.Or(reason, "server is down")}
	}
	return &topologyv1.Bridgehead{
		Server:        s.serverName(bridgehead.Server),
		VirtualServer: s.namedVirtualServer(connector, bridgehead.Server),
		Up:            bridgehead.Up,
		Reason:        bridgehead.Reason,
		SinceUnixMs:   bridgehead.SinceMS,
	}
}

// namedVirtualServer returns the name of the virtual server by whose settings a connector has a server send. It returns ""
// if the connector names none, so that the server's default settings apply.
func (s *snapshot) namedVirtualServer(connector, server routing.GUID) string {
	if virtualServer, named := s.config.SendsOver(directory.GUID(connector), s.serverName(server)); named {
		return virtualServer.Name
	}
	return ""
}
