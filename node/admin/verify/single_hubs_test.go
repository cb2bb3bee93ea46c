package verify

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/postroad/postroad/internal/testsize"
	"github.com/postroad/postroad/routing"
)

// randomSites has up to nine routing groups, some without a server, and connectors with all settings that decide about a path.
func randomSites(r *rand.Rand) routing.Topology {
	var s sites
	groups := 2 + r.IntN(8)
	for i := range groups {
		s.group(fmt.Sprint("g", i), []int{1, 1, 1, 1, 1, 2, 2, 3, 0}[r.IntN(9)])
	}
	some := func(group routing.GUID) (list []routing.GUID) {
		for _, server := range s.Servers {
			if server.Group == group && (len(list) == 0 || r.IntN(2) == 0) {
				list = append(list, server.GUID)
			}
		}
		return list[min(len(list)/2, r.IntN(2)):]
	}
	holdOneIn := []int{1000, 8, 2}[r.IntN(3)]
	connect := func(from, to routing.GUID) {
		c := s.connector(fmt.Sprint("c", len(s.Connectors)), "")
		c.Group, c.Bridgeheads, c.Remote = from, nil, some(to)
		c.Targets = []routing.Edge{{Group: to, Cost: []int{10, 10, 20, 70}[r.IntN(4)]}}
		for _, server := range some(from) {
			c.Bridgeheads = append(c.Bridgeheads, routing.Bridgehead{Server: server, Up: true})
		}
		if r.IntN(holdOneIn) == 0 {
			c.OnLinkDown = routing.Hold
		}
		switch r.IntN(20) {
		case 0:
			c.Disabled = true
		case 1, 2:
			c.MaxSize = 1000
		case 3:
			c.Accept = []routing.SenderID{7}
		case 4:
			c.Reject = []routing.SenderID{7}
		case 5:
			c.NoUser = true
		case 6, 7:
			c.Kind, c.Remote, c.Scope, c.Senders = routing.SMTPConnector, nil, routing.ScopeGroup, []routing.Reservation{{Sender: 9}}
			c.Targets = append(c.Targets, routing.Edge{Group: s.Groups[r.IntN(groups)].GUID, Cost: 10})
		}
	}
	for range groups - 1 + r.IntN(groups) {
		a, b := s.Groups[r.IntN(groups)].GUID, s.Groups[r.IntN(groups)].GUID
		if connect(a, b); r.IntN(5) > 0 {
			connect(b, a)
		}
	}
	return s.Topology
}

// lostWithout is the oracle. It asks routing for every pair of routing groups, with the host and without it.
func lostWithout(whole, changed routing.Topology, host int) (cuts [][2]int, partly bool) {
	changed.Servers = slices.Clone(changed.Servers)
	changed.Servers[host].Up = false
	runs := func(group int) bool {
		return slices.ContainsFunc(changed.Servers, func(s routing.Server) bool { return s.Up && s.Group == whole.Groups[group].GUID })
	}
	var before, after [][][]bool
	for _, m := range smallLargeAndListed {
		before, after = append(before, routing.Reach(whole, &m)), append(after, routing.Reach(changed, &m))
	}
	for from := range whole.Groups {
		for to := range whole.Groups {
			lost, kept := false, false
			for i := range after {
				lost, kept = lost || before[i][from][to] && !after[i][from][to], kept || after[i][from][to]
			}
			if lost && runs(from) && runs(to) {
				cuts, partly = append(cuts, [2]int{from, to}), partly || kept
			}
		}
	}
	return cuts, partly
}

// bypassOf connects the first pair without a connector that has lost its route, until none is left.
func bypassOf(top routing.Topology, host int) (links []GroupPair) {
	changed, s := top, newSurvey(top)
	cuts, _ := lostWithout(top, changed, host)
	for len(cuts) > 0 {
		i := slices.IndexFunc(cuts, func(c [2]int) bool { return !s.joined[c] })
		if i < 0 {
			return nil
		}
		chosen := cuts[i]
		from, to := top.Groups[chosen[0]], top.Groups[chosen[1]]
		s.joined[chosen], s.joined[[2]int{chosen[1], chosen[0]}] = true, true
		links = append(links, GroupPair{from.Name, to.Name})
		changed.Connectors = append(slices.Clip(changed.Connectors), s.link(from.GUID, to.GUID), s.link(to.GUID, from.GUID))
		if cuts, _ = lostWithout(top, changed, host); slices.Contains(cuts, chosen) {
			return nil
		}
	}
	return links
}

