package verify

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/postroad/postroad/node/cluster/topo"
	issuerv1 "github.com/postroad/postroad/proto/postroad/issuer/v1"
	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	"github.com/postroad/postroad/routing"
)

// Map checks the organisation as one node sees it now: directory and state of
// links together. A host that has never joined is a fault only if its token has
// expired, or if the hosts that have joined depend on it.
func Map(top routing.Topology, newHosts ...*issuerv1.NewHost) []Check {
	m := newMap(top, newHosts)
	undrained := m.undrained()
	unused, waiting, spare := m.unused()
	return []Check{
		{Name: ServersUp, Failures: m.dead(), Remarks: append(m.drained(), m.pending()...)},
		refusals(top),
		{Name: LinksUp, Failures: m.down()},
		{Name: GroupsReachable, Failures: markDrained(m.islands(), undrained.islands())},
		{Name: GroupsJoined, Failures: m.unjoined()},
		{Name: GroupsHaveExit, Failures: markDrained(m.wayOut(), undrained.wayOut())},
		{Name: LinksLeadBack, Failures: m.oneWay()},
		{Name: ConnectorsUsable, Failures: unused, Warnings: waiting, Remarks: spare},
	}
}

// unreachable is more than any way can cost.
const unreachable = 1 << 30

// orgMap is the topology, ready for questions. Groups are counted by their place.
type orgMap struct {
	top     routing.Topology
	group   map[routing.GUID]int
	server  map[routing.GUID]*routing.Server
	members []int   // servers of each group
	joined  []int   // those of them whose hosts have joined
	now     [][]int // least cost from group to group over links that are up
	plan    [][]int // the same if all were up
	parts   parts   // which groups with servers are joined by connectors, up or not

	newHosts []*issuerv1.NewHost
}

func newMap(top routing.Topology, newHosts []*issuerv1.NewHost) *orgMap {
	m := &orgMap{
		top: top, group: make(map[routing.GUID]int), server: make(map[routing.GUID]*routing.Server),
		members: make([]int, len(top.Groups)), joined: make([]int, len(top.Groups)), newHosts: newHosts,
	}
	for i, g := range top.Groups {
		m.group[g.GUID] = i
	}
	for i := range top.Servers {
		s := &top.Servers[i]
		m.server[s.GUID] = s
		if g, ok := m.group[s.Group]; ok {
			m.members[g]++
			if !m.isNew(s) {
				m.joined[g]++
			}
		}
	}
	m.parts = newParts(len(top.Groups))
	for i := range top.Connectors {
		m.edges(&top.Connectors[i], func(from, to, _ int) {
			if m.members[from] > 0 && m.members[to] > 0 {
				m.parts.join(from, to)
			}
		})
	}
	m.now = m.distances(m.up)
	m.plan = m.distances(func(c *routing.Connector) bool { return !c.Disabled })
	return m
}

// undrained returns the map as it would be if no connector were drained hard.
func (m *orgMap) undrained() *orgMap {
	if !slices.ContainsFunc(m.top.Connectors, func(c routing.Connector) bool { return c.Drain == routing.DrainHard }) {
		return m
	}
	top := m.top
	top.Connectors = slices.Clone(top.Connectors)
	for i := range top.Connectors {
		top.Connectors[i].Drain = routing.DrainNone
	}
	return newMap(top, m.newHosts)
}

func (m *orgMap) isNew(s *routing.Server) bool { return s != nil && NewHost(m.newHosts, s.Name) != nil }

// pending has a line for each host that may still join.
func (m *orgMap) pending() (lines []string) {
	for _, h := range m.newHosts {
		if !h.GetTokenExpired() {
			lines = append(lines, JoinNote(h))
		}
	}
	return lines
}

// markDrained marks the failures that the map without drains does not have.
func markDrained(failures, undrained []Detail) []Detail {
	for i, f := range failures {
		failures[i].Drained = !slices.ContainsFunc(undrained, func(d Detail) bool { return d.Object == f.Object })
	}
	return failures
}

