package routing

import "slices"

// question is one decision in the making. It lives on the stack of its caller;
// what it computes beyond the table's trees is for messages that cannot take
// the plain way.
type question struct {
	t   *Table
	m   *Message
	rec *recorder // nil: decide only

	live *spf // paths for messages of this class
	// detour holds the paths that enter no visited group, moving those of them on
	// which no connector holds its mail; nil: not needed yet.
	detour, moving *spf
	// configured, unrestricted and unlimited hold the paths if all connectors
	// were up: for the message, for any message, for a message without a size, for
	// one that every sender may send.
	configured, unrestricted, unlimited, anyones *spf

	seen   barriers // why connectors were dropped
	missed GUID     // the first connector that was dropped for a pause or for the size
	spread bool     // equally cheap connectors were told apart by the bucket
}

// barriers is a set of barrier values.
type barriers uint16

func (b *barriers) add(x barrier)     { *b |= 1 << x }
func (b barriers) has(x barrier) bool { return b&(1<<x) != 0 }
func (b barriers) only(x barrier) bool {
	return b == 1<<x
}
func (b barriers) without(x barrier) barriers { return b &^ (1 << x) }

// ask is where each decision begins. A nil message is a plain one.
func (t *Table) ask(m *Message, rec *recorder) question {
	return question{t: t, m: m, rec: rec, live: t.pathsFor(m)}
}

// tree gives the tree with the path that this message takes to a group. Where the
// best one enters a visited group, whoever sent the message here may not know yet
// what this server knows: then the best path past all of these goes first. If there
// is none, the message turns back rather than wait.
func (q *question) tree(group int32) *spf {
	if len(q.m.Visited) == 0 || !q.revisits(q.live, group) {
		return q.live
	}
	if q.detour == nil {
		q.detour = q.t.search(&q.t.graph, q.t.group, filter{m: q.m, avoid: q.visited()})
	}
	switch d := q.detour.dist[group]; {
	case d == noPath:
		return q.live
	case d == q.live.dist[group] || q.t.heldOn(q.detour, group).IsZero():
		return q.detour
	}
	// Mail waits for a connector that is on its best way, not for one on a detour.
	if q.moving == nil {
		q.moving = q.t.search(&q.t.graph, q.t.group, filter{m: q.m, avoid: q.visited(), moving: true})
	}
	if q.moving.dist[group] == noPath {
		return q.live
	}
	return q.moving
}

// visited marks the groups that the message has been in.
func (q *question) visited() []bool {
	been := make([]bool, len(q.t.top.Groups))
	for _, g := range q.m.Visited {
		if i, ok := q.t.groupAt.get(g); ok {
			been[i] = true
		}
	}
	return been
}

// returns says whether the message goes back through a visited group on its way to
// another one, because no way leads past them.
func (q *question) returns(group int32) bool {
	return len(q.m.Visited) > 0 && q.tree(group) == q.live && q.revisits(q.live, group)
}

// revisits says whether the path to a group enters one that the message has
// visited.
func (q *question) revisits(s *spf, group int32) bool {
	// A group on the path is reached by the same first step. That spares most messages a walk along the whole path.
	liesAhead := func(visited GUID) bool {
		i, known := q.t.groupAt.get(visited)
		return known && s.first[i] == s.first[group]
	}
	if s.dist[group] == noPath || !slices.ContainsFunc(q.m.Visited, liesAhead) {
		return false
	}
	for group != s.source {
		if slices.Contains(q.m.Visited, q.t.top.Groups[group].GUID) {
			return true
		}
		group = q.t.graph.edges[s.parent[group]].from
	}
	return false
}

// reach gives the length of the best path to a group.
func (q *question) reach(group int32) (metric, bool) {
	if group == q.t.group {
		return 0, true
	}
	d := q.tree(group).dist[group]
	return d, d != noPath
}

// towards decides the next hop on the way to another group, which the caller
// knows to be in reach.
func (q *question) towards(group int32) Decision {
	t := q.t
	tree := q.tree(group)
	e := &t.graph.edges[tree.first[group]]
	c := &t.top.Connectors[e.conn]
	n := &t.conns[e.conn]
	s := t.sides[e.conn]
	if q.rec != nil {
		q.rec.path(tree, group)
		q.rec.bridgeheads(e.conn, s.mine && c.Kind == RoutingGroupConnector)
	}
	tied := tree.tied != nil && tree.tied[group]
	cross, handOver := reasonCross, reasonHandOver
	if q.returns(group) {
		cross, handOver = reasonReturn, reasonReturn
	}
	switch {
	case n.state == stateHeld:
		return Decision{Kind: Unreachable, Spread: tied, Waits: t.top.Connectors[e.conn].GUID, Reason: t.held(e.conn)}
	case s.mine && c.Kind == RoutingGroupConnector:
		remote := forBucket(s.remote, s.remoteOf, q.m.Bucket)
		return Decision{
			Kind: ToNode, Next: remote[0], NextServers: remote,
			NextGroup: t.top.Groups[e.to].GUID, Via: c.GUID, Spread: tied || n.spreads && len(remote) > 1, Reason: cross,
		}
	case s.mine:
		return Decision{Kind: Outbound, NextGroup: t.top.Groups[e.to].GUID, Via: c.GUID, Spread: tied, Reason: cross}
	}
	local := forBucket(s.local, s.localOf, q.m.Bucket)
	return Decision{Kind: ToNode, Next: local[0], NextServers: local, Spread: tied || n.spreads && len(local) > 1, Reason: handOver}
}
