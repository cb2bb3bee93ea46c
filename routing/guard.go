package routing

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
	return Decision{Kind: NoRoute, Exit: c.GUID, TooLarge: bar == barSize, Forbidden: bar == barSender,
		Reason: q.t.connName(conn) + " demands TLS and excludes the message (" + q.t.barText(conn, bar) + "), and it allows no less specific connector"}
}
