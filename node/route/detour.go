package route

import (
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/routing"
	"github.com/postroad/postroad/store/directory"
)

// Mail that leaves by a spare exit because its own has failed names its own exit in its visited list, like the bridgeheads in
// handover.go. The spare's bridgehead needs that name to send refused mail back, even if the exit is well again by then.

// markDetour sets Hop.Around, and the fields that describe that exit.
func (s *snapshot) markDetour(hop mail.Hop, decision routing.Decision, dest mail.Destination, class mail.Class, visited []mail.GUID) mail.Hop {
	if hop.Kind == mail.HopUnreachable || hop.Kind == mail.HopFail {
		return hop
	}
	switch own := s.ownExit(decision, dest, class, visited); {
	case !own.IsZero() && own != mail.GUID(decision.Connector):
		hop.Around, dest.Connector = own, own
		if hop.Kind != mail.HopNode {
			back := s.decide(dest, class, append(slices.Clip(visited), own, mail.NoDetour()))
			hop.AroundIsDown = mail.GUID(back.Connector) != own
			hop.AroundIsWell = !hop.AroundIsDown && s.isWell(own) && s.leadsTo(dest, class, visited)
		}
	case slices.Contains(visited, mail.NoDetour()) && (hop.Kind == mail.HopNode || hop.Options.Joins):
		hop.Around, hop.SentBack = mail.NoDetour(), mail.SentBack(dest, visited)
	}
	if !decision.Around.IsZero() {
		hop.Reason = "failed over from connector " + s.connectorName(decision.Around) + ", whose route is degraded; " + hop.Reason
	} else if hop.Around != mail.NoDetour() && slices.Contains(visited, hop.Around) {
		hop.Reason = "failed over from connector " + s.connectorName(routing.GUID(hop.Around)) + "; " + hop.Reason
	}
	return hop
}

// avoidTrip prefers a degraded local exit, unless the remote exit is healthy and the message can afford another hop. Failing exits
// take turns on trial, and a backlog that followed them would exceed the smart host's hop limit and bounce.
func (s *snapshot) avoidTrip(trip routing.Decision, dest mail.Destination, m routing.Message, visited []mail.GUID) routing.Decision {
	m.NoDetour = true
	here := s.table.ToAddress(dest.Type, dest.Domain, &m)
	goesHome := trip.Connector != here.Connector && slices.Contains(visited, mail.GUID(trip.Connector))
	affordable := goesHome || !slices.Contains(visited, mail.NearHopLimit())
	if here.Kind != routing.Outbound || affordable && s.isWell(mail.GUID(trip.Connector)) {
		return trip
	}
	return here
}

// leadsTo reports whether mail that avoids degraded links reaches the exit that its destination names.
func (s *snapshot) leadsTo(dest mail.Destination, class mail.Class, visited []mail.GUID) bool {
	m := s.message(dest, class, append(slices.Clip(visited), dest.Connector))
	m.NoDetour = false
	return mail.GUID(s.table.ToAddress(dest.Type, dest.Domain, &m).Connector) == dest.Connector
}

// ownExit returns the exit that mail would take without a failure. It may be zero if that is the exit of the decision.
func (s *snapshot) ownExit(decision routing.Decision, dest mail.Destination, class mail.Class, visited []mail.GUID) mail.GUID {
	switch i := slices.IndexFunc(visited, s.isExitConnector); {
	case dest.Place != mail.PlaceForeign:
	case mail.SentBack(dest, visited) && s.isExitConnector(dest.Connector):
		return dest.Connector
	case slices.Contains(visited, mail.NoDetour()): // an administrator has chosen the exit
	case i >= 0:
		return visited[i]
	case !decision.Around.IsZero():
		return mail.GUID(decision.Around)
	case s.withExitsUp() != nil:
		m := s.routingMessage(dest, class, visited)
		return mail.GUID(s.withExitsUp().ToAddress(dest.Type, dest.Domain, &m).Connector)
	}
	return mail.GUID{}
}

// tableWithExitsUp returns the routing table in which no exit is down, or nil if none is.
func tableWithExitsUp(top routing.Topology) *routing.Table {
	changed := false
	for i := range top.Connectors {
		c := &top.Connectors[i]
		if len(c.Targets) > 0 || len(c.Bridgeheads) == 0 || slices.ContainsFunc(c.Bridgeheads, func(b routing.Bridgehead) bool { return b.Up }) {
			continue
		}
		if !changed {
			top.Connectors = slices.Clone(top.Connectors)
			c = &top.Connectors[i]
		}
		c.Bridgeheads = slices.Clone(c.Bridgeheads)
		for j, b := range c.Bridgeheads {
			c.Bridgeheads[j], changed = routing.Bridgehead{Server: b.Server, Up: true}, true
		}
	}
	if !changed {
		return nil
	}
	return routing.Build(top)
}

// message is like routingMessage, but a drained exit does not keep the mail that failover has brought to it.
func (s *snapshot) message(dest mail.Destination, class mail.Class, visited []mail.GUID) routing.Message {
	m := s.routingMessage(dest, class, visited)
	cameBack := slices.Contains(visited, dest.Connector)
	if !cameBack && (m.NoDetour || m.Connector.IsZero() || !slices.ContainsFunc(visited, s.isExitConnector)) {
		return m
	}
	if c := s.table.Connector(m.Connector); c != nil && (c.Drain == routing.DrainHard || cameBack && c.Drain != routing.DrainNone) {
		m.Connector = routing.GUID{}
	}
	return m
}

// TrialHop returns the hop that a trial of a connector tests. That is the remote bridgehead which has had the mail, unless it is
// unavailable, because a sound one beside it would pass in its place. ok is false for a connector that takes no mail.
func (r *Route) TrialHop(connector, server mail.GUID) (hop mail.Hop, ok bool) {
	s := r.current.Load()
	if s.isUnavailable(routing.GUID(server)) {
		server = mail.GUID{}
	}
	c, hops := s.table.Connector(routing.GUID(connector)), r.Probes(connector, server)
	if c == nil || !takesNewMail(c) || len(hops) == 0 {
		return hop, false
	}
	return hops[0], true
}

func (s *snapshot) isExitConnector(guid mail.GUID) bool {
	_, smtp := s.config.SMTPConnectorByGUID(directory.GUID(guid))
	_, foreign := s.config.ForeignConnectorByGUID(directory.GUID(guid))
	return smtp || foreign
}

// isWell reports whether a connector takes mail, and is sound at a bridgehead that runs.
func (s *snapshot) isWell(connector mail.GUID) bool {
	c := s.table.Connector(routing.GUID(connector))
	sound := func(b routing.Bridgehead) bool {
		return b.Up && b.Degraded == routing.NotDegraded && !s.isDown(b.Server)
	}
	hangs := func(b routing.Bridgehead) bool { return b.Degraded == routing.DegradedHost }
	return c != nil && takesNewMail(c) && slices.ContainsFunc(c.Bridgeheads, sound) && !slices.ContainsFunc(c.Bridgeheads, hangs)
}
