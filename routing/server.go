package routing

import "slices"

// ToServer decides the next hop for mail whose mailbox is on a server. m may be
// nil: a small message of normal priority. It does not allocate when mail can
// move and the best path enters no visited group.
func (t *Table) ToServer(server GUID, m *Message) Decision {
	var plain Message
	if m == nil {
		m = &plain
	}
	return t.forServer(server, m).toServer(server, m, nil)
}

func (t *Table) toServer(server GUID, m *Message, rec *recorder) Decision {
	if server == t.top.Self {
		return Decision{Kind: Local, Reason: reasonSelf}
	}
	if t.group < 0 {
		return Decision{Kind: Unreachable, Reason: ReasonOffTheMap}
	}
	i, ok := t.serverAt.get(server)
	if !ok {
		// The recipient names it, so the directory is being changed, or this
		// server's replica lags. Waiting is safe, a report is not.
		return Decision{Kind: Unreachable, Reason: "the home server is not in the directory"}
	}
	group := t.groupIndex(t.top.Servers[i].Group)
	switch {
	case group < 0:
		return Decision{Kind: Unreachable, Reason: "server " + t.top.Servers[i].Name + " is in no known routing group"}
	case group == t.group:
		if rec != nil {
			rec.own()
		}
		return t.neighbour(i)
	}
	d := t.toGroup(i, group, m, rec)
	if d.Kind == NoRoute && m.Sender.null() {
		rec.restart()
		d = t.toGroup(i, group, m.asLastResort(), rec)
		rec.lastResort(d)
	}
	return d
}

// toGroup decides for server i, which is in another group.
func (t *Table) toGroup(i, group int32, m *Message, rec *recorder) Decision {
	q := t.ask(m, rec)
	if rec != nil {
		rec.ways(&q, group)
	}
	d, ok := q.reach(group)
	if !ok {
		return q.withDrainedEdges(q.unreachable(group), group)
	}
	if s := &t.top.Servers[i]; rec != nil && s.Up && s.Refusal != "" {
		q.note("server " + s.Name + " " + s.closed() + "; the message will wait at another server of its group")
	}
	dec := q.towards(group)
	dec.Cost = d.cost()
	return dec
}

// neighbour decides for a server of the own group. Nobody else has its
// mailboxes, so when it is down or refuses mail, its mail waits here; drained or
// not, it gets what is addressed to it.
func (t *Table) neighbour(i int32) Decision {
	s := &t.top.Servers[i]
	if why := s.closed(); why != "" {
		return Decision{Kind: Unreachable, Reason: "server " + s.Name + ": " + why}
	}
	return Decision{Kind: ToNode, Next: s.GUID, NextServers: slices.Clip(t.serverGUIDs[i : i+1]), Reason: reasonGroup}
}
