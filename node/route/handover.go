package route

import (
	"cmp"
	"maps"
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/routing"
	"github.com/postroad/postroad/store/directory"
)

// An SMTP connector is a route to smart hosts, and its bridgeheads are the servers that send over it. A smart host may
// refuse one bridgehead and accept another, for example by IP address. Mail that it refuses for such a reason is held
// instead of being returned. In one round, the held message is handed over to each other bridgehead once, and stays at the
// last. The queue starts new rounds when the message is a day old, because the cause may have been removed at one bridgehead.
//
// The bridgeheads from which a message was refused are recorded in its visited list, which otherwise has the routing groups
// that it has passed through. That list is part of a queue's name and travels with the message. Routing ignores
// a GUID in it that names no routing group.

// Hold says which mail the smart hosts of a connector refuse from this server. Zero means that no mail is held.
type Hold uint8

// These are the kinds of hold, the mildest first.
const (
	HoldAccount Hold = iota + 1 // The cause, such as a quota, lies with the account that all bridgeheads share.
	HoldSome                    // The smart hosts refuse some mail, which they may accept from another bridgehead.
	HoldAll                     // The smart hosts refuse all mail, as after a failed login. Another bridgehead may succeed.
)

// Holds has the facts on which a handover depends, apart from the routing table.
type Holds struct {
	// Connectors has the hold of each connector by its name.
	Connectors map[string]Hold
	// Heard has the neighbours that have sent a keep-alive since this server started. No other server gets held mail.
	Heard map[mail.GUID]bool
}

// SetHolds replaces the holds, and notifies all subscribers if they differ. The caller must not change the maps afterwards.
// The pipeline calls SetHolds regularly with the holds of this server's queues.
func (r *Route) SetHolds(holds Holds) {
	old := r.holds.Swap(&holds)
	if !maps.Equal(old.Connectors, holds.Connectors) || !maps.Equal(old.Heard, holds.Heard) {
		r.notifySubscribers()
	}
}

// Refused returns the visited list for a message that a connector's smart host has just refused, which is the old list
// with this server added. With newRound, the earlier refusals are removed, so that the other bridgeheads try once more.
// The queue sets newRound for a message that is at least a day old, until the message has made too many hops.
// ok is false if the connector has no other bridgehead, or if this server is not one of its bridgeheads.
func (r *Route) Refused(connector mail.GUID, visited []mail.GUID, newRound bool) (newVisited []mail.GUID, ok bool) {
	s := r.current.Load()
	newVisited = slices.Clone(visited)
	if newRound {
		newVisited = slices.DeleteFunc(newVisited, s.isServer)
	}
	newVisited = append(newVisited, mail.GUID(s.topology.Self))
	return newVisited, len(s.otherBridgeheads(connector)) > 0
}

// isServer reports whether a GUID names a server. In a visited list, such an entry records a refusal.
func (s *snapshot) isServer(guid mail.GUID) bool {
	_, ok := s.config.ServerByGUID(directory.GUID(guid))
	return ok
}

// otherBridgeheads returns a connector's bridgeheads without this server. They begin after this server and wrap around, so
// that a message travels round all of them. The result is empty if this server is no bridgehead of the connector.
func (s *snapshot) otherBridgeheads(connectorGUID mail.GUID) []routing.Bridgehead {
	connector := s.table.Connector(routing.GUID(connectorGUID))
	if connector == nil {
		return nil
	}
	self := slices.IndexFunc(connector.Bridgeheads, func(b routing.Bridgehead) bool { return b.Server == s.topology.Self })
	if self < 0 {
		return nil
	}
	return slices.Concat(connector.Bridgeheads[self+1:], connector.Bridgeheads[:self])
}

// isDrained reports whether mail is being kept away from a server, as before maintenance.
func (s *snapshot) isDrained(guid routing.GUID) bool {
	server := s.table.Server(guid)
	return server != nil && server.Drain != routing.DrainNone
}

