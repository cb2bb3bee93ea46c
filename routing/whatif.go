package routing

import "slices"

// Effects are what a change of the map does to the ways of mail.
type Effects struct {
	// Ways are the pairs of groups whose mail goes another way or at another cost.
	Ways []Move
	// Spaces are the address spaces for which mail of a group leaves otherwise.
	Spaces []SpaceMove
	// CutOff are the groups that lose their last way in or out. A group that is left without servers has no mail, so ways to it
	// and from it do not count.
	CutOff []Cut
	// CutOffServers are the servers that lose their last way to another group, while another server of their group keeps one.
	CutOffServers []GUID
	// Takeovers are the connectors that mail would cross by other bridgeheads.
	Takeovers []Takeover
}

// Move is a pair of groups whose mail would take another way.
type Move struct {
	From, To      GUID
	Before, After Way
	// Servers are those of From whose mail is meant; nil if its servers agree.
	Servers []GUID
}

// Way is a path between groups. Cost is -1 and Path empty where there is none. Several ways may share the memory of their lists.
type Way struct {
	Cost int
	Path []GUID
	// Over are the connectors of the path, one for each step.
	Over []GUID
	// Held is the first connector on the path that is down and holds its mail;
	// zero if mail moves.
	Held GUID
}

// Cut is a group that had a way before and has none after.
type Cut struct {
	Group GUID
	// In: no other group reaches it; Out: it reaches no other group.
	In, Out bool
}

// WhatIf compares two maps for mail like m (nil: plain). It decides with the
// code that routes mail, for each server that is up and in the same group in both
// maps. A group without such a server is judged by one that it has in each map. Objects
// that only one map has count as out of reach in the other. Mail goes round the
// degraded links of either map where it can. The time grows with the classes of
// [Alike] and the size of the map; see the benchmark.
//
// Where the servers of a group differ, a move names those that it is about. A server
// that is drained hard or refuses mail, beside one that takes mail, is named only if
// the mail in its queue would stop, or move again.
func WhatIf(before, after Topology, m *Message) Effects {
	return WhatIfSenders(before, after, m, nil)
}

// WhatIfSenders is [WhatIf] that also tells how the mail of each of these senders
// would leave, in the address spaces of the connectors that are reserved for it.
func WhatIfSenders(before, after Topology, m *Message, senders []SenderSet) Effects {
	if m == nil {
		m = &Message{}
	}
	groups := union(&before, &after)
	spaces := spacesToCompare(&before, &after)
	examples := make([]string, len(spaces))
	for i, p := range spaces {
		examples[i] = p.example()
	}
	reserved := spacesOfSenders(senders, &before, &after)
	c := newComparison(before, after)
	var e Effects
	reach := newReach(len(groups))
	serverless := make([]bool, len(groups))
	for i, g := range groups {
		serverless[i] = c.would.groupIndex(g) >= 0 && len(c.wouldHave[g]) == 0
	}
	for i, from := range groups {
		parties := c.parties(from)
		ways, book := make([]pairing, len(parties)), wayBook{}
		for k, p := range parties {
			ways[k] = pairing{was: p.was.waysFrom(from, m), would: p.would.waysFrom(from, m)}
		}
		shifts := make([]shift[branch], len(parties))
		had, has := make([]bool, len(parties)), make([]bool, len(parties)) // a way to any other group
		for j, to := range groups {
			if i == j {
				continue
			}
			stays := true
			for k := range parties {
				s := &shifts[k]
				s.before, s.after = ways[k].was.to(to), ways[k].would.to(to)
				stays = stays && ways[k].equal(s.before, s.after)
				if !parties[k].idle && !serverless[i] && !serverless[j] {
					was, would := s.before.open(), s.after.open()
					had[k], has[k] = had[k] || was, has[k] || would
					reach.note(i, j, was, would)
				}
			}
			if stays {
				continue
			}
			for _, s := range changes(parties, shifts) {
				e.Ways = append(e.Ways, Move{From: from, To: to, Before: book.way(s.before), After: book.way(s.after), Servers: s.servers})
			}
		}
		for k, p := range parties {
			if had[k] && !has[k] && reach.outAfter[i] > 0 {
				e.CutOffServers = append(e.CutOffServers, p.servers...)
			}
		}
		e.Spaces = append(e.Spaces, spaceMoves(parties, from, spaces, examples, m)...)
		for k := range reserved {
			e.Spaces = append(e.Spaces, reserved[k].moves(parties, from, *m)...)
		}
	}
	e.CutOff = reach.cuts(groups)
	e.Takeovers = takeovers(c.was, c.would, m)
	return e
}

