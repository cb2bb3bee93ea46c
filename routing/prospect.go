package routing

// Prospect is what a table tells at little cost about the whole path of a message to a server.
type Prospect struct {
	// Hops is the number of connectors on the path, or -1 if there is no path now.
	Hops int
	// Uncertain says that the path alone does not decide. Without a path, a restriction may bounce the message. With a path, a later
	// server may choose a connector that holds the message, or that hands it to a host outside.
	Uncertain bool
}

// ProspectOf answers for a message that has visited no group. m may be nil, as for [Table.ToServer]. The state of the server
// itself plays no part.
func (t *Table) ProspectOf(server GUID, m *Message) Prospect {
	group := int32(-1)
	if s := t.Server(server); s != nil {
		group = t.groupIndex(s.Group)
	}
	if group < 0 || t.group < 0 {
		return Prospect{Hops: -1, Uncertain: true}
	}
	var plain Message
	mayBounce := m != nil || t.anyEdge.barsPlain
	if m == nil {
		m = &plain
	}
	dist := t.pathsFor(m).dist[group]
	if dist == noPath {
		return Prospect{Hops: -1, Uncertain: mayBounce}
	}
	if sound := t.soundFor(m); sound != nil {
		if around := sound.pathsFor(m).dist[group]; around != noPath {
			dist = around
		}
	}
	return Prospect{Hops: dist.hops(), Uncertain: t.anyEdge.held || t.anyEdge.outside}
}

// Arrives reports whether the path alone shows that the message gets to the server's group.
func (p Prospect) Arrives() bool { return p.Hops >= 0 && !p.Uncertain }

// edgeTraits says what is true of at least one edge. A server that counts only on itself sees no more held edges than the others.
type edgeTraits struct{ held, outside, barsPlain bool }

func (t *Table) edgeTraits() (some edgeTraits) {
	var plain Message
	for _, e := range t.graph.edges {
		c, n := &t.top.Connectors[e.conn], &t.conns[e.conn]
		// The bridgeheads of a drained connector may still use it, and then find it down.
		some.held = some.held || n.state == stateHeld || n.off == barDrained && c.OnLinkDown == Hold
		some.outside = some.outside || c.Kind != RoutingGroupConnector
		some.barsPlain = some.barsPlain || n.bars && c.bars(&plain) != barNone
	}
	return some
}
