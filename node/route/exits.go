package route

import (
	"slices"
	"strings"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/routing"
	"github.com/postroad/postroad/store/directory"
)

// Exit is a way by which this server itself hands mail to a host outside the cluster or to a mailbox store.
type Exit struct {
	// Object is the connector, virtual server, server or rule that configures the exit.
	Object directory.Key
	// Hop is the hop that mail would take. Its Domain is empty, because it stands for no particular destination.
	Hop mail.Hop
	// AnyDomain says that the exit takes mail for all domains that have no better route.
	AnyDomain bool
}

// Exits lists the exits of this server in this order: the mailbox store, the virtual server if outside mail leaves without
// a connector, the sockets of redirect rules, and the SMTP and foreign connectors over which this server sends. It leaves
// out connectors that are disabled or hard-drained, because they take no new mail.
func (r *Route) Exits() []Exit {
	s := r.current.Load()
	exits := []Exit{{Object: directory.Key{Kind: directory.KindServer, Name: s.self.Name}, Hop: s.toMailboxStore()}}
	anyAddress := mail.Destination{Place: mail.PlaceForeign, Type: directory.TypeSMTP}

	if s.table.ToAddress(directory.TypeSMTP, "anywhere.invalid", nil).Kind == routing.Direct {
		if hop := s.withoutConnector(anyAddress, ""); hop.VirtualServerName != "" {
			key := directory.Key{Kind: directory.KindVirtualServer, Name: hop.VirtualServerName}
			exits = append(exits, Exit{Object: key, Hop: hop, AnyDomain: true})
		}
	}

	for _, rule := range s.config.MailRules() {
		servers := rule.Spec.GetServers()
		appliesHere := len(servers) == 0 || slices.Contains(servers, s.self.Name)
		if to := rule.Spec.GetTo(); directory.IsSocket(to) && appliesHere {
			key := directory.Key{Kind: directory.KindMailRule, Name: rule.Name}
			exits = append(exits, Exit{Object: key, Hop: r.Via(to, mail.Class{})})
		}
	}

	for i := range s.topology.Connectors {
		connector := &s.topology.Connectors[i]
		if !s.isExit(connector) {
			continue
		}
		key := directory.Key{Kind: directory.KindSMTPConnector, Name: connector.Name}
		if _, ok := s.config.ForeignConnectorByGUID(directory.GUID(connector.GUID)); ok {
			key.Kind = directory.KindForeignConnector
		}
		exits = append(exits, Exit{
			Object:    key,
			Hop:       s.viaConnector(anyAddress, routing.Decision{Via: connector.GUID}),
			AnyDomain: slices.ContainsFunc(connector.AddressSpaces, matchesAllDomains),
		})
	}
	return exits
}

// isExit reports whether a connector is an SMTP or foreign connector that takes new mail, and has this server among its
// bridgeheads, which are the servers that send over it.
func (s *snapshot) isExit(connector *routing.Connector) bool {
	if _, ok := s.config.RoutingGroupConnectorByGUID(directory.GUID(connector.GUID)); ok {
		return false
	}
	isBridgehead := slices.ContainsFunc(connector.Bridgeheads, func(b routing.Bridgehead) bool { return b.Server == s.topology.Self })
	return isBridgehead && takesNewMail(connector)
}

// takesNewMail reports whether a connector is neither disabled nor hard-drained.
func takesNewMail(connector *routing.Connector) bool {
	return !connector.Disabled && connector.Drain != routing.DrainHard
}

// matchesAllDomains reports whether an address space, which is a connector's pattern for addresses, is "SMTP:*".
func matchesAllDomains(space routing.AddressSpace) bool {
	return space.Pattern == "*" && strings.EqualFold(space.Type, directory.TypeSMTP)
}

// Bridgeheads returns the names of the servers that send over the SMTP or foreign connector with the given name.
func (r *Route) Bridgeheads(connectorName string) (names []string) {
	s := r.current.Load()
	for i := range s.topology.Connectors {
		connector := &s.topology.Connectors[i]
		if connector.Name != connectorName || connector.Kind == routing.RoutingGroupConnector {
			continue
		}
		for _, bridgehead := range connector.Bridgeheads {
			if server, ok := s.config.ServerByGUID(directory.GUID(bridgehead.Server)); ok {
				names = append(names, server.Name)
			}
		}
	}
	return names
}
