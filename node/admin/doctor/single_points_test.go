package doctor

import (
	"crypto/md5"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/postroad/postroad/node/admin/verify"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	"github.com/postroad/postroad/routing"
)

// randomMap has up to five routing groups of up to three servers. Its states are random too, and must not matter.
func randomMap(r *rand.Rand) *topologyv1.ShowResponse {
	m := &topologyv1.ShowResponse{}
	for i := range 1 + r.IntN(5) {
		g := &topologyv1.Group{Name: fmt.Sprint("g", i)}
		for j := range []int{0, 1, 1, 1, 2, 2, 3}[r.IntN(7)] {
			g.Servers = append(g.Servers, &topologyv1.Server{
				Name: fmt.Sprintf("g%d-%d", i, j+1), State: []string{"up", "down"}[r.IntN(2)], SmtpAddress: "192.0.2.1:25",
			})
		}
		m.Groups = append(m.Groups, g)
	}
	some := func(g *topologyv1.Group) []string {
		all := verify.ServerNames(g)
		r.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
		return all[:min(len(all), 1+r.IntN(3))]
	}
	for i := range r.IntN(14) {
		from, to := m.Groups[r.IntN(len(m.Groups))], m.Groups[r.IntN(len(m.Groups))]
		k := &topologyv1.Connector{Name: fmt.Sprint("k", i), Kind: "SMTPConnector", SourceGroup: from.Name, Disabled: r.IntN(8) == 0, Up: r.IntN(2) == 0}
		setBridgeheads(k, some(from))
		switch {
		case from == to:
			k.AddressSpaces, k.GroupScope = []string{[]string{"SMTP:*;1", "SMTP:*;5", "SMTP:*.net;1"}[r.IntN(3)]}, r.IntN(3) == 0
			k.Senders = []string{"@example.com"}[:r.IntN(6)/5]
		case r.IntN(8) == 0:
			k.TargetGroup = to.Name
		default:
			k.Kind = "RoutingGroupConnector"
			k.TargetGroup = to.Name
			k.RemoteBridgeheads = some(to)
		}
		m.Connectors = append(m.Connectors, k)
	}
	return m
}

func setBridgeheads(k *topologyv1.Connector, names []string) {
	k.Bridgeheads = nil
	for _, name := range names {
		k.Bridgeheads = append(k.Bridgeheads, &topologyv1.Bridgehead{Server: name})
	}
}

// factsOf gathers the single points of a map, as a node does from its configuration.
func factsOf(m *topologyv1.ShowResponse) ClusterFacts {
	guid := func(name string) routing.GUID { return md5.Sum([]byte(name)) }
	var top routing.Topology
	for _, g := range m.Groups {
		top.Groups = append(top.Groups, routing.Group{GUID: guid(g.Name), Name: g.Name})
		for _, s := range g.Servers {
			top.Servers = append(top.Servers, routing.Server{GUID: guid(s.Name), Name: s.Name, Group: guid(g.Name), Up: true})
		}
	}
	for _, k := range m.Connectors {
		c := routing.Connector{GUID: guid(k.Name), Name: k.Name, Group: guid(k.SourceGroup), Disabled: k.Disabled,
			Senders: make([]routing.Reservation, len(k.Senders))}
		if k.Kind == "SMTPConnector" {
			c.Kind = routing.SMTPConnector
		}
		if k.GroupScope {
			c.Scope = routing.ScopeGroup
		}
		if k.TargetGroup != "" {
			c.Targets = []routing.Edge{{Group: guid(k.TargetGroup), Cost: 10}}
		}
		for _, space := range k.AddressSpaces {
			pattern, cost, _ := strings.Cut(strings.TrimPrefix(space, "SMTP:"), ";")
			c.AddressSpaces = append(c.AddressSpaces, routing.AddressSpace{Pattern: pattern, Cost: int(cost[0] - '0')})
		}
		for _, name := range verify.BridgeheadNames(k) {
			c.Bridgeheads = append(c.Bridgeheads, routing.Bridgehead{Server: guid(name), Up: true})
		}
		for _, name := range k.RemoteBridgeheads {
			c.Remote = append(c.Remote, guid(name))
		}
		top.Connectors = append(top.Connectors, c)
	}
	return ClusterFacts{Map: m, SinglePoints: verify.FindSinglePoints(top, []routing.Message{{}})}
}

// handsOver is the oracle's idea of one hop between two servers.
func handsOver(m *topologyv1.ShowResponse, a, b string) bool {
	_, from := serverOf(m, a)
	_, to := serverOf(m, b)
	return from == to || slices.ContainsFunc(m.Connectors, func(k *topologyv1.Connector) bool {
		return !k.Disabled && IsBridgehead(k, a) && k.TargetGroup == to.Name && (k.Kind == "SMTPConnector" || slices.Contains(k.RemoteBridgeheads, b))
	})
}

// oracle tries the loss of every server on every pair of the others, server by server.
func oracle(m *topologyv1.ShowResponse) (found []string) {
	var servers []string
	for _, g := range m.Groups {
		servers = append(servers, verify.ServerNames(g)...)
	}
	var reaches func(a, b string, avoid map[string]bool) bool
	reaches = func(a, b string, avoid map[string]bool) bool {
		avoid[a] = true
		return a == b || slices.ContainsFunc(servers, func(c string) bool { return !avoid[c] && handsOver(m, a, c) && reaches(c, b, avoid) })
	}
	sendsBy := func(a, exit string) bool {
		_, g := serverOf(m, a)
		return reaches(a, exit, map[string]bool{}) && slices.ContainsFunc(m.Connectors, func(k *topologyv1.Connector) bool {
			return !k.Disabled && IsBridgehead(k, exit) && len(k.Senders) == 0 && (!k.GroupScope || k.SourceGroup == g.Name) &&
				len(k.AddressSpaces) > 0 && strings.HasPrefix(k.AddressSpaces[0], "SMTP:*;")
		})
	}
	for _, lost := range servers {
		others := slices.DeleteFunc(slices.Clone(servers), func(s string) bool { return s == lost })
		for _, a := range others {
			if sendsBy(a, lost) && !slices.ContainsFunc(others, func(b string) bool { return sendsBy(a, b) }) {
				found = append(found, SingleExit+" "+lost)
			}
			for _, b := range others {
				if reaches(a, b, map[string]bool{}) && !reaches(a, b, map[string]bool{lost: true}) {
					found = append(found, SingleHub+" "+lost)
				}
			}
		}
	}
	return union(found, nil)
}

