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
		if s.isExitConnector(g) && s.findConnector(routing.GUID(g)) != nil {
			return s.tableAt(g).Prefers(routing.GUID(g), dest.Type, dest.Domain, &m)
		}
		return s.isDeleted(g)
	})
	ownExitHolds := len(current) == len(visited) || slices.ContainsFunc(current, s.isExitConnector)
	if ownExitHolds && !s.table.Supersedes(routing.GUID(dest.Connector), dest.Type, dest.Domain, &m) {
		return dest, current
	}
	return anew, slices.DeleteFunc(current, func(g mail.GUID) bool { return g == mail.NoDetour() })
}

// isDeleted reports whether an entry of a visited list names an object that no longer exists.
func (s *snapshot) isDeleted(g mail.GUID) bool {
	_, group := s.config.GroupByGUID(directory.GUID(g))
	_, server := s.config.ServerByGUID(directory.GUID(g))
	return !group && !server && !mail.IsMark(g) && s.findConnector(routing.GUID(g)) == nil
}
