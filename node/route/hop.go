package route

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/routing"
	"github.com/postroad/postroad/store/directory"
)

// This file turns a decision of the routing table, which names servers and connectors, into a hop, which has the hosts and
// options that delivery needs.
//
// A routing group is a set of servers that reach each other directly. A connector is a one-way route to another routing
// group or out of the organisation, and its bridgeheads are the servers that send over it. A virtual server is an SMTP
// listener, and also holds the settings with which its server sends, including an optional smart host.
//
// A decision names two connectors. Via is the connector that this hop crosses, and becomes Hop.Connector. Connector is the
// connector by which the mail is to leave the organisation. It becomes Hop.Travel, and is passed on to the next node.

var (
	// statusNoPath is the status of mail that waits for a route: "unable to route" (RFC 3463 section 3.5).
	statusNoPath = mail.Status{Class: 4, Subject: 4, Detail: 4}
	// statusForbidden is the status of mail whose sender the connectors do not admit: "delivery not authorized".
	statusForbidden = mail.Status{Class: 5, Subject: 7, Detail: 1}
)

// hopFor translates a decision for a destination into a hop. The hop's Exit names the connector by which the mail is to
// leave the organisation, even if the mail cannot move now. If the decision has no Connector, then its Exit names
// the connector that the mail would take if nothing were in the way.
func (s *snapshot) hopFor(dest mail.Destination, decision routing.Decision) mail.Hop {
	var hop mail.Hop
	switch decision.Kind {
	case routing.Local:
		hop = s.toMailboxStore()
	case routing.ToNode:
		hop = s.toNode(decision)
	case routing.Outbound:
		hop = s.viaConnector(dest, decision)
	case routing.Direct:
		hop = s.withoutConnector(dest, decision.Reason)
	case routing.NoRoute:
		hop = s.noRoute(dest, decision)
	default:
		hop = s.unreachable(decision.Reason)
		hop.ConnectorName = s.connectorName(decision.Waits) // The mail waits for this connector, if one can be named.
		if decision.Unjoined {
			// No connectors lead there at all. The mail waits, because an administrator may still add them, and it is
			// returned with this status when it expires.
			hop.Status = mail.StatusNoRoute
		}
	}
	hop.Exit = s.connectorName(cmp.Or(decision.Connector, decision.Exit))
	return hop
}

// noRoute returns the hop that fails new mail which no connector takes. The status says whether its size or its
// sender is the cause. If another server would have sent the mail by DNS, the mail waits instead.
func (s *snapshot) noRoute(dest mail.Destination, decision routing.Decision) mail.Hop {
	if s.relayOnly && dest.Type == directory.TypeSMTP && decision.Unserved {
		hop := s.unreachable("no connector serves the address, and virtual server " + s.defaultOutbound().virtualServerName +
			" has relay.only, so it sends no mail by DNS; add a connector")
		hop.Status = mail.StatusNoRoute
		return hop
	}
	status := mail.StatusNoRoute
	switch {
	case decision.Forbidden:
		status = statusForbidden
	case decision.TooLarge:
		status = mail.StatusTooLarge
	}
	return mail.Hop{Kind: mail.HopFail, Name: "no route", Status: status, Reason: decision.Reason, TableVersion: s.table.Version()}
}

// unreachable returns the hop that keeps mail in its queue until the routing table changes.
func (s *snapshot) unreachable(reason string) mail.Hop {
	return mail.Hop{Kind: mail.HopUnreachable, Name: "currently unreachable", Status: statusNoPath, Reason: reason, TableVersion: s.table.Version()}
}

// toMailboxStore returns the hop for mailboxes on this server. It leads to an LMTP server if one is configured.
func (s *snapshot) toMailboxStore() mail.Hop {
	hop := mail.Hop{Kind: mail.HopLocal, Name: "local delivery", TableVersion: s.table.Version()}
	if lmtp := s.self.Spec.GetLocalDelivery().GetLmtp(); lmtp != nil {
		hop.Kind = mail.HopLMTP
		hop.Name = "local delivery (LMTP " + lmtp.GetAddress() + ")"
		hop.Hosts = []string{lmtp.GetAddress()}
	}
	return hop
}

