package routing

import "slices"

// A comparison meets each path of a tree, and all paths of a long chain together have the square of its length. The types here
// therefore derive the result for a group from that for the group before it.

// pairing has the paths of one party before and after a change.
type pairing struct {
	was, would groupWays
	// same caches [pairing.samePath] by the groups of was: 0 unknown, 1 yes, -1 no.
	same []int8
}

// equal is [branch.equal] for two branches of the pairing.
func (p *pairing) equal(b, c branch) bool {
	isUsual := b.to >= 0 && c.to >= 0 && b.s == p.was.live && c.s == p.would.live
	if !isUsual {
		return b.equal(c)
	}
	return b.sameCostAndHold(c) && p.samePath(b.to, c.to)
}

// samePath takes the indexes of one group in both maps.
func (p *pairing) samePath(i, j int32) bool {
	b, c := branch{p.was.t, p.was.live, i}, branch{p.would.t, p.would.live, j}
	if i == b.s.source || j == c.s.source {
		return i == b.s.source && j == c.s.source
	}
	if p.same == nil {
		p.same = make([]int8, len(b.s.dist))
	}
	if p.same[i] == 0 {
		p.same[i] = -1
		if b.sameLastStep(c) && p.samePath(b.last().from, c.last().from) {
			p.same[i] = 1
		}
	}
	return p.same[i] > 0
}

// wayBook writes down the paths of some trees. A path shares its memory with the first one that continues it.
type wayBook map[*spf][]writtenPath

type writtenPath struct {
	groups, connectors []GUID
	continued          bool
}

// way is [branch.way].
func (book wayBook) way(b branch) Way {
	if b.to < 0 {
		return Way{Cost: -1}
	}
	if book[b.s] == nil {
		book[b.s] = make([]writtenPath, len(b.s.dist))
	}
	p := b.write(book[b.s])
	return Way{Cost: b.s.dist[b.to].cost(), Path: slices.Clip(p.groups), Over: slices.Clip(p.connectors), Held: b.t.heldOn(b.s, b.to)}
}

// write returns the branch's entry among the paths of its tree.
func (b branch) write(paths []writtenPath) *writtenPath {
	p := &paths[b.to]
	if p.groups != nil {
		return p
	}
	if b.to != b.s.source {
		before := branch{b.t, b.s, b.last().from}.write(paths)
		p.groups, p.connectors = before.groups, before.connectors
		if before.continued {
			p.groups, p.connectors = slices.Clip(p.groups), slices.Clip(p.connectors)
		}
		before.continued = true
		p.connectors = append(p.connectors, b.t.top.Connectors[b.last().conn].GUID)
	}
	p.groups = append(p.groups, b.t.top.Groups[b.to].GUID)
	return p
}
