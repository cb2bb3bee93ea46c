package routing

import "slices"

// A message keeps to the connector that was chosen for it, or two servers could pass it back and forth. But a choice must not outlive
// the configuration by which it was made. These functions compare one with the present table.

// Supersedes reports whether mail like m belongs to connectors that are more specific than a chosen one, and that allow no fallback.
// Connectors for their own group do not count, because the server that has chosen may be in another.
func (t *Table) Supersedes(chosen GUID, typ, address string, m *Message) bool {
	q, levels, conn := t.askAbout(chosen, typ, address, m)
	for l := levels.next(); l != nil && l.spaceOf(conn) == nil; l = levels.next() {
		binds, falls := false, true
		for _, s := range l.spaces {
			if n := &t.conns[s.conn]; !n.scoped {
				bar := q.barredIn(l, s.conn)
				// Only a drain that is strict looks the same on all servers.
				open := bar == barNone && (t.top.Connectors[s.conn].Drain != DrainHard || t.top.Connectors[s.conn].StrictDrain)
				binds, falls = binds || open || bar.isRestriction() && t.guards(l, s.conn), falls && n.falls
			}
		}
		if binds && !falls || !binds && q.confines(l) != barNone {
			return true
		}
	}
	return false
}

// Prefers reports whether mail like m would take another connector than a chosen one even if that were working: one that is more
// specific or cheaper. That is also so if the chosen one no longer serves such mail.
func (t *Table) Prefers(chosen GUID, typ, address string, m *Message) bool {
	q, levels, conn := t.askAbout(chosen, typ, address, m)
	if m.Sender.null() {
		m = m.asLastResort()
	}
	if conn < 0 || t.top.Connectors[conn].bars(m) != barNone || !m.permits(&t.top.Connectors[conn]) {
		return true
	}
	if t.group < 0 {
		return false
	}
	for l := levels.next(); l != nil; l = levels.next() {
		best, least, _, _ := q.pick(l)
		if s := l.spaceOf(conn); s != nil {
			price, works := q.price(s)
			return best != nil && works && least < price && t.top.Connectors[conn].Drain == DrainNone
		}
		if best != nil {
			return true
		}
	}
	return true
}

// askAbout returns the levels for an address, and the index of a connector or -1.
func (t *Table) askAbout(connector GUID, typ, address string, m *Message) (q question, levels cursor, conn int32) {
	conn, known := t.connAt.get(connector)
	if !known {
		conn = -1
	}
	typ = upperType(typ)
	return t.ask(m, nil), t.spaces[typ].match(canonical(typ, address), m.reservedSender()), conn
}

func (l *level) spaceOf(conn int32) *space {
	if i := slices.IndexFunc(l.spaces, func(s space) bool { return s.conn == conn }); i >= 0 {
		return &l.spaces[i]
	}
	return nil
}
