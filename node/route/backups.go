package route

import (
	"cmp"
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/routing"
	"github.com/postroad/postroad/store/directory"
)

// mostBackups bounds the transactions of one attempt.
const mostBackups = 8

// Backups returns the exits that mail would take, one after the other, if its own exit and the earlier backups were down.
// The order is that of the own exit's routing group, whatever the health of the exits. If each node began with its nearest backup,
// two of them would pass mail back and forth.
func (r *Route) Backups(own mail.GUID, dest mail.Destination, class mail.Class) []mail.GUID {
	return r.current.Load().backups(own, dest, class)
}

func (s *snapshot) backups(own mail.GUID, dest mail.Destination, class mail.Class) []mail.GUID {
	if dest.Place != mail.PlaceForeign {
		return nil
	}
	return s.backupsIn(func() *routing.Table { return s.tableAt(own) }, own, dest.Type, dest.Domain,
		s.routingMessage(mail.Destination{Place: dest.Place}, class, nil))
}

// backupsIn lists the backups in the order of a table in which no exit is down. It needs no table if the mail may not fail over.
func (s *snapshot) backupsIn(table func() *routing.Table, own mail.GUID, typ, address string, m routing.Message) (backups []mail.GUID) {
	m.NoDetour = true
	for last := own; s.failsOver(last) && len(m.Failed) < mostBackups; {
		m.Failed = append(m.Failed, routing.GUID(last))
		d := table().ToAddress(typ, address, &m)
		next := s.table.Connector(d.Connector)
		if d.Kind != routing.Outbound && d.Kind != routing.ToNode || next == nil || slices.Contains(m.Failed, next.GUID) {
			break
		}
		last = mail.GUID(next.GUID)
		if takesNewMail(next) {
			backups = append(backups, last)
		}
	}
	return backups
}

// failsOver reports whether mail may leave an exit that has failed.
func (s *snapshot) failsOver(exit mail.GUID) bool {
	if c := s.table.Connector(routing.GUID(exit)); c == nil || c.OnLinkDown == routing.Hold {
		return false
	}
	if c, ok := s.config.SMTPConnectorByGUID(directory.GUID(exit)); ok {
		return !c.Spec.GetDetection().GetSuppressStateChanges()
	}
	c, ok := s.config.ForeignConnectorByGUID(directory.GUID(exit))
	return ok && !c.Spec.GetDetection().GetSuppressStateChanges()
}

// tableAt returns the routing table of a bridgehead of an exit, in which no exit is down.
func (s *snapshot) tableAt(exit mail.GUID) *routing.Table {
	top, bridgeheads := s.topology, s.table.Connector(routing.GUID(exit)).Bridgeheads
	if len(bridgeheads) == 0 || slices.ContainsFunc(bridgeheads, func(b routing.Bridgehead) bool { return b.Server == top.Self }) {
		return cmp.Or(s.withExitsUp(), s.table)
	}
	top.Self = bridgeheads[0].Server
	if s.isDown(top.Self) { // then the order must hold without its site
		return cmp.Or(s.withExitsUp(), s.table)
	}
	if known, ok := s.tablesAt.Load(top.Self); ok {
		return known.(*routing.Table)
	}
	table := tableWithExitsUp(top)
	if table == nil {
		table = routing.Build(top)
	}
	s.tablesAt.Store(top.Self, table)
	return table
}
