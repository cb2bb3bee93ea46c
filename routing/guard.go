package routing

import "slices"

// A connector that demands TLS guards its address spaces: the mail that it excludes must not slip out over a less specific
// connector, which may send it in clear text.

// guards reports whether a connector keeps the mail for a level's pattern away from less specific connectors.
func (t *Table) guards(l *level, conn int32) bool {
	return t.top.Connectors[conn].DemandsTLS && !t.conns[conn].falls && !l.wildcard
}

// guardIn returns a guarding connector of a level whose restrictions exclude the message, or -1.
func (q *question) guardIn(l *level) int32 {
	for _, s := range l.spaces {
		if q.t.guards(l, s.conn) && q.barredIn(l, s.conn).isRestriction() {
			return s.conn
		}
	}
	return -1
}

// guarded decides for a message that a guarding connector excludes.
func (q *question) guarded(conn int32) Decision {
	c := &q.t.top.Connectors[conn]
	bar := c.bars(q.m)
	return Decision{Kind: NoRoute, Guarded: true, Exit: c.GUID, TooLarge: bar == barSize, Forbidden: bar == barSender,
		Reason: q.t.connName(conn) + " demands TLS and excludes the message (" + q.t.barText(conn, bar) + "), and it allows no less specific connector"}
}

// Serves reports whether a connector is meant for an address and for mail like m. Its state and its scope do not count, and neither do
// its limits on size and priority, which a sender chooses.
func (t *Table) Serves(connector GUID, typ, address string, m *Message) bool {
	conn, ok := t.connAt.get(connector)
	if !ok {
		return false
	}
	c := t.top.Connectors[conn]
	c.MaxSize, c.Priorities = 0, 0
	if c.bars(m) != barNone {
		return false
	}
	typ = upperType(typ)
	cur := t.spaces[typ].match(canonical(typ, address), m.reservedSender())
	for l := cur.next(); l != nil; l = cur.next() {
		if slices.ContainsFunc(l.spaces, func(s space) bool { return s.conn == conn }) {
			return true
		}
	}
	return false
}