func hubsByBruteForce(top routing.Topology) (hubs []SingleHub) {
	for i, host := range top.Servers {
		cuts, partly := lostWithout(top, top, i)
		hub := SingleHub{Host: host.Name, Partly: partly}
		for _, c := range cuts {
			switch bothWays := slices.Contains(cuts, [2]int{c[1], c[0]}); {
			case bothWays && c[0] > c[1]:
			case len(hub.Cuts) < namedCuts:
				hub.Cuts = append(hub.Cuts, Cut{GroupPair{top.Groups[c[0]].Name, top.Groups[c[1]].Name}, bothWays})
			default:
				hub.MoreCuts++
			}
		}
		mayBypass := !slices.ContainsFunc(top.Servers, func(s routing.Server) bool { return s.Group == host.Group && s.GUID != host.GUID })
		for _, c := range top.Connectors {
			isSole := len(c.Bridgeheads) == 1 && c.Bridgeheads[0].Server == host.GUID || slices.Equal(c.Remote, []routing.GUID{host.GUID})
			if isSole && !c.Disabled {
				hub.Connectors = withName(hub.Connectors, objectOf(&c))
				mayBypass = mayBypass && (c.OnLinkDown != routing.Hold || c.Group == host.Group)
			}
		}
		if mayBypass {
			hub.Bypass = bypassOf(top, i)
		}
		if len(cuts) > 0 {
			hubs = append(hubs, hub)
		}
	}
	return hubs
}

func TestSingleHubsAgreeWithBruteForce(t *testing.T) {
	seen := map[string]bool{}
	for seed := range testsize.Cases(uint64(5000)) {
		top := randomSites(rand.New(rand.NewPCG(seed, 0)))
		got, want := FindSinglePoints(top, smallLargeAndListed).Hubs, hubsByBruteForce(top)
		if !reflect.DeepEqual(got, want) {
			t.Fatalf("seed %d:\n got %+v\nwant %+v", seed, got, want)
		}
		for _, hub := range got {
			seen[fmt.Sprint(hub.Partly, hub.MoreCuts > 0, len(hub.Bypass) > 0)] = true
		}
	}
	if len(seen) != 8 {
		t.Errorf("the maps do not lead to all kinds of hubs: %v", seen)
	}
}

// chain has an exit at its first site.
func chain(length int) routing.Topology {
	var s sites
	for i := range length {
		if s.group(fmt.Sprintf("g%03d", i), 1); i > 0 {
			s.connect(fmt.Sprintf("g%03d-1", i-1), fmt.Sprintf("g%03d-1", i), unchanged)
		}
	}
	s.exit("out", "g000-1", 1)
	return s.Topology
}

// A set of more than 64 routing groups has several words.
func TestEachInnerHostOfALongChainIsAHub(t *testing.T) {
	const length = 150
	hubs := FindSinglePoints(chain(length), smallLargeAndListed).Hubs
	if len(hubs) != length-2 {
		t.Fatalf("%d hubs", len(hubs))
	}
	for i, hub := range hubs {
		bypass := []GroupPair{{"g000", fmt.Sprintf("g%03d", i+2)}}
		if routes := (i + 1) * (length - i - 2); len(hub.Cuts)+hub.MoreCuts != routes || !slices.Equal(hub.Bypass, bypass) {
			t.Errorf("got %+v, want %d routes and the bypass %v", hub, routes, bypass)
		}
	}
}

func TestSinglePointsAllocateInProportionToTheSites(t *testing.T) {
	allocations := func(length int) float64 {
		top := chain(length)
		return testing.AllocsPerRun(1, func() { FindSinglePoints(top, smallLargeAndListed) })
	}
	if few, many := allocations(25), allocations(100); many > 6*few {
		t.Errorf("%.0f allocations for 25 sites, and %.0f for 100", few, many)
	}
}

// A connector that holds its mail costs a search from each site, so the loss of a site that no mail passes must not be tried.
func TestSitesThatNoMailPassesAreNotSearched(t *testing.T) {
	allocations := func(spokes int) float64 {
		var s sites
		s.group("east", 2)
		s.group("west", 2)
		s.connect("east-1", "west-1", unchanged)
		for i := range spokes {
			s.group(fmt.Sprint("g", i), 1)
			for _, hub := range []string{"east-1", "west-1"} {
				s.connect(hub, fmt.Sprint("g", i, "-1"), func(c *routing.Connector) { c.OnLinkDown = routing.Hold })
			}
		}
		return testing.AllocsPerRun(1, func() { FindSinglePoints(s.Topology, smallLargeAndListed) })
	}
	if few, many := allocations(20), allocations(80); many > 6*few {
		t.Errorf("%.0f allocations for 20 sites, and %.0f for 80", few, many)
	}
}

func TestSitesThatAreDownDoNotEachNameAllOthers(t *testing.T) {
	for length, want := range map[int]string{
		3:   "g001 does not reach g000, g002",
		100: "g001 does not reach 99 routing groups, because its servers are down",
	} {
		top := chain(length)
		for i := range top.Servers {
			top.Servers[i].Up = i == 0
		}
		top.Connectors[0].Bridgeheads[0].Up = false
		found := newMap(top, nil).islands()
		if len(found) != length || found[1].Text != want || !strings.HasSuffix(found[0].Text, top.Groups[length-1].Name) {
			t.Errorf("%d sites: got %d details, which begin with %.80q and %.80q", length, len(found), found[0].Text, found[1].Text)
		}
	}
}