// up: at least one bridgehead lives and says that the link works.
func (m *orgMap) up(c *routing.Connector) bool {
	return !c.Disabled && c.Drain != routing.DrainHard && slices.ContainsFunc(c.Bridgeheads, func(b routing.Bridgehead) bool {
		s := m.server[b.Server]
		return b.Up && s != nil && s.Up && !m.isNew(s)
	})
}

// edges calls with each edge between groups that exist.
func (m *orgMap) edges(c *routing.Connector, f func(from, to, cost int)) {
	from, ok := m.group[c.Group]
	for _, e := range c.Targets {
		if to, exists := m.group[e.Group]; ok && exists {
			f(from, to, max(e.Cost, 1))
		}
	}
}

// distances by Bellman and Ford: a map has few edges for each group, and nobody
// waits for a check.
func (m *orgMap) distances(usable func(*routing.Connector) bool) [][]int {
	n := len(m.top.Groups)
	type edge struct{ from, to, cost int }
	var edges []edge
	for i := range m.top.Connectors {
		if c := &m.top.Connectors[i]; usable(c) {
			m.edges(c, func(from, to, cost int) { edges = append(edges, edge{from, to, cost}) })
		}
	}
	all := make([][]int, n)
	for start := range all {
		d := slices.Repeat([]int{unreachable}, n)
		d[start] = 0
		for better := true; better; {
			better = false
			for _, e := range edges {
				if d[e.from] < unreachable && d[e.from]+e.cost < d[e.to] {
					d[e.to] = d[e.from] + e.cost
					better = true
				}
			}
		}
		all[start] = d
	}
	return all
}

func (m *orgMap) dead() []Detail {
	var found []Detail
	for _, s := range m.top.Servers {
		switch h := NewHost(m.newHosts, s.Name); {
		case h.GetTokenExpired():
			found = append(found, Detail{Object: s.Name, Text: JoinNote(h)})
		case h != nil:
		case !s.Up:
			found = append(found, Detail{Object: s.Name, Reason: s.Reason})
		case s.Unheard && !m.apart(s):
			found = append(found, Detail{Object: s.Name, Reason: "nothing is heard of it: it never ran, or no connector joins its group to this one"})
		}
	}
	return found
}

// apart reports whether no news of a server can reach this node. [orgMap.unjoined] names that cause.
func (m *orgMap) apart(s routing.Server) bool {
	self := m.server[m.top.Self]
	return self != nil && len(m.parts) > 0 && m.parts[m.group[s.Group]] != m.parts[m.group[self.Group]]
}

// drained is what mail is kept away from: no failure, but worth knowing.
func (m *orgMap) drained() []string {
	var lines []string
	for _, s := range m.top.Servers {
		if s.Drain != routing.DrainNone {
			lines = append(lines, s.Name+" is drained "+drainWord(s.Drain))
		}
	}
	return lines
}

func drainWord(d routing.Drain) string {
	if d == routing.DrainSoft {
		return "softly"
	}
	return "hard"
}

func (m *orgMap) down() []Detail {
	var found []Detail
	for i := range m.top.Connectors {
		c := &m.top.Connectors[i]
		if m.endWithout(c, m.joined) != "" {
			continue
		}
		inService := !c.Disabled && c.Drain != routing.DrainHard
		noneJoined := !slices.ContainsFunc(c.Bridgeheads, func(b routing.Bridgehead) bool { return !m.isNew(m.server[b.Server]) })
		for _, b := range c.Bridgeheads {
			if inService && noneJoined {
				found = append(found, Detail{Object: c.Name, Bridgehead: m.server[b.Server].Name, Reason: "the bridgehead has not joined yet", NotJoined: true})
			}
			// A dead server is told of by itself.
			if s := m.server[b.Server]; !c.Disabled && !b.Up && s != nil && s.Up {
				found = append(found, Detail{Object: c.Name, Bridgehead: s.Name, Reason: b.Reason})
			}
		}
	}
	return found
}

