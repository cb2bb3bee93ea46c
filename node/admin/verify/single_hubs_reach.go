package verify

import (
	"iter"
	"math/bits"
	"slices"
	"sync"

	"github.com/postroad/postroad/routing"
)

// This file says which routing groups reach each other without a host. Mail takes any path that is left, so costs do not matter,
// and one walk over the map answers for all pairs of groups. Only a connector that holds its mail needs routing's own paths.

// network is the map as one message can use it.
type network struct {
	survey
	message routing.Message
	steps   []step
	// added are the steps of a bypass.
	added []step
	// into and outOf have the steps by routing group, and direct the lowest cost of a working step between two groups. They omit a bypass.
	into, outOf map[int][]step
	direct      map[[2]int]int
}

// step is a connector from one routing group to another. The indexes are those of the survey's groups.
type step struct {
	from, to, cost int
	// broken says that an end has no server. needs has the server that is alone at each end, or zero.
	broken, holds bool
	needs         [2]routing.GUID
}

func (s *step) worksWithout(host routing.GUID) bool {
	return !s.broken && (host.IsZero() || s.needs[0] != host && s.needs[1] != host)
}

func (s survey) networkFor(m routing.Message) network {
	n := network{survey: s, message: m, into: map[int][]step{}, outOf: map[int][]step{}, direct: map[[2]int]int{}}
	for _, c := range s.top.Connectors {
		c.Senders = nil // A reservation concerns only address spaces.
		from, known := s.groupAt[c.Group]
		if !known || c.Disabled || !c.Accepts(&m) {
			continue
		}
		var local []routing.GUID
		for _, b := range c.Bridgeheads {
			local = append(local, b.Server)
		}
		st := step{from: from, holds: c.OnLinkDown == routing.Hold, broken: len(local) == 0, needs: [2]routing.GUID{sole(local)}}
		if c.Kind == routing.RoutingGroupConnector {
			st.broken, st.needs[1] = st.broken || len(c.Remote) == 0, sole(c.Remote)
		}
		for _, e := range c.Targets {
			if st.to, known = s.groupAt[e.Group]; known && st.to != from {
				st.cost = min(max(e.Cost, 1), routing.MaxCost)
				n.add(st)
			}
		}
	}
	return n
}

func (n *network) add(s step) {
	n.steps, n.into[s.to], n.outOf[s.from] = append(n.steps, s), append(n.into[s.to], s), append(n.outOf[s.from], s)
	pair := [2]int{s.from, s.to}
	if cost, known := n.direct[pair]; !s.broken && (!known || s.cost < cost) {
		n.direct[pair] = s.cost
	}
}

// mayPass is false if no mail passes through a routing group, because its neighbours have direct connectors that cost no more.
// At equal cost, routing takes the path with fewer hops.
func (n network) mayPass(group int) bool {
	for _, in := range n.into[group] {
		for _, out := range n.outOf[group] {
			cost, known := n.direct[[2]int{in.from, out.to}]
			if in.from != out.to && (!known || cost > in.cost+out.cost) {
				return true
			}
		}
	}
	return false
}

// sole returns the only server of a list, or zero.
func sole(servers []routing.GUID) routing.GUID {
	if servers = slices.Compact(slices.Clone(servers)); len(servers) == 1 {
		return servers[0]
	}
	return routing.GUID{}
}

// with returns the network after `group connect`.
func (n network) with(a, b int) network {
	n.added = append(n.added, step{from: a, to: b}, step{from: b, to: a})
	return n
}

// each gives all steps, with those of a bypass.
func (n network) each(yield func(*step) bool) {
	for _, steps := range [][]step{n.steps, n.added} {
		for i := range steps {
			if !yield(&steps[i]) {
				return
			}
		}
	}
}

type direction int

const (
	outward direction = iota
	inward
)

// reach has, for each routing group, the groups that its mail reaches, and those whose mail reaches it. Both are found on demand.
type reach [2]func() []groupSet

// reach answers for the loss of a host, or of none if that is zero.
func (n network) reach(lost routing.GUID) reach {
	for s := range n.each {
		if s.holds && !s.worksWithout(lost) && n.hasDetour(s) {
			return n.reachByRouting(lost)
		}
	}
	towards := func(way direction) func() []groupSet {
		return sync.OnceValue(func() []groupSet {
			g := newDigraph(len(n.top.Groups), len(n.steps)+len(n.added))
			for s := range n.each {
				ends := [2]int{s.from, s.to}
				if s.worksWithout(lost) {
					g.add(ends[way], ends[1-way])
				}
			}
			return g.closure()
		})
	}
	return reach{outward: towards(outward), inward: towards(inward)}
}