// toNode returns the hop to the node decision.Next, over a routing group connector or within this routing group.
func (s *snapshot) toNode(decision routing.Decision) mail.Hop {
	server, ok := s.config.ServerByGUID(directory.GUID(decision.Next))
	if !ok {
		return s.unreachable("the next server is not in the directory")
	}
	hop := mail.Hop{
		Kind:         mail.HopNode,
		Name:         server.Name,
		Server:       mail.GUID(decision.Next),
		Hosts:        []string{directory.SMTPAddress(server.Spec)},
		Connector:    mail.GUID(decision.Via),
		Travel:       mail.GUID(decision.Connector),
		Reason:       decision.Reason,
		TableVersion: s.table.Version(),
	}
	// Within a routing group the connector is zero, which selects the server's default settings.
	outbound := s.outboundFor(hop.Connector)
	outbound.setVirtualServer(&hop)
	hop.Options.MaxConnections = outbound.maxConnectionsPerLink
	if connector, ok := s.config.RoutingGroupConnectorByGUID(directory.GUID(decision.Via)); ok {
		hop.ConnectorName = connector.Name
		// A glitch retry repeats a failed connection before the link counts as failed.
		setGlitchRetries(&hop.Options, connector.Spec.GetDetection())
	}
	return hop
}

// viaConnector returns the hop over the SMTP or foreign connector decision.Via, of which this server is a bridgehead.
func (s *snapshot) viaConnector(dest mail.Destination, decision routing.Decision) mail.Hop {
	hop := mail.Hop{
		Connector:    mail.GUID(decision.Via),
		Travel:       mail.GUID(decision.Connector),
		Reason:       decision.Reason,
		TableVersion: s.table.Version(),
	}
	outbound := s.outboundFor(hop.Connector)
	outbound.setVirtualServer(&hop)
	if connector, ok := s.config.SMTPConnectorByGUID(directory.GUID(decision.Via)); ok {
		return s.viaSMTPConnector(hop, dest, connector, decision.NextGroup, outbound)
	}
	if connector, ok := s.config.ForeignConnectorByGUID(directory.GUID(decision.Via)); ok {
		return s.viaForeignConnector(hop, connector, outbound)
	}
	return s.unreachable("the connector is not in the directory")
}

// viaSMTPConnector completes a hop over an SMTP connector. Such a connector usually leads out of the organisation, but it
// can also connect routing groups. nextGroup is the routing group that the mail is to enter, or zero if the mail leaves.
func (s *snapshot) viaSMTPConnector(hop mail.Hop, dest mail.Destination, connector directory.SMTPConnector, nextGroup routing.GUID, outbound *outboundSettings) mail.Hop {
	hop.ConnectorName = connector.Name
	hop.Options = outbound.optionsFor(connector.Spec)
	hop.Options.Shares = smartHostShares(connector.Spec)

	smartHosts := connector.Spec.GetSmartHosts()
	entersGroup := !nextGroup.IsZero()
	smartHostMayBeNode := len(smartHosts) > 0 && len(connector.Spec.GetConnectedGroups()) > 0
	// Joins tells delivery that the host may be a node of this organisation. A host that proves this is treated as a node.
	hop.Options.Joins = entersGroup || smartHostMayBeNode
	if smartHostMayBeNode && !entersGroup {
		// The chosen connector ends with this hop. If the smart host is a node, it must choose another connector.
		hop.Travel = mail.GUID{}
	}

	switch {
	case len(smartHosts) > 0:
		return toSmartHosts(hop, smartHosts)
	case entersGroup:
		return s.toGroupByDNS(hop, dest, nextGroup)
	case outbound.namedByConnector && len(directory.SmartHosts(outbound.smartHost)) > 0:
		// The connector has no smart hosts, so the smart host of the virtual server that it names applies.
		return s.viaVirtualServer(hop, dest, outbound)
	case directory.HasLoginForAnyHost(connector.Spec):
		return s.unreachable("connector " + connector.Name + " has credentials but no smart host; give it smartHosts, or remove the credentials")
	}
	return s.toMX(hop, dest)
}