// carryOut does to a map what the commands of a cure do to the configuration.
func carryOut(t *testing.T, m *topologyv1.ShowResponse, paste string) {
	group := func(name string) *topologyv1.Group {
		return m.Groups[slices.IndexFunc(m.Groups, func(g *topologyv1.Group) bool { return g.Name == name })]
	}
	for line := range strings.Lines(paste) {
		switch w := strings.Fields(line); w[1] + " " + w[2] {
		case "node add":
			if s, _ := serverOf(m, w[3]); s != nil {
				t.Fatalf("the server exists: %s", line)
			}
			group(w[5]).Servers = append(group(w[5]).Servers, &topologyv1.Server{Name: w[3]})
		case "group connect":
			for _, ends := range [][2]string{{w[3], w[4]}, {w[4], w[3]}} {
				k := &topologyv1.Connector{Kind: "RoutingGroupConnector", SourceGroup: ends[0], TargetGroup: ends[1],
					RemoteBridgeheads: verify.ServerNames(group(ends[1]))}
				setBridgeheads(k, verify.ServerNames(group(ends[0])))
				m.Connectors = append(m.Connectors, k)
			}
		case "group bridgeheads":
			k := m.Connectors[slices.IndexFunc(m.Connectors, func(k *topologyv1.Connector) bool { return connector(k) == w[7] })]
			if k.SourceGroup == w[3] {
				setBridgeheads(k, w[4:6])
			} else {
				k.RemoteBridgeheads = w[4:6]
			}
		default:
			t.Fatalf("unknown command: %s", line)
		}
	}
}

func TestSinglePointsAgreeWithAnOracleAndTheirCuresWork(t *testing.T) {
	seen := map[string]int{}
	for seed := range uint64(1500) {
		world := func() *topologyv1.ShowResponse { return randomMap(rand.New(rand.NewPCG(seed, 0))) }
		var got []string
		for _, f := range factsOf(world()).singlePoints() {
			if f.Result != Warn {
				continue
			}
			key := f.Code + " " + f.Nodes[0]
			cured := world()
			got = append(got, key)
			seen[f.Code+" "+strings.Fields(f.Paste)[2]]++
			carryOut(t, cured, f.Paste)
			if slices.Contains(oracle(cured), key) {
				t.Fatalf("seed %d: %s remains after\n%s\nin %v", seed, key, f.Paste, world())
			}
		}
		if want := oracle(world()); !slices.Equal(union(got, nil), want) {
			t.Fatalf("seed %d: got %q, want %q in %v", seed, got, want, world())
		}
	}
	if len(seen) != 5 {
		t.Errorf("the maps do not lead to all five cures: %v", seen)
	}
}

func TestASinglePointForSomeMailSaysSo(t *testing.T) {
	g := &topologyv1.Group{Name: "g", Servers: []*topologyv1.Server{{Name: "a", SmtpAddress: "192.0.2.1:25"}, {Name: "b"}}}
	for partly, want := range map[bool][2]string{
		false: {"sends the Internet mail of g.", "While it is down, mail is queued between g and h, from g to i."},
		true:  {"sends some Internet mail of g,", "While it is down, that mail is queued between g and h, from g to i."},
	} {
		cuts := []verify.Cut{{GroupPair: verify.GroupPair{From: "g", To: "h"}, BothWays: true}, {GroupPair: verify.GroupPair{From: "g", To: "i"}}}
		found := ClusterFacts{Map: &topologyv1.ShowResponse{Groups: []*topologyv1.Group{g}}, SinglePoints: verify.SinglePoints{
			Exits: []verify.SingleExit{{Host: "a", Groups: []string{"g"}, Partly: partly}},
			Hubs:  []verify.SingleHub{{Host: "a", Cuts: cuts, Partly: partly}}}}.singlePoints()
		if len(found) != 2 || !strings.Contains(found[0].Text, want[0]) || !strings.Contains(found[1].Text, want[1]) {
			t.Errorf("partly %t: %+v", partly, found)
		}
	}
}

func TestCAKeyIsWarnedOfInLargerOrganisationsOnly(t *testing.T) {
	at := CAKeyPlace{Host: "a.example.com", Path: "/etc/postroad/ca", Closed: true}
	for addresses, want := range map[string]Result{"192.0.2.1:25": Skip, "127.0.0.1:2501 127.0.0.1:2502": Skip, "192.0.2.1:25 192.0.2.2:25": Warn} {
		g := &topologyv1.Group{Name: "g"}
		for _, a := range strings.Fields(addresses) {
			g.Servers = append(g.Servers, &topologyv1.Server{Name: a, SmtpAddress: a})
		}
		if found := CAKey(at, &topologyv1.ShowResponse{Groups: []*topologyv1.Group{g}}); len(found) != 1 || found[0].Result != want {
			t.Errorf("%s: %+v, want %v", addresses, found, want)
		}
	}
}