// union lists the groups of both maps, those of the first in their order.
func union(before, after *Topology) []GUID {
	var all []GUID
	seen := make(map[GUID]bool)
	for _, list := range [][]Group{before.Groups, after.Groups} {
		for _, g := range list {
			if !seen[g.GUID] {
				seen[g.GUID] = true
				all = append(all, g.GUID)
			}
		}
	}
	return all
}

// fits has the servers of one group, each with a number: 1 down, 2 drained or refusing, 3 up.
type fits map[GUID]int

// fitness gives the servers of each group.
func fitness(top *Topology) map[GUID]fits {
	out := make(map[GUID]fits)
	for i := range top.Servers {
		s := &top.Servers[i]
		if out[s.Group] == nil {
			out[s.Group] = make(fits)
		}
		switch {
		case !s.Up:
			out[s.Group][s.GUID] = 1
		case s.spared() || s.Refusal != "":
			out[s.Group][s.GUID] = 2
		default:
			out[s.Group][s.GUID] = 3
		}
	}
	return out
}

// speakers are the servers whose view is that of a group that agrees, the same one in both maps if
// it is in both: ties are broken for each server otherwise, and a tie that only
// falls to another server is no change. Servers that carry mail go first: a
// server is never barred by its own drain. Zero for a group without servers.
func speakers(x, y fits) (a, b GUID) {
	var both GUID
	best := 0
	for s, n := range x {
		k := y[s]
		if k <= 0 {
			continue
		}
		winsTie := n+k == best && less(s, both)
		if n+k > best || winsTie {
			both = s
			best = n + k
		}
	}
	if best > 0 {
		return both, both
	}
	return x.best(), y.best()
}

func (f fits) best() GUID {
	var one GUID
	best := 0
	for s, n := range f {
		if n > best || n == best && less(s, one) {
			one, best = s, n
		}
	}
	return one
}

// treeFrom gives the paths of messages like m from a group, nil if the map does
// not have it.
func (t *Table) treeFrom(group GUID, m *Message) *spf {
	i := t.groupIndex(group)
	switch {
	case i < 0:
		return nil
	case i == t.group:
		return t.pathsFor(m)
	}
	return t.search(&t.graph, i, filter{m: m}) // a group without servers
}

// groupWays are the paths from one group. The null reverse path takes those of lastResort to
// the groups that configured does not reach; for other senders these two are nil.
type groupWays struct {
	t                            *Table
	live, configured, lastResort *spf
	// sound is the table without the degraded links, and around has its paths. Both are nil if the message avoids no link.
	sound  *Table
	around *spf
}

func (t *Table) waysFrom(group GUID, m *Message) groupWays {
	w := groupWays{t: t, live: t.treeFrom(group, m)}
	if w.live != nil && m.Sender.null() {
		w.configured = t.search(&t.graph, t.groupIndex(group), filter{m: m, all: true})
		w.lastResort = t.treeFrom(group, m.asLastResort())
	}
	if w.sound = t.soundFor(m); w.sound != nil {
		w.around = w.sound.treeFrom(group, m)
	}
	return w
}

// to returns the path that mail takes. Like [Table.forServer], it prefers one without degraded links on which mail moves.
func (w groupWays) to(group GUID) branch {
	if w.around != nil {
		if b := w.sound.branchTo(w.around, group); b.open() {
			return b
		}
	}
	if w.configured != nil && w.t.branchTo(w.configured, group).to < 0 {
		return w.t.branchTo(w.lastResort, group)
	}
	return w.t.branchTo(w.live, group)
}

