package routing

import "slices"

// strictlyDrained reports whether a drain keeps all mail off a connector that is otherwise in service.
func (t *Table) strictlyDrained(conn int32) bool {
	return t.conns[conn].off == barDrained && t.top.Connectors[conn].StrictDrain
}

// withDrainedExits completes the decision for an address whose connectors are all out of reach.
// It visits the same levels as [Table.selectConnector].
func (q *question) withDrainedExits(d Decision, cur cursor) Decision {
	for l := cur.next(); l != nil; l = cur.next() {
		open, fallback := false, true
		for _, s := range l.spaces {
			if q.barredIn(l, s.conn) != barNone {
				continue
			}
			n := &q.t.conns[s.conn]
			open, fallback = true, fallback && n.falls
			if q.t.strictlyDrained(s.conn) {
				d = q.t.withDrained(d, s.conn)
			} else if n.state.usable() {
				d = q.withDrainedEdges(d, n.group)
			}
		}
		guarded := l.reservation == nil && q.guardIn(l) >= 0
		if !fallback || guarded || !open && q.confines(l) != barNone {
			break
		}
	}
	return d
}

// withDrainedChoice completes the decision for a message that has found no substitute for the connector that was chosen earlier.
// That connector need not be among those that this server would choose.
func (t *Table) withDrainedChoice(d Decision, typ, address string, m *Message) Decision {
	conn, ok := t.connAt.get(m.Connector)
	if m.Sender.null() {
		m = m.asLastResort()
	}
	if !ok || t.group < 0 || t.top.Connectors[conn].bars(m) != barNone || !m.permits(&t.top.Connectors[conn]) {
		return d
	}
	typ = upperType(typ)
	cur := t.spaces[typ].match(canonical(typ, address), m.reservedSender())
	for l := cur.next(); l != nil; l = cur.next() {
		if !slices.ContainsFunc(l.spaces, func(s space) bool { return s.conn == conn }) {
			continue
		}
		if t.strictlyDrained(conn) {
			return t.withDrained(d, conn)
		}
		if q, n := t.ask(m, nil), &t.conns[conn]; n.state.usable() && q.live.dist[n.group] == noPath {
			return q.withDrainedEdges(d, n.group)
		}
	}
	return d
}

// withDrainedEdges completes the decision for a group that is out of reach. It adds the drained
// connectors that lead from the reachable groups towards that group.
func (q *question) withDrainedEdges(d Decision, group int32) Decision {
	t := q.t
	var onward *spf
	for _, e := range t.graph.edges {
		if !t.strictlyDrained(e.conn) || q.live.dist[e.from] == noPath || t.top.Connectors[e.conn].bars(q.m) != barNone {
			continue
		}
		if onward == nil {
			reachable := make([]bool, len(q.live.dist))
			for i, dist := range q.live.dist {
				reachable[i] = dist != noPath
			}
			back := t.graph.reversed()
			onward = t.search(&back, group, filter{m: q.m, avoid: reachable, all: true})
		}
		if onward.dist[e.to] != noPath {
			d = t.withDrained(d, e.conn)
		}
	}
	return d
}

// withDrained notes that a message waits for the end of a connector's drain, so it must not bounce.
func (t *Table) withDrained(d Decision, conn int32) Decision {
	guid := t.top.Connectors[conn].GUID
	if d.Kind == NoRoute || d.Unjoined {
		d = Decision{Kind: Unreachable, Waits: guid, Exit: d.Exit, Reason: t.connName(conn) + ": " + t.down(conn)}
	}
	if !slices.Contains(d.Drained, guid) {
		d.Drained = append(d.Drained, guid)
	}
	return d
}