// viaForeignConnector completes a hop to the gateway of a foreign connector, which is a drop directory or an LMTP server.
func (s *snapshot) viaForeignConnector(hop mail.Hop, connector directory.ForeignConnector, outbound *outboundSettings) mail.Hop {
	hop.ConnectorName = connector.Name
	hop.Options.MaxConnections = outbound.maxConnectionsPerLink
	setGlitchRetries(&hop.Options, connector.Spec.GetDetection())
	switch gateway := connector.Spec.GetGateway().(type) {
	case *directoryv1.ForeignConnector_DropDirectory:
		hop.Kind = mail.HopDrop
		hop.Name = "drop directory " + gateway.DropDirectory
		hop.Options.Directory = gateway.DropDirectory
	case *directoryv1.ForeignConnector_Lmtp:
		hop.Kind = mail.HopLMTP
		hop.Name = "gateway " + gateway.Lmtp.GetAddress()
		hop.Hosts = []string{gateway.Lmtp.GetAddress()}
	default:
		return s.unreachable("connector " + connector.Name + " names no gateway; give it dropDirectory or lmtp")
	}
	return hop
}

// withoutConnector returns the hop for outside mail that uses no connector. It leaves by the settings of this server's
// default virtual server.
func (s *snapshot) withoutConnector(dest mail.Destination, reason string) mail.Hop {
	outbound := s.defaultOutbound()
	hop := mail.Hop{Reason: reason, TableVersion: s.table.Version(), Options: outbound.options}
	outbound.setVirtualServer(&hop)
	return s.viaVirtualServer(hop, dest, outbound)
}

// viaVirtualServer completes a hop to the virtual server's smart host, or to the destination's MX hosts if there is no
// smart host. With the setting directFirst, the MX hosts are tried first and the smart host is the fallback. The virtual
// server's credentials are meant for its smart host, so a hop without that host does not get them. With directFirst,
// delivery presents them only to the hosts in Options.Smart, and never to the MX hosts.
func (s *snapshot) viaVirtualServer(hop mail.Hop, dest mail.Destination, outbound *outboundSettings) mail.Hop {
	smartHosts := directory.SmartHosts(outbound.smartHost)
	if len(smartHosts) == 0 {
		return s.toMX(hop, dest)
	}
	setCredentials(&hop.Options, outbound.credentials, smartHosts)
	hop.Options.ImplicitTLS = outbound.implicitTLS
	if outbound.directFirst && dest.Type == directory.TypeSMTP {
		hop = s.toMX(hop, dest)
		hop.Options.Smart = smartHosts
		hop.Name += ", then smart host " + outbound.smartHost
		return hop
	}
	return toSmartHosts(hop, smartHosts)
}

// toSmartHosts completes a hop to one or more smart hosts.
func toSmartHosts(hop mail.Hop, smartHosts []string) mail.Hop {
	hop.Kind = mail.HopSmartHost
	hop.Name = "smart host " + describeHosts(smartHosts, hop.Options.Shares)
	hop.Hosts = smartHosts
	return hop
}

// toMX completes a hop to the MX hosts of the destination's domain. Mail for other types of address than SMTP, such as
// fax numbers, has to wait instead.
func (s *snapshot) toMX(hop mail.Hop, dest mail.Destination) mail.Hop {
	if dest.Type != directory.TypeSMTP {
		return s.unreachable("connector " + hop.ConnectorName + " has no smart host, and addresses of type " + dest.Type + " are not in DNS")
	}
	hop.Kind = mail.HopMX
	hop.Name = dest.Domain + string(phrase.ByMX)
	hop.Domain = dest.Domain
	return hop
}

// toGroupByDNS completes a hop into another routing group over an SMTP connector that has no smart hosts. It addresses the
// group's servers by their names in DNS: only the destination server if that is in the group, and otherwise all of them in
// turn. It ignores the virtual server's smart host, which is for mail that leaves the organisation.
//
// Delivery looks up the first name as a mail domain, and treats the other names as smart hosts. A server that proves to be a
// node gets no password, because nodes sign in by certificate. Any other host gets the connector's account, except for
// the first of several names. The reason is that delivery treats a hop with Options.Smart like a directFirst hop, and
// signs in only at the smart hosts.
func (s *snapshot) toGroupByDNS(hop mail.Hop, dest mail.Destination, group routing.GUID) mail.Hop {
	var names []string
	for _, member := range s.table.Members(group) {
		server, ok := s.config.ServerByGUID(directory.GUID(member))
		if !ok {
			continue
		}
		name := directory.DomainKey(server.Spec.GetFqdn())
		if dest.Place == mail.PlaceServer && mail.GUID(member) == dest.Server {
			names = []string{name}
			break
		}
		names = append(names, name)
	}
	if len(names) == 0 {
		return s.unreachable("group " + s.groupName(group) + " has no server")
	}
	hop.Kind = mail.HopMX
	hop.Name = names[0] + string(phrase.ByMX)
	hop.Domain = names[0]
	hop.ByHand = true // The name comes from the configuration, so the mail waits and is not returned if DNS lacks it.
	if len(names) > 1 {
		hop.Options.Smart = names[1:] // These hosts are tried when the first does not answer.
	}
	return hop
}

