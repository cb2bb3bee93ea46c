package verify

import (
	"crypto/md5"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/postroad/postroad/routing"
)

// sites builds a topology. The servers of the routing group g are called g-1, g-2 and so on.
type sites struct{ routing.Topology }

func (s *sites) group(name string, servers int) {
	s.Groups = append(s.Groups, routing.Group{GUID: md5.Sum([]byte(name)), Name: name})
	for i := range servers {
		server := fmt.Sprint(name, "-", i+1)
		s.Servers = append(s.Servers, routing.Server{GUID: md5.Sum([]byte(server)), Name: server, Group: md5.Sum([]byte(name)), Up: true})
	}
}

func (s *sites) connector(name, host string) *routing.Connector {
	group, _, _ := strings.Cut(host, "-")
	s.Connectors = append(s.Connectors, routing.Connector{GUID: md5.Sum([]byte(name)), Name: name, Group: md5.Sum([]byte(group)),
		Bridgeheads: []routing.Bridgehead{{Server: md5.Sum([]byte(host)), Up: true}}})
	return &s.Connectors[len(s.Connectors)-1]
}

func (s *sites) exit(name, host string, cost int) *routing.Connector {
	c := s.connector(name, host)
	c.Kind, c.AddressSpaces = routing.SMTPConnector, []routing.AddressSpace{{Type: "SMTP", Pattern: "*", Cost: cost}}
	return c
}

// connect joins two servers in both directions.
func (s *sites) connect(a, b string, change func(*routing.Connector)) {
	for _, ends := range [][2]string{{a, b}, {b, a}} {
		c := s.connector(ends[0]+">"+ends[1], ends[0])
		group, _, _ := strings.Cut(ends[1], "-")
		c.Targets, c.Remote = []routing.Edge{{Group: md5.Sum([]byte(group)), Cost: 10}}, []routing.GUID{md5.Sum([]byte(ends[1]))}
		change(c)
	}
}

func unchanged(*routing.Connector) {}

var smallLargeAndListed = []routing.Message{{SizeBound: 1}, {SizeBound: 2000}, {SizeBound: 1, Sender: routing.NewSenderSet(7)}}

func TestRestrictionsCountForASingleExit(t *testing.T) {
	const all, some = "[{a-1 [a] [SMTPConnector/out] false}]", "[{a-1 [a] [SMTPConnector/out] true}]"
	for name, c := range map[string]struct {
		change func(out, spare *routing.Connector)
		want   string
	}{
		"an unrestricted backup":    {func(_, _ *routing.Connector) {}, "[]"},
		"a backup for bounces only": {func(_, spare *routing.Connector) { spare.NoUser = true }, all},
		"a backup without bounces":  {func(_, spare *routing.Connector) { spare.NoSystem = true }, "[]"},
		"a backup for small mail":   {func(_, spare *routing.Connector) { spare.MaxSize = 1000 }, some},
		"a backup for some senders": {func(_, spare *routing.Connector) { spare.Accept = []routing.SenderID{7} }, some},
		"both have the same limit":  {func(out, spare *routing.Connector) { out.MaxSize, spare.MaxSize = 1000, 1000 }, "[]"},
		"hold":                      {func(out, _ *routing.Connector) { out.OnLinkDown = routing.Hold }, all},
		"the only exit has a list":  {func(out, spare *routing.Connector) { out.Accept, spare.Disabled = []routing.SenderID{7}, true }, all},
	} {
		var s sites
		s.group("a", 2)
		s.exit("out", "a-1", 1)
		s.exit("spare", "a-2", 50)
		c.change(&s.Connectors[0], &s.Connectors[1])
		if got := fmt.Sprint(FindSinglePoints(s.Topology, smallLargeAndListed).Exits); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func TestRestrictionsCountForASingleHub(t *testing.T) {
	small := func(c *routing.Connector) { c.MaxSize = 1000 }
	holds := func(c *routing.Connector) { c.OnLinkDown = routing.Hold }
	for name, c := range map[string]struct {
		toHub, direct func(*routing.Connector)
		want          string
	}{
		"no other route":          {unchanged, nil, "cuts [{{a b} true}], partly false, bypass [{a b}]"},
		"another route":           {unchanged, unchanged, ""},
		"a route for small mail":  {unchanged, small, "cuts [{{a b} true}], partly true, bypass []"},
		"all have the same limit": {small, small, ""},
		"a route for bounces":     {unchanged, func(c *routing.Connector) { c.NoUser = true }, "cuts [{{a b} true}], partly false, bypass []"},
		"a bypass would be idle":  {holds, nil, "cuts [{{a b} true}], partly false, bypass []"},
	} {
		var s sites
		s.group("a", 1)
		s.group("b", 1)
		s.group("hub", 1)
		s.connect("a-1", "hub-1", c.toHub)
		s.connect("b-1", "hub-1", c.toHub)
		if c.direct != nil {
			s.connect("a-1", "b-1", c.direct)
		}
		got := ""
		hubs := FindSinglePoints(s.Topology, smallLargeAndListed).Hubs
		if i := slices.IndexFunc(hubs, func(h SingleHub) bool { return h.Host == "hub-1" }); i >= 0 {
			got = fmt.Sprintf("cuts %v, partly %t, bypass %v", hubs[i].Cuts, hubs[i].Partly, hubs[i].Bypass)
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

// Each of 100 routing groups has an exit. The connectors arrive at the first server of a group, and leave from its last.
func BenchmarkSinglePoints(b *testing.B) {
	for _, servers := range []int{1, 2} {
		for shape, neighbour := range map[string]func(int) int{"star": func(int) int { return 0 }, "chain": func(i int) int { return i - 1 }} {
			var s sites
			for i := range 100 {
				s.group(fmt.Sprint("g", i), servers)
				s.exit(fmt.Sprint("out", i), fmt.Sprint("g", i, "-1"), 1)
				if i > 0 {
					s.connect(fmt.Sprint("g", neighbour(i), "-", servers), fmt.Sprint("g", i, "-1"), unchanged)
				}
			}
			b.Run(fmt.Sprintf("%s/servers=%d", shape, 100*servers), func(b *testing.B) {
				for b.Loop() {
					FindSinglePoints(s.Topology, smallLargeAndListed)
				}
			})
		}
	}
}