// hasDetour is false if no mail that takes a step has another path. It then does not matter that the step holds its mail.
func (n network) hasDetour(held *step) bool {
	g := newDigraph(len(n.top.Groups), 2*(len(n.steps)+len(n.added)))
	for s := range n.each {
		if isBack := s.from == held.to && s.to == held.from; s != held && !isBack {
			g.add(s.from, s.to)
			g.add(s.to, s.from)
		}
	}
	return g.closure()[held.from].has(held.to)
}

// reachByRouting costs a search from each routing group.
func (n network) reachByRouting(lost routing.GUID) reach {
	top := n.top
	top.Servers, top.Connectors = slices.Clone(top.Servers), slices.Clone(top.Connectors)
	for i := range top.Servers {
		top.Servers[i].Up = top.Servers[i].GUID != lost
	}
	for _, s := range n.added {
		top.Connectors = append(top.Connectors, n.link(top.Groups[s.from].GUID, top.Groups[s.to].GUID))
	}
	var out, in []groupSet
	for range top.Groups {
		out, in = append(out, newGroupSet(len(top.Groups))), append(in, newGroupSet(len(top.Groups)))
	}
	for from, row := range routing.Reach(top, &n.message) {
		for to, moves := range row {
			if moves {
				out[from].add(to)
				in[to].add(from)
			}
		}
	}
	return reach{outward: func() []groupSet { return out }, inward: func() []groupSet { return in }}
}

// link is the connector that `group connect` makes, with all servers as bridgeheads.
func (s survey) link(from, to routing.GUID) routing.Connector {
	c := routing.Connector{Group: from, Targets: []routing.Edge{{Group: to, Cost: BypassCost}}, Remote: s.servers[to]}
	c.GUID = routing.GUID(slices.Concat(from[8:], to[8:])) // Routing needs only that it is unique.
	for _, server := range s.servers[from] {
		c.Bridgeheads = append(c.Bridgeheads, routing.Bridgehead{Server: server, Up: true})
	}
	return c
}

// digraph has the edges of each vertex in a linked list, so that building it allocates only twice.
type digraph struct {
	first []int32 // by vertex: 1 + the index of an edge, or 0
	edges []digraphEdge
}

type digraphEdge struct{ to, next int32 }

func newDigraph(vertices, edges int) *digraph {
	return &digraph{make([]int32, vertices), make([]digraphEdge, 0, edges)}
}

func (g *digraph) add(from, to int) {
	g.edges = append(g.edges, digraphEdge{int32(to), g.first[from]})
	g.first[from] = int32(len(g.edges))
}

// closure returns the vertices that each vertex reaches. It is Tarjan's algorithm, which completes each strongly connected
// component after all that it leads to. The members of a component share their set.
func (g *digraph) closure() []groupSet {
	reached := make([]groupSet, len(g.first))
	place := make([]int32, len(g.first)) // 1 + the index in open, or 0 before the visit
	open := make([]int32, 0, len(g.first))
	var visit func(v int32) (lowest int32)
	visit = func(v int32) (lowest int32) {
		open = append(open, v)
		place[v] = int32(len(open))
		lowest = place[v]
		for e := g.first[v]; e > 0; e = g.edges[e-1].next {
			if to := g.edges[e-1].to; place[to] == 0 {
				lowest = min(lowest, visit(to))
			} else if reached[to] == nil {
				lowest = min(lowest, place[to])
			}
		}
		if lowest == place[v] {
			g.complete(open[lowest-1:], reached)
			open = open[:lowest-1]
		}
		return lowest
	}
	for v := range g.first {
		if place[v] == 0 {
			visit(int32(v))
		}
	}
	return reached
}

// complete gives the members of a component their set.
func (g *digraph) complete(members []int32, reached []groupSet) {
	set := newGroupSet(len(reached))
	for _, v := range members {
		set.add(int(v))
		for e := g.first[v]; e > 0; e = g.edges[e-1].next {
			for w, word := range reached[g.edges[e-1].to] {
				set[w] |= word
			}
		}
	}
	for _, v := range members {
		reached[v] = set
	}
}

// groupSet has a bit for each routing group.
type groupSet []uint64

func newGroupSet(groups int) groupSet { return make(groupSet, (groups+63)/64) }

func (s groupSet) add(i int)      { s[i/64] |= 1 << (i % 64) }
func (s groupSet) remove(i int)   { s[i/64] &^= 1 << (i % 64) }
func (s groupSet) has(i int) bool { return s[i/64]&(1<<(i%64)) != 0 }

// common counts the groups that both sets have.
func (s groupSet) common(o groupSet) (n int) {
	for w := range s {
		n += bits.OnesCount64(s[w] & o[w])
	}
	return n
}

func (s groupSet) all() iter.Seq[int] {
	return func(yield func(int) bool) {
		for w, word := range s {
			for ; word != 0; word &= word - 1 {
				if !yield(64*w + bits.TrailingZeros64(word)) {
					return
				}
			}
		}
	}
}