// describeHosts lists smart hosts for people. If several hosts share the mail, each is followed by its rounded percentage.
func describeHosts(hosts []string, shares []int) string {
	if len(shares) == 0 || len(hosts) < 2 {
		return strings.Join(hosts, ", ")
	}
	total := 0
	for _, share := range shares {
		total += share
	}
	descriptions := make([]string, len(hosts))
	for i, host := range hosts {
		descriptions[i] = fmt.Sprintf("%s (%d%%)", host, (100*shares[i]+total/2)/total)
	}
	return strings.Join(descriptions, ", ")
}

// smartHostShares returns the weight of each smart host of a connector that spreads its mail over them. The default weight
// is 1, and no weight is lower. The result is nil if the hosts are tried in the order in which they are written.
func smartHostShares(connector *directoryv1.SMTPConnector) []int {
	if connector.GetSmartHostOrder() != directoryv1.SmartHostOrder_SMART_HOST_ORDER_EVEN {
		return nil
	}
	shares := make([]int, len(connector.GetSmartHosts()))
	for i, host := range connector.GetSmartHosts() {
		shares[i] = 1
		for _, weight := range connector.GetSmartHostWeights() {
			if strings.EqualFold(weight.GetHost(), host) {
				shares[i] = directory.Weight(weight.GetWeight())
			}
		}
	}
	return shares
}

// Node returns the hop to a server without asking the routing table. The hop crosses the given connector, which is zero
// within a routing group. ok is false if there is no such server, or if it is down. Callers use the hop to probe a
// node's mail port or to send a notice straight to the server of a mailbox, or they use ok alone to see if a server is up.
func (r *Route) Node(server, connector mail.GUID) (hop mail.Hop, ok bool) {
	s := r.current.Load()
	hop = s.toNode(routing.Decision{Next: routing.GUID(server), Via: routing.GUID(connector)})
	return hop, hop.Kind == mail.HopNode && !s.isDown(routing.GUID(server))
}

// Probes returns the hops with which to test a connector. The connector works if one of them answers.
//
// For a routing group connector, the hops lead to its remote bridgeheads, which are the servers that receive its mail in
// the other group. preferred comes first if it is one of them. Any other connector has one hop to its smart hosts or its
// LMTP gateway. There is no hop if the connector has no fixed host, as with delivery by DNS or a drop directory.
//
// preferred is the server that link state asks to have probed, or zero. Link state names a server only if it knows of no
// other remote bridgehead, so preferred normally does not change the order.
func (r *Route) Probes(connector, preferred mail.GUID) []mail.Hop {
	s := r.current.Load()
	via := routing.GUID(connector)
	if _, ok := s.config.RoutingGroupConnectorByGUID(connector); !ok {
		anyAddress := mail.Destination{Place: mail.PlaceForeign, Type: directory.TypeSMTP}
		hop := s.viaConnector(anyAddress, routing.Decision{Via: via})
		if hop.Kind != mail.HopSmartHost && hop.Kind != mail.HopLMTP {
			return nil
		}
		return []mail.Hop{hop}
	}
	var hops []mail.Hop
	for _, server := range s.remoteBridgeheads(via, routing.GUID(preferred)) {
		if hop := s.toNode(routing.Decision{Via: via, Next: server}); hop.Kind == mail.HopNode {
			hops = append(hops, hop)
		}
	}
	return hops
}

// remoteBridgeheads returns the receiving servers of a routing group connector in the order in which to try them:
// preferred, then the available servers, and last the servers that are down, refuse mail or take no connections from here.
func (s *snapshot) remoteBridgeheads(connectorGUID, preferred routing.GUID) []routing.GUID {
	connector := s.table.Connector(connectorGUID)
	if connector == nil {
		return nil
	}
	rank := func(server routing.GUID) int {
		switch {
		case server == preferred:
			return 0
		case !s.isUnavailable(server):
			return 1
		}
		return 2
	}
	return slices.SortedStableFunc(slices.Values(connector.Remote), func(a, b routing.GUID) int { return rank(a) - rank(b) })
}