// CompleteReasons replaces the reasons that link state has for failed links by the present and
// whole ones, from a table for which the bridgeheads were asked.
func CompleteReasons(checks []Check, table *linkstatev1.ListResponse) {
	present := map[[2]string]string{}
	for _, e := range table.GetEntries() {
		for _, c := range e.GetConnectors() {
			if c.GetReason() != "" {
				present[[2]string{c.GetConnector(), e.GetServer()}] = topo.LinkReason(c.GetReason(), c.GetSuppressedUntilUnixMs())
			}
		}
	}
	for _, c := range checks {
		for i, d := range c.Failures {
			c.Failures[i].Reason = cmp.Or(present[[2]string{d.Object, d.Bridgehead}], d.Reason)
		}
	}
}

// islands says of each group with servers which others it does not reach.
func (m *orgMap) islands() []Detail {
	// A group that is down reaches none, and a thousand of them would name a million.
	const mostNamedIfDown = 10
	runs := make(map[routing.GUID]bool)
	for _, s := range m.top.Servers {
		runs[s.Group] = runs[s.Group] || s.Up
	}
	var found []Detail
	for from, g := range m.top.Groups {
		var missing []string
		for to, t := range m.top.Groups {
			if m.joined[from] > 0 && m.joined[to] > 0 && m.now[from][to] == unreachable {
				missing = append(missing, t.Name)
			}
		}
		if len(missing) > mostNamedIfDown && !runs[g.GUID] {
			text := fmt.Sprintf("%s does not reach %d routing groups, because its servers are down", g.Name, len(missing))
			found = append(found, Detail{Object: g.Name, Text: text})
		} else if len(missing) > 0 {
			found = append(found, Detail{Object: g.Name, Text: g.Name + " does not reach " + strings.Join(missing, ", ")})
		}
	}
	return found
}

// unjoined has a detail for each part of the organisation that no connector joins to the largest part, up or not.
func (m *orgMap) unjoined() (alone []Detail) {
	if len(m.parts) == 0 {
		return nil
	}
	servers := make([]int, len(m.parts))
	for i, first := range m.parts {
		servers[first] += m.members[i]
	}
	largest := slices.Index(servers, slices.Max(servers))
	other := m.top.Groups[largest].Name
	for i, g := range m.top.Groups {
		if servers[i] > 0 && i != largest {
			alone = append(alone, Detail{Object: g.Name, Group: other, Text: fmt.Sprintf("no connector joins the routing groups %s and %s", other, g.Name)})
		}
	}
	return alone
}

// emptyEnd is [EmptyEnd] for this map.
func (m *orgMap) emptyEnd(c *routing.Connector) string { return m.endWithout(c, m.members) }

// endWithout returns a routing group at an end of a connector for which servers has the count 0, or "".
func (m *orgMap) endWithout(c *routing.Connector, servers []int) string {
	ends := []routing.GUID{c.Group}
	if c.Kind == routing.RoutingGroupConnector && len(c.Targets) > 0 {
		ends = append(ends, c.Targets[0].Group)
	}
	for _, end := range ends {
		if g, ok := m.group[end]; ok && servers[g] == 0 {
			return m.top.Groups[g].Name
		}
	}
	return ""
}

func servesAll(c *routing.Connector) bool {
	return len(c.Senders) == 0 && slices.ContainsFunc(c.AddressSpaces, func(a routing.AddressSpace) bool { return a.Type == "SMTP" && a.Pattern == "*" })
}

