package verify

import (
	"cmp"
	"slices"

	"github.com/postroad/postroad/routing"
)

// SingleHub is a host without which other servers cannot exchange mail.
type SingleHub struct {
	Host string
	// Cuts are the first of the routes that are lost, sorted by name. MoreCuts counts the others, which may be half a million.
	Cuts     []Cut
	MoreCuts int
	// Partly says that some of that mail has another route.
	Partly bool
	// Connectors are those between routing groups that have only this host at one end, as "KIND/NAME".
	Connectors []string
	// Bypass has the routing groups that `group connect` must join, at [BypassCost], to make the host dispensable. It is empty if
	// the host's group has another server, or if new connectors may not help.
	Bypass []GroupPair
}

// GroupPair is a direction between two routing groups.
type GroupPair struct{ From, To string }

// Cut is a lost route. If it is lost in both directions, From is the first of the two names.
type Cut struct {
	GroupPair
	BothWays bool
}

const (
	// BypassCost is the highest cost, so that a new connector takes as little of today's mail as possible.
	BypassCost = 100
	// namedCuts keeps a finding to one sentence.
	namedCuts = 4
)

// soleEnds returns the connectors between routing groups by the servers that are alone at one of their ends. No other server
// can be a hub.
func (s survey) soleEnds() map[routing.GUID][]*routing.Connector {
	ends := make(map[routing.GUID][]*routing.Connector)
	for i := range s.top.Connectors {
		c := &s.top.Connectors[i]
		if c.Disabled || len(c.Targets) == 0 {
			continue
		}
		if len(c.Bridgeheads) == 1 {
			ends[c.Bridgeheads[0].Server] = append(ends[c.Bridgeheads[0].Server], c)
		}
		if len(c.Remote) == 1 {
			ends[c.Remote[0]] = append(ends[c.Remote[0]], c)
		}
	}
	return ends
}

func (s survey) hubs(messages []routing.Message) (found []SingleHub) {
	ends := s.soleEnds()
	l := loss{survey: s}
	staffed := newGroupSet(len(s.top.Groups))
	for i, g := range s.top.Groups {
		if len(s.servers[g.GUID]) > 0 {
			staffed.add(i)
		}
	}
	for _, m := range messages {
		n := s.networkFor(m)
		l.networks, l.before = append(l.networks, n), append(l.before, n.reach(routing.GUID{}))
	}
	for _, host := range s.top.Servers {
		if len(ends[host.GUID]) == 0 {
			continue
		}
		l.host, l.left = host.GUID, slices.Clone(staffed)
		alone := !s.survives(host.Group, host.GUID)
		if home, known := s.groupAt[host.Group]; known && alone {
			if !slices.ContainsFunc(l.networks, func(n network) bool { return n.mayPass(home) }) {
				continue // Most sites of a large organisation are such spokes.
			}
			l.left.remove(home)
		}
		hub := l.describe()
		if len(hub.Cuts) == 0 {
			continue
		}
		hub.Host = host.Name
		for _, c := range ends[host.GUID] {
			hub.Connectors = withName(hub.Connectors, objectOf(c))
		}
		// Mail would go on waiting for a connector to the host that holds it, because a bypass is the dearer route.
		holds := slices.ContainsFunc(ends[host.GUID], func(c *routing.Connector) bool { return c.OnLinkDown == routing.Hold && c.Group != host.Group })
		if alone && !holds {
			hub.Bypass = l.bypass()
		}
		found = append(found, hub)
	}
	slices.SortFunc(found, func(a, b SingleHub) int { return cmp.Compare(a.Host, b.Host) })
	return found
}

// loss is a survey in which one host is down.
type loss struct {
	survey
	host routing.GUID
	// left are the routing groups that still have a server.
	left groupSet
	// networks has one for each message, and before their reach with the host.
	networks []network
	before   []reach
}

// after returns the reach of each network without the host.
func (l loss) after() (after []reach) {
	for _, n := range l.networks {
		after = append(after, n.reach(l.host))
	}
	return after
}

// cuts fills lost with the groups to which a group loses the last route for some message, or from which it does.
func (l loss) cuts(lost groupSet, after []reach, way direction, group int) {
	clear(lost)
	if !l.left.has(group) {
		return
	}
	for i := range after {
		had, has := l.before[i][way]()[group], after[i][way]()[group]
		for w := range lost {
			lost[w] |= had[w] &^ has[w] & l.left[w]
		}
	}
}

func (l loss) pair(from, to int) GroupPair {
	return GroupPair{l.top.Groups[from].Name, l.top.Groups[to].Name}
}

// describe fills in what the loss does to the routes.
func (l loss) describe() (hub SingleHub) {
	after, groups := l.after(), len(l.top.Groups)
	out, in := newGroupSet(groups), newGroupSet(groups)
	directions, mutual := 0, 0
	for from := range groups {
		l.cuts(out, after, outward, from)
		if out.common(out) == 0 {
			continue
		}
		l.cuts(in, after, inward, from)
		directions, mutual = directions+out.common(out), mutual+out.common(in)
		hub.Partly = hub.Partly || slices.ContainsFunc(after, func(r reach) bool { return out.common(r[outward]()[from]) > 0 })
		for to := range out.all() {
			if len(hub.Cuts) == namedCuts {
				break
			}
			if from < to || !in.has(to) {
				hub.Cuts = append(hub.Cuts, Cut{l.pair(from, to), in.has(to)})
			}
		}
	}
	hub.MoreCuts = directions - mutual/2 - len(hub.Cuts)
	return hub
}

// bypass connects pairs of routing groups until no route is lost. It returns nil if that takes a pair which has a connector
// already, whose settings are not doctor's to change, or if a new connector does not get the mail.
func (l loss) bypass() (links []GroupPair) {
	l.networks = slices.Clone(l.networks)
	after, lost := l.after(), newGroupSet(len(l.top.Groups))
	for from := range l.top.Groups {
		l.cuts(lost, after, outward, from)
		for to := range lost.all() {
			if !lost.has(to) || l.joined[[2]int{from, to}] { // The last link may have helped this group too.
				continue
			}
			links = append(links, l.pair(from, to))
			for i, n := range l.networks {
				l.networks[i] = n.with(from, to)
			}
			after = l.after()
			l.cuts(lost, after, outward, from)
			if lost.has(to) {
				return nil
			}
		}
	}
	for from := range l.top.Groups {
		l.cuts(lost, after, outward, from)
		if lost.common(lost) > 0 {
			return nil
		}
	}
	return links
}
