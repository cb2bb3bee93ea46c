package route

import (
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/routing"
	"github.com/postroad/postroad/store/directory"
)

// withoutOutdatedChoice forgets the exit that failover or an earlier node has chosen for mail, if the connectors have changed so that
// it would not be chosen again. Otherwise queued mail would ignore a partner's new connector, or leave through another tenant.
func (s *snapshot) withoutOutdatedChoice(dest mail.Destination, class mail.Class, visited []mail.GUID) (mail.Destination, []mail.GUID) {
	redirected := slices.Contains(visited, mail.NoDetour()) && !mail.SentBack(dest, visited)
	if dest.Place != mail.PlaceForeign || dest.Connector.IsZero() || redirected {
		return dest, visited
	}
	anew := dest
	anew.Connector = mail.GUID{}
	m := s.routingMessage(anew, class, nil)
	// Failover has left the mail's own exit among the visited.
	current := slices.DeleteFunc(slices.Clone(visited), func(g mail.GUID) bool {
		if s.table.Connector(routing.GUID(g)) != nil && s.isExitConnector(g) {
			return s.tableAt(g).Prefers(routing.GUID(g), dest.Type, dest.Domain, &m)
		}
		return s.isDeleted(g)
	})
	hasFailedOver := len(current) < len(visited) || slices.ContainsFunc(current, s.isExitConnector)
	if !hasFailedOver && !slices.Contains(visited, mail.Chosen()) {
		return dest, visited
	}
	ownExitHolds := slices.ContainsFunc(current, s.isExitConnector) || len(current) == len(visited) && !s.prefersAnother(dest, m, visited)
	if ownExitHolds && !s.table.Supersedes(routing.GUID(dest.Connector), dest.Type, dest.Domain, &m) {
		return dest, current
	}
	return anew, slices.DeleteFunc(current, func(g mail.GUID) bool { return g == mail.NoDetour() })
}

// prefersAnother reports whether the exit that an earlier node has chosen is one of this node, and no longer the best for all nodes.
// Mail that keeps coming back stays, because the other node may not know the better one.
func (s *snapshot) prefersAnother(dest mail.Destination, m routing.Message, visited []mail.GUID) bool {
	chosen := s.table.Connector(routing.GUID(dest.Connector))
	if chosen == nil || !s.isExit(chosen) || slices.Contains(visited, mail.Travelled()) {
		return false
	}
	permits := m.Permits
	m.Permits = func(g routing.GUID) bool {
		ofAll := g == chosen.GUID || s.table.Connector(g).Scope != routing.ScopeGroup
		return ofAll && (permits == nil || permits(g))
	}
	return s.table.Prefers(chosen.GUID, dest.Type, dest.Domain, &m)
}

// isDeleted reports whether an entry of a visited list names an object that no longer exists.
func (s *snapshot) isDeleted(g mail.GUID) bool {
	if _, group := s.config.GroupByGUID(directory.GUID(g)); group {
		return false
	}
	_, server := s.config.ServerByGUID(directory.GUID(g))
	return !server && !mail.IsMark(g) && s.table.Connector(routing.GUID(g)) == nil
}
