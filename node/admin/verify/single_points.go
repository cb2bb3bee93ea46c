package verify

import (
	"cmp"
	"maps"
	"slices"

	"github.com/postroad/postroad/routing"
)

// SingleExit is a host without which the Internet mail of other servers is queued.
type SingleExit struct {
	Host string
	// Groups are the routing groups of those servers, and Connectors their exits as "KIND/NAME".
	Groups, Connectors []string
	// Partly says that some of that mail has another exit.
	Partly bool
}

// SinglePoints are the hosts whose loss would stop the mail of other hosts, sorted by name.
type SinglePoints struct {
	Exits []SingleExit
	Hubs  []SingleHub
}

// FindSinglePoints asks routing what the loss of each host would do to these messages. The topology must have no faults.
func FindSinglePoints(top routing.Topology, messages []routing.Message) SinglePoints {
	s := newSurvey(top)
	// Each kind of message costs a walk over the map for every host, so only a few are tried between groups.
	const mostForExits, mostForHubs = 64, 4
	links := slices.DeleteFunc(slices.Clone(top.Connectors), func(c routing.Connector) bool { return len(c.Targets) == 0 })
	return SinglePoints{s.exits(toldApart(messages, top.Connectors, mostForExits)), s.hubs(toldApart(messages, links, mostForHubs))}
}

// toldApart keeps the first of all messages that the same connectors accept.
func toldApart(messages []routing.Message, connectors []routing.Connector, most int) (kept []routing.Message) {
	for _, m := range messages {
		isAlike := func(other routing.Message) bool {
			return !slices.ContainsFunc(connectors, func(c routing.Connector) bool { return c.Accepts(&m) != c.Accepts(&other) })
		}
		if len(kept) < most && !slices.ContainsFunc(kept, isAlike) {
			kept = append(kept, m)
		}
	}
	return kept
}

type survey struct {
	top     routing.Topology
	servers map[routing.GUID][]routing.GUID // by routing group
	names   map[routing.GUID]string         // of servers
	groupAt map[routing.GUID]int            // the indexes of the routing groups, which are sorted by name
	joined  map[[2]int]bool                 // the pairs of them that have a connector in either direction
}

func newSurvey(top routing.Topology) survey {
	top.Groups = slices.SortedFunc(slices.Values(top.Groups), func(a, b routing.Group) int { return cmp.Compare(a.Name, b.Name) })
	s := survey{top: top, servers: make(map[routing.GUID][]routing.GUID), names: make(map[routing.GUID]string),
		groupAt: make(map[routing.GUID]int), joined: make(map[[2]int]bool)}
	for _, server := range top.Servers {
		s.servers[server.Group] = append(s.servers[server.Group], server.GUID)
		s.names[server.GUID] = server.Name
	}
	for i, g := range top.Groups {
		s.groupAt[g.GUID] = i
	}
	for _, c := range top.Connectors {
		for _, e := range c.Targets {
			from, to := s.groupAt[c.Group], s.groupAt[e.Group]
			s.joined[[2]int{from, to}], s.joined[[2]int{to, from}] = true, true
		}
	}
	return s
}

// survives reports whether a routing group has a server beside the lost one.
func (s survey) survives(group, lost routing.GUID) bool {
	return slices.ContainsFunc(s.servers[group], func(server routing.GUID) bool { return server != lost })
}

func objectOf(c *routing.Connector) string { return c.Kind.String() + "/" + c.Name }

// exits lets only the exits of a host fail. Mail that merely passes the host on its way to another exit is a matter for hubs.
func (s survey) exits(messages []routing.Message) (found []SingleExit) {
	needsOneHost, exitsOf := make(map[routing.GUID]*routing.Connector), make(map[routing.GUID][]routing.GUID)
	for i := range s.top.Connectors {
		if c := &s.top.Connectors[i]; len(c.Bridgeheads) == 1 && len(c.AddressSpaces) > 0 {
			host := c.Bridgeheads[0].Server
			needsOneHost[c.GUID], exitsOf[host] = c, append(exitsOf[host], c.GUID)
		}
	}
	anywhere := routing.AddressSpace{Pattern: "*"}.Example()
	byHost, tableOf := make(map[string]SingleExit), routing.Tables(s.top)
	for _, group := range s.top.Groups {
		if len(s.servers[group.GUID]) == 0 {
			continue
		}
		table := tableOf(s.servers[group.GUID][0])
		routed, stopped := 0, make(map[string]int)
		for _, m := range messages {
			usual := table.ToAddress("SMTP", anywhere, &m).Connector
			if !usual.IsZero() {
				routed++
			}
			c := needsOneHost[usual]
			if c == nil || !s.survives(group.GUID, c.Bridgeheads[0].Server) {
				continue
			}
			host := s.names[c.Bridgeheads[0].Server]
			m.Failed = exitsOf[c.Bridgeheads[0].Server]
			if c.OnLinkDown == routing.Hold || table.ToAddress("SMTP", anywhere, &m).Connector.IsZero() {
				e := byHost[host]
				e.Host, e.Groups, e.Connectors = host, withName(e.Groups, group.Name), withName(e.Connectors, objectOf(c))
				byHost[host] = e
				stopped[host]++
			}
		}
		for host, count := range stopped {
			e := byHost[host]
			e.Partly = e.Partly || count < routed
			byHost[host] = e
		}
	}
	for _, host := range slices.Sorted(maps.Keys(byHost)) {
		found = append(found, byHost[host])
	}
	return found
}

// withName adds a name to a sorted set.
func withName(names []string, name string) []string {
	at, has := slices.BinarySearch(names, name)
	if has {
		return names
	}
	return slices.Insert(names, at, name)
}