// branch is a path in a tree, as far as it needs not be written down: most of a
// million pairs are only compared.
type branch struct {
	t  *Table
	s  *spf
	to int32 // -1: no way
}

func (t *Table) branchTo(s *spf, to GUID) branch {
	i := t.groupIndex(to)
	if s == nil || i >= 0 && s.dist[i] == noPath {
		i = -1
	}
	return branch{t, s, i}
}

// open says whether mail moves.
func (b branch) open() bool { return b.to >= 0 && b.t.heldOn(b.s, b.to).IsZero() }

func (b branch) alike(c branch) bool { return b.equal(c) }

// equal compares what [Way] has.
func (b branch) equal(c branch) bool {
	if b.to < 0 || c.to < 0 {
		return b.to == c.to
	}
	if !b.sameCostAndHold(c) {
		return false
	}
	for b.to != b.s.source && c.to != c.s.source {
		if !b.sameLastStep(c) {
			return false
		}
		b.to, c.to = b.last().from, c.last().from
	}
	return b.to == b.s.source && c.to == c.s.source
}

func (b branch) sameCostAndHold(c branch) bool {
	return b.s.dist[b.to].cost() == c.s.dist[c.to].cost() && b.t.heldOn(b.s, b.to) == c.t.heldOn(c.s, c.to)
}

func (b branch) sameLastStep(c branch) bool {
	e, f := b.last(), c.last()
	return b.t.top.Groups[e.from].GUID == c.t.top.Groups[f.from].GUID && b.t.top.Connectors[e.conn].GUID == c.t.top.Connectors[f.conn].GUID
}

// last is the edge with which the path ends.
func (b branch) last() *edge { return &b.t.graph.edges[b.s.parent[b.to]] }

func (b branch) way() Way {
	if b.to < 0 {
		return Way{Cost: -1}
	}
	return Way{Cost: b.s.dist[b.to].cost(), Path: b.t.groupPath(b.s, b.to), Over: b.t.connectorsTo(b.s, b.to), Held: b.t.heldOn(b.s, b.to)}
}

// connectorsTo are the connectors of a path in their order.
func (t *Table) connectorsTo(s *spf, to int32) []GUID {
	var over []GUID
	for to != s.source {
		e := &t.graph.edges[s.parent[to]]
		over = append(over, t.top.Connectors[e.conn].GUID)
		to = e.from
	}
	slices.Reverse(over)
	return over
}

func (t *Table) groupPath(s *spf, to int32) []GUID {
	var path []GUID
	for _, g := range s.groups(&t.graph, to) {
		path = append(path, t.top.Groups[g].GUID)
	}
	return path
}

// heldOn is the first connector on a path that holds its mail.
func (t *Table) heldOn(s *spf, to int32) GUID {
	if s.held == nil || s.held[to] == 0 {
		return GUID{}
	}
	return t.top.Connectors[s.held[to]-1].GUID
}

// reach counts, for each group, the open ways out of it and into it.
type reach struct{ inBefore, inAfter, outBefore, outAfter []int }

func newReach(groups int) reach {
	n := make([]int, 4*groups)
	return reach{n[:groups], n[groups : 2*groups], n[2*groups : 3*groups], n[3*groups:]}
}

func (r *reach) note(from, to int, before, after bool) {
	if before {
		r.outBefore[from]++
		r.inBefore[to]++
	}
	if after {
		r.outAfter[from]++
		r.inAfter[to]++
	}
}

func (r *reach) cuts(groups []GUID) []Cut {
	var cuts []Cut
	for i, g := range groups {
		c := Cut{Group: g, In: r.inBefore[i] > 0 && r.inAfter[i] == 0, Out: r.outBefore[i] > 0 && r.outAfter[i] == 0}
		if c.In || c.Out {
			cuts = append(cuts, c)
		}
	}
	return cuts
}