func (m *orgMap) wayOut() []Detail {
	var out []*routing.Connector
	exists := false
	for i := range m.top.Connectors {
		c := &m.top.Connectors[i]
		if servesAll(c) {
			exists = exists || !c.Disabled
			if m.up(c) {
				out = append(out, c)
			}
		}
	}
	if !exists && m.top.Direct {
		return nil // without any such connector servers send by themselves
	}
	var found []Detail
	for from, g := range m.top.Groups {
		leads := func(c *routing.Connector) bool {
			at, ok := m.group[c.Group]
			return ok && (at == from || c.Scope == routing.ScopeOrganization && m.now[from][at] < unreachable)
		}
		if m.joined[from] > 0 && !slices.ContainsFunc(out, leads) {
			found = append(found, Detail{Object: g.Name, Text: g.Name + " reaches no connector for * that is up"})
		}
	}
	return found
}

func (m *orgMap) oneWay() []Detail {
	var found []Detail
	for _, l := range topo.OneWay(m.top) {
		name := l.Connector.Name
		found = append(found, Detail{Object: name, Text: fmt.Sprintf("%s leads from %s to %s and nothing leads back", name, l.From, l.To)})
	}
	slices.SortFunc(found, func(a, b Detail) int { return strings.Compare(a.Text, b.Text) })
	return found
}

// unused are connectors that no message can take, with the reason; waiting are those whose routing
// group has no server; spare are those that one takes only while others are down.
func (m *orgMap) unused() (unused, waiting []Detail, spare []string) {
	for i := range m.top.Connectors {
		c := &m.top.Connectors[i]
		if group := m.emptyEnd(c); group != "" && !c.Disabled {
			waiting = append(waiting, Detail{Object: c.Name, Group: group, Text: c.Name + " carries no mail while the routing group " + group + " has no server"})
			continue
		}
		if why := m.useless(c); why != "" {
			unused = append(unused, Detail{Object: c.Name, Text: c.Name + " " + why})
			continue
		}
		if c.Drain != routing.DrainNone {
			spare = append(spare, c.Name+" is drained "+drainWord(c.Drain))
			continue
		}
		m.edges(c, func(from, to, cost int) {
			if best := m.plan[from][to]; best < cost && len(c.AddressSpaces) == 0 {
				spare = append(spare, fmt.Sprintf("%s (%d) is a spare: another way from %s to %s costs %d",
					c.Name, cost, m.top.Groups[from].Name, m.top.Groups[to].Name, best))
			}
		})
	}
	return unused, waiting, spare
}

func (m *orgMap) useless(c *routing.Connector) string {
	switch {
	case c.Disabled:
		return "is disabled"
	case len(c.Bridgeheads) == 0:
		return "has no bridgehead: none of those named exists"
	case c.Kind == routing.RoutingGroupConnector && len(c.Remote) == 0:
		return "has no remote bridgehead: none of those named exists"
	case len(c.Targets) == 0 && len(c.AddressSpaces) == 0:
		return "has no address space and leads to no group"
	}
	return ""
}

// refusals checks that no server says in link state that it refuses mail.
func refusals(top routing.Topology) Check {
	var against []string
	for _, s := range top.Servers {
		if s.Refusal != "" {
			against = append(against, s.Name+": "+Refusal(s.Refusal))
		}
	}
	return check(NoRefusals, against)
}

// Refusal says why a node refuses mail, and what follows from that.
func Refusal(reason string) string {
	return "refuses mail: " + reason + "; until that is mended, mail goes round this node where it can, and mail for its mailboxes waits"
}

// Reroutes reports whether a supposed change would give mail another way, or none.
func Reroutes(m *topologyv1.WhatIfResponse) bool {
	return m.GetMovedWays()+m.GetMovedSpaces() > 0 || len(m.GetCutOff()) > 0
}

// AffectsMail reports whether a supposed change would alter the way, the bridgeheads or the
// delivery settings of any mail.
func AffectsMail(m *topologyv1.WhatIfResponse) bool {
	return Reroutes(m) || Reroutes(m.GetAsConfigured()) || len(m.GetTakeovers())+len(m.GetSending()) > 0
}
