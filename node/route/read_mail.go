package route

import (
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/routing"
)

// A reader is a backup whose gateway has deferred a message after reading it; see [mail.ReadBy]. While the reader works, routing
// chooses no later exit. It would prefer such an exit, because it avoids the routing groups that the message has visited.

// exitsUpToReader returns the exits that remain if a decision leads past a working reader, which is the last of them. Otherwise
// it returns nil.
func (s *snapshot) exitsUpToReader(d routing.Decision, dest mail.Destination, class mail.Class, visited []mail.GUID) []mail.GUID {
	// Mail that names a later exit has passed a failed reader, and keeps that exit. Otherwise each recovery would cost two hops.
	if mail.GUID(d.Connector) == dest.Connector || !slices.ContainsFunc(visited, mail.IsReadMark) {
		return nil
	}
	own := s.ownExit(d, dest, class, visited)
	if own.IsZero() {
		return nil
	}
	exits := []mail.GUID{own}
	for _, backup := range s.backups(own, dest, class) {
		if exits = append(exits, backup); slices.Contains(exits, mail.GUID(d.Connector)) {
			break
		}
		dest.Connector = backup
		if slices.Contains(visited, mail.ReadBy(backup)) && s.works(backup) && s.leadsTo(dest, class, visited) {
			return exits
		}
	}
	return nil
}

// works reports whether some bridgehead of a connector accepts mail of normal priority, which it also does on trial.
func (s *snapshot) works(connector mail.GUID) bool {
	takesMail := func(b routing.Bridgehead) bool { return b.Up && b.Degraded <= routing.DegradedOnTrial }
	return slices.ContainsFunc(s.table.Connector(routing.GUID(connector)).Bridgeheads, takesMail)
}

// decideAmong chooses one of the exits of [snapshot.exitsUpToReader].
func (s *snapshot) decideAmong(exits []mail.GUID, dest mail.Destination, m routing.Message, visited []mail.GUID) routing.Decision {
	permits := m.Permits
	m.Permits = func(g routing.GUID) bool {
		return slices.Contains(exits, mail.GUID(g)) && (permits == nil || permits(g))
	}
	if d := s.toAddress(dest, m, visited); slices.Contains(exits, mail.GUID(d.Connector)) {
		return d
	}
	// A connector whose scope is another group takes only mail that names it. Avoiding a degraded link could end in delivery by DNS.
	m.Connector, m.NoDetour = routing.GUID(exits[len(exits)-1]), true
	return s.table.ToAddress(dest.Type, dest.Domain, &m)
}
