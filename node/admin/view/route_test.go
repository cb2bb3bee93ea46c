package view

import (
	"strings"
	"testing"

	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

func TestWay(t *testing.T) {
	for want, r := range map[string]*topologyv1.Route{
		"local delivery":                   {Result: "local", NextHop: "local delivery"},
		"failed":                           {Result: "failed", NextHop: "no route"},
		"temporarily refused":              {Result: "failed", Status: "4.3.1"},
		"to node b1 over lk":               {Result: "node", NextHop: "b1", Connector: "lk"},
		"by smart host [192.0.2.1] over w": {Result: "smart host", NextHop: "smart host [192.0.2.1]", Connector: "w"},
		"by example.net (MX)":              {Result: "mx", NextHop: "example.net (MX)"},
		"by drop over x400":                {Result: "drop", NextHop: "x400", Connector: "x400"},
	} {
		if got := NextHop(r); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestRouteLog(t *testing.T) {
	list := []*topologyv1.TableChange{
		{
			TableVersion: 9, TimeUnixMs: 1_800_000_000_000, DirectoryRevision: 3, BuildUs: 150, Moved: 2, Destinations: 6,
			Triggers: []string{"server a: up", "connector b: up at c"}, Examples: []string{"server d: x → y"},
		},
		{TableVersion: 1, TimeUnixMs: 1_800_000_000_000, Triggers: []string{"first table of this process"}},
	}
	lines := func(table Table, columns int) string {
		var out []string
		for _, r := range table.Rows {
			r[1] = "" // local time
			out = append(out, strings.Join(r[:min(len(r), columns)], "|"))
		}
		return strings.Join(out, "\n")
	}
	const plain = `9||150µs|2 of 6|server a: up
||||connector b: up at c
1||0s|-|first table of this process`
	const wide = `9||150µs|2 of 6|server a: up|3
||||connector b: up at c
||||  server d: x → y
1||0s|-|first table of this process|0`
	if got := lines(RouteLog(list, nil, false), 5); got != plain {
		t.Errorf("table:\n%s", got)
	}
	if got := lines(RouteLog(list, nil, true), 6); got != wide {
		t.Errorf("wide:\n%s", got)
	}
	if got := lines(RouteLog(list, nil, false).MainRows(), 1); strings.Count(got, "\n") != 1 {
		t.Errorf("name:\n%s", got)
	}
}

func TestOneSenderIsNotRanked(t *testing.T) {
	r := &topologyv1.Route{Result: "smart host", Connector: "internet",
		Bridgeheads: []*topologyv1.RankedBridgehead{{Server: "relay", Up: true, Chosen: true}}}
	m := &topologyv1.ExplainResponse{Node: "relay", Routes: []*topologyv1.Route{r}}
	if got := Route(m); strings.Contains(got, "bridgehead") {
		t.Errorf("one host:\n%s", got)
	}
	r.Bridgeheads = append(r.Bridgeheads, &topologyv1.RankedBridgehead{Server: "second"})
	if got := Route(m); strings.Count(got, "bridgehead") != 2 {
		t.Errorf("two hosts:\n%s", got)
	}
}

func TestRouteBeginsWithTheOutcome(t *testing.T) {
	m := &topologyv1.ExplainResponse{Address: "a@x.test", Node: "paris-1", Category: []string{"a mailbox"}, Routes: []*topologyv1.Route{{
		Recipient: "a@x.test", Result: "node", NextHop: "oslo-1", Path: []string{"a", "b"}, Cost: 70,
		Reasons:     []string{"path a > b, cost 20", "lowest cost", "failed over; lowest cost"},
		Bridgeheads: []*topologyv1.RankedBridgehead{{Server: "oslo-1", Up: true, Weight: 255}},
	}}}
	if got := Route(m); !strings.HasPrefix(got, "a@x.test: to node oslo-1, cost 70: a → b\n  failed over; lowest cost\n") || strings.Contains(got, "00ff") {
		t.Errorf("plain:\n%s", got)
	}
	if got := WideRoute(m); !strings.Contains(got, "hash 00000000000000ff") {
		t.Errorf("wide:\n%s", got)
	}
	m.Category = []string{"virtual server submission refuses it; the way below is for the other virtual servers"}
	if got := Route(m); !strings.HasSuffix(got, "  "+m.GetCategory()[0]+"\n") {
		t.Errorf("the line of an older node is not shown as it is:\n%s", got)
	}
	m.Caveats = []*topologyv1.RouteCaveat{{Line: m.GetCategory()[0], Refusal: "virtual server submission refuses it"}}
	if got := Route(m); !strings.HasPrefix(got, "a@x.test: ") || !strings.Contains(got, "refuses it; the route above") {
		t.Errorf("accepted on another port:\n%s", got)
	}
	m.Category = []string{"every virtual server refuses it; the way below is for sendmail and pickup"}
	m.Caveats = []*topologyv1.RouteCaveat{{Line: m.GetCategory()[0], Refusal: "every virtual server refuses it", EveryVirtualServer: true}}
	if got := Route(m); !strings.HasPrefix(got, "every virtual server refuses it; the route below") || strings.Count(got, "refuses") != 1 {
		t.Errorf("refused:\n%s", got)
	}
}
