package forward

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/postroad/postroad/linkstate"
	forwardv1 "github.com/postroad/postroad/proto/postroad/forward/v1"
	"github.com/postroad/postroad/store/directory"
)

// A node asks this many neighbours for one stream. Only one node of a path may take a detour, or
// each attempt to reach a dead server would search the whole organisation.
const (
	maxShortest = 3
	maxDetours  = 2
)

// candidate is a neighbour that may lead to a target.
type candidate struct {
	Neighbour
	detour bool
	rank   int // The lowest is asked first.
	// unlisted says that a search has found the node.
	unlisted bool
}

// candidates returns the neighbours to ask, the best first. mu is held.
func (f *Forwarder) candidates(open *forwardv1.Open) []candidate {
	conf := f.cfg.Configuration()
	g := f.graphOf(conf)
	// The table of a node without any contact, for example with an expired certificate, says nothing about the others.
	informed := sync.OnceValue(func() bool {
		return slices.ContainsFunc(g.neighbours, func(name string) bool { return f.connected(conf, name) })
	})
	usable := func(name string) bool {
		passed := name == f.cfg.Self || slices.Contains(open.GetPath(), name)
		return !passed && internal(conf, name) && (!f.down(conf, name) || !informed())
	}
	distance, isolated := g.distances(g.neighbours, f.destination(conf, open), usable)
	if isolated && open.GetService() != admin {
		for _, name := range g.neighbours {
			if _, leads := distance[name]; !leads && usable(name) {
				distance[name] = maxHops + 1 // The map does not show the service, but a neighbour may reach it.
			}
		}
	}
	shortest := maxHops
	for _, d := range distance {
		shortest = min(shortest, d)
	}
	var list []candidate
	for name, d := range distance {
		s, _ := conf.Server(name)
		if !slices.Contains(open.GetPath(), name) && f.offers(conf, name) {
			c := candidate{Neighbour: neighbourOf(s), detour: d > shortest, rank: d}
			if !f.connected(conf, name) {
				c.rank += 2 * maxHops
			}
			list = append(list, c)
		}
	}
	return best(list, open.GetDetoured())
}

// best shuffles equal candidates, so that bridgeheads share the load and repeated attempts reach all of them.
func best(list []candidate, detoured bool) []candidate {
	rand.Shuffle(len(list), func(a, b int) { list[a], list[b] = list[b], list[a] })
	slices.SortStableFunc(list, func(a, b candidate) int { return cmp.Compare(a.rank, b.rank) })
	room := map[bool]int{false: maxShortest, true: maxDetours}
	if detoured {
		room[true] = 0
	}
	var chosen []candidate
	for _, c := range list {
		if room[c.detour] > 0 {
			room[c.detour]--
			chosen = append(chosen, c)
		}
	}
	return chosen
}

// nextHops is candidates, or the seeds of a node that has no configuration.
func (f *Forwarder) nextHops(open *forwardv1.Open) (list []candidate) {
	if _, configured := f.cfg.Configuration().Server(f.cfg.Self); !configured && f.cfg.Seeds != nil {
		for _, n := range f.cfg.Seeds() {
			list = append(list, candidate{Neighbour: n})
		}
		return best(list, false)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.candidates(open)
}

// destination returns the server towards which a stream travels. A member of etcd on a host of its own is most likely near the issuer.
func (f *Forwarder) destination(conf *directory.Configuration, open *forwardv1.Open) string {
	_, issuing := f.cfg.Identity.Issuer()
	switch open.GetService() {
	case admin:
		return open.GetName()
	case etcd:
		return cmp.Or(serverAt(conf, open.GetName()), issuing)
	}
	return issuing
}

// offers reports whether a neighbour is expected to forward. Its own word counts most, because
// a node that is cut off from etcd cannot read that forwarding was switched on. mu is held.
func (f *Forwarder) offers(conf *directory.Configuration, name string) bool {
	if p := f.peers[name]; p != nil && p.heard && f.connected(conf, name) {
		return p.forwards
	}
	return conf.Forwards() || time.Now().After(f.cfg.Identity.Certificate().Leaf.NotAfter)
}

// connected reports whether link state has a connection to a neighbour. mu is held.
func (f *Forwarder) connected(conf *directory.Configuration, name string) bool {
	s, _ := conf.Server(name)
	return f.links != nil && !f.links.Heard(s.GUID).IsZero()
}

// down reports whether link state has declared a server down. mu is held.
func (f *Forwarder) down(conf *directory.Configuration, name string) bool {
	s, _ := conf.Server(name)
	record := f.table().Get(linkstate.GUID(s.GUID))
	return record != nil && record.Status >= linkstate.Down
}

// table is called with mu held.
func (f *Forwarder) table() *linkstate.Table {
	if f.links == nil {
		return nil
	}
	return f.links.Table()
}