// leadsSideways reports whether a hop takes outgoing mail to another node for want of its usual exit: it fails over or is sent
// back, this server is drained, or this server is a bridgehead of the same connector.
func (s *snapshot) leadsSideways(hop mail.Hop, decision routing.Decision) bool {
	if hop.Kind != mail.HopNode || hop.Exit == "" {
		return false
	}
	if hop.SentBack || !hop.Around.IsZero() && hop.Around != mail.NoDetour() {
		return true
	}
	return s.isDrained(s.topology.Self) || len(s.otherBridgeheads(mail.GUID(cmp.Or(decision.Connector, decision.Exit)))) > 0
}

// nextTaker returns the first of the other bridgeheads that works, is not drained, has been heard and is not in skip.
// A bridgehead works if its link to the smart host is up and the server itself takes mail from this server.
func (s *snapshot) nextTaker(holds *Holds, connector mail.GUID, skip []mail.GUID) (routing.GUID, bool) {
	for _, bridgehead := range s.otherBridgeheads(connector) {
		server := bridgehead.Server
		works := bridgehead.Up && !s.isUnavailable(server) && !s.isDrained(server)
		if works && holds.Heard[mail.GUID(server)] && !slices.Contains(skip, mail.GUID(server)) {
			return server, true
		}
	}
	return routing.GUID{}, false
}

// handOverIfRefused replaces a hop to a connector's smart host with a hop to another bridgehead, if the smart host has
// refused this message or refuses all mail from this server. A drained server also hands over any mail that was held
// before, and all mail of a connector that has a hold. In every other case, and if no bridgehead can take the mail, the hop
// still leads to the smart host. Connectors that lead to other routing groups (Options.Joins) have no handover.
//
// The function also sets HeldBefore, which makes the queue hold a refused message at once if a bridgehead has held it
// before. Otherwise each new bridgehead would bounce some messages before it starts a hold of its own.
func (s *snapshot) handOverIfRefused(holds *Holds, hop mail.Hop, visited []mail.GUID) mail.Hop {
	toSmartHostOfConnector := hop.Kind == mail.HopSmartHost && !hop.Connector.IsZero()
	if !toSmartHostOfConnector || hop.Options.Joins {
		return hop
	}
	hop.HeldBefore = slices.ContainsFunc(visited, s.isServer)
	taker, hasTaker := s.nextTaker(holds, hop.Connector, visited)
	hop.HasTaker = hasTaker
	hold := holds.Connectors[hop.ConnectorName]
	if !hop.HeldBefore && hold == 0 {
		return hop
	}
	if s.isDrained(s.topology.Self) {
		if !hasTaker { // The mail must leave this server, even for a bridgehead that has tried it before.
			taker, hasTaker = s.nextTaker(holds, hop.Connector, nil)
		}
		if !hasTaker {
			return hop
		}
		return s.handOverTo(taker, hop, s.self.Name+" is drained, so another bridgehead takes the held mail of connector "+hop.ConnectorName)
	}
	if !hasTaker {
		return hop
	}
	refusedFromHere := slices.Contains(visited, mail.GUID(s.topology.Self))
	if hold == HoldAll || refusedFromHere {
		reason := "the smart host of connector " + hop.ConnectorName + " refuses this mail from " + s.self.Name + ", so another bridgehead tries"
		return s.handOverTo(taker, hop, reason)
	}
	if hold == HoldSome {
		hop.Reason = "the smart host has refused mail from " + s.self.Name + "; if it refuses this message, " + s.serverName(taker) + " tries"
	}
	return hop
}

// handOverTo returns the hop to the bridgehead taker that replaces a hop to a smart host. The new hop tells the taker to
// use the same connector.
func (s *snapshot) handOverTo(taker routing.GUID, replaced mail.Hop, reason string) mail.Hop {
	hop := s.toNode(routing.Decision{Next: taker, Connector: routing.GUID(replaced.Connector), Reason: reason})
	hop.RefusedFrom = mail.GUID(s.topology.Self) // This server is added to the visited list when the message is sent.
	hop.ConnectorName = replaced.ConnectorName   // An administrator's actions on the connector's mail, such as a freeze, still apply.
	hop.Exit = replaced.Exit                     // The mail still leaves the organisation by the same connector.
	return hop
}
