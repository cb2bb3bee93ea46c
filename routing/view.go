package routing

import (
	"slices"
	"sync/atomic"
)

// Tables returns a function that gives the table of any server of a map. Self is ignored. The tables share what does not depend
// on who asks, so each takes a fraction of the time and memory of [Build].
func Tables(top Topology) func(server GUID) *Table {
	top.Self = GUID{}
	return Build(top).seenBy
}

// seenBy gives the table of another server of the same map. t must be the table of nobody (a zero Self).
func (t *Table) seenBy(server GUID) *Table {
	home, ok := t.serverAt.get(server)
	if !ok {
		return t
	}
	v := *t
	v.top = t.top.asSeenBy(server)
	v.group = t.groupIndex(t.top.Servers[home].Group)
	v.rejudgeOwn(&t.top.Servers[home])
	v.sides = make(map[int32]*side)
	for i := range v.conns {
		if v.group >= 0 && v.conns[i].group == v.group {
			v.takeSide(&v.top.Connectors[i], int32(i))
		}
	}
	v.anywhere = v.serveAnywhere()
	v.classes.spreads = v.edgesSpread()
	v.paths = make([]atomic.Pointer[spf], v.classes.number())
	v.trees = new(trees)
	v.spreads = v.anySpread()
	if t.sound != nil {
		v.sound = t.sound.seenBy(server)
	}
	v.soundForHigh = v.sound
	if t.soundForHigh != t.sound {
		v.soundForHigh = t.soundForHigh.seenBy(server)
	}
	return &v
}

// rejudgeOwn corrects, in a copy of the table of nobody, the connectors that are in another state for this server alone.
// See [Table.fit] and [Table.off].
func (t *Table) rejudgeOwn(self *Server) {
	shared, dearer := true, false
	for i, was := range t.conns {
		c := &t.top.Connectors[i]
		mayDiffer := was.off == barDrained || !self.takesMail() && c.endsAt(self)
		if !mayDiffer {
			continue
		}
		n := was
		n.off = t.off(c)
		n.state, n.drain = t.stateOf(c, n.off)
		if n == was {
			continue
		}
		if shared {
			t.conns, shared = slices.Clone(t.conns), false
		}
		t.conns[i], dearer = n, dearer || n.drain != was.drain
	}
	if dearer {
		t.graph = newGraph(t)
	}
}

// endsAt reports whether a server or its group is at either end.
func (c *Connector) endsAt(s *Server) bool {
	inGroup := c.Group == s.Group || slices.ContainsFunc(c.Targets, func(e Edge) bool { return e.Group == s.Group })
	return inGroup || slices.Contains(c.Remote, s.GUID) || slices.ContainsFunc(c.Bridgeheads, func(b Bridgehead) bool { return b.Server == s.GUID })
}
