package route

import (
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/routing"
	"github.com/postroad/postroad/store/directory"
)

// Mail that leaves by a spare exit because its own is degraded names its own exit in its visited list, like the bridgeheads in
// handover.go. The spare's bridgehead needs that name to send refused mail back, even if the exit is well again by then.

// markDetour sets Hop.Around. A hop to a node carries only a mark that the visited list of the envelope may lack.
func (s *snapshot) markDetour(hop mail.Hop, decision routing.Decision, visited []mail.GUID) mail.Hop {
	if hop.Kind == mail.HopUnreachable || hop.Kind == mail.HopFail {
		return hop
	}
	i := slices.IndexFunc(visited, s.isExitConnector)
	switch {
	case slices.Contains(visited, mail.NoDetour()):
		if hop.Kind == mail.HopNode || hop.Options.Joins {
			hop.Around = mail.NoDetour()
		}
	case i < 0:
		hop.Around = mail.GUID(decision.Around)
	case hop.Kind != mail.HopNode && visited[i] != mail.GUID(decision.Connector):
		hop.Around, hop.AroundIsWell = visited[i], s.isWell(visited[i])
	}
	if !decision.Around.IsZero() {
		hop.Reason = "round connector " + s.connectorName(decision.Around) + ", whose way is degraded; " + hop.Reason
	}
	return hop
}

// TrialHop returns the hop that a trial of a connector tests. That is the remote bridgehead which has had the mail, unless it is
// unavailable, because a sound one beside it would pass in its place. ok is false for a connector that takes no mail.
func (r *Route) TrialHop(connector, server mail.GUID) (hop mail.Hop, ok bool) {
	s := r.current.Load()
	if s.isUnavailable(routing.GUID(server)) {
		server = mail.GUID{}
	}
	c, hops := s.findConnector(routing.GUID(connector)), r.Probes(connector, server)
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
	c := s.findConnector(routing.GUID(connector))
	sound := func(b routing.Bridgehead) bool {
		return b.Up && b.Degraded == routing.NotDegraded && !s.isDown(b.Server)
	}
	hangs := func(b routing.Bridgehead) bool { return b.Degraded == routing.DegradedHost }
	return c != nil && takesNewMail(c) && slices.ContainsFunc(c.Bridgeheads, sound) && !slices.ContainsFunc(c.Bridgeheads, hangs)
}
