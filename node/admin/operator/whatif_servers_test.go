package operator

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/postroad/postroad/internal/testnode"
	"github.com/postroad/postroad/node/admin/verify"
	"github.com/postroad/postroad/node/admin/view"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	"github.com/postroad/postroad/routing"
	"github.com/postroad/postroad/store/directory/document"
)

const twoServers = `{kind: Organization, name: example, spec: {}}
{kind: RoutingGroup, name: paris, spec: {}}
{kind: Server, name: paris-1, spec: {routingGroup: paris, fqdn: paris-1.test}}
{kind: Server, name: paris-2, spec: {routingGroup: paris, fqdn: paris-2.test}}`

// The node that is asked is paris-1. Each case gives the parts X and Y to either server.
func TestWhatIfAnswersForEachServer(t *testing.T) {
	const (
		internet = `{kind: SMTPConnector, name: internet, spec: {routingGroup: paris, addressSpaces: ["*"], localBridgeheads: [X]}}`
		second   = `{kind: SMTPConnector, name: second, spec: {routingGroup: paris, addressSpaces: ["*"], localBridgeheads: [Y]}}`
		narrowed = `{kind: SMTPConnector, name: internet, spec: {routingGroup: paris, addressSpaces: [partner.test], localBridgeheads: [X]}}`
		onlyY    = `{kind: VirtualServer, name: mx, spec: {server: Y, connectorsOnly: true}}`
	)
	for name, c := range map[string]struct {
		has                []string
		drain, apply, rows string
		lost               string
	}{
		"a member behind the bridgehead": {
			has: []string{internet}, drain: "internet", rows: "paris: 1: paris over internet > unreachable", lost: "from paris to SMTP:*",
		},
		"each server has its own exit": {
			has: []string{internet, second}, drain: "second", rows: "paris (Y): 1: paris over second > 1: paris over internet",
		},
		"one server loses direct delivery": {apply: onlyY, rows: "paris (Y): direct > no route", lost: "from paris (Y) to SMTP:*"},
		"the same, behind a connector":     {has: []string{internet}, apply: onlyY},
		"only one server can do without the connector": {
			has: []string{internet, onlyY}, apply: narrowed, lost: "from paris (Y) to SMTP:*",
			rows: "paris (X): 1: paris over internet > direct; paris (Y): 1: paris over internet > no route",
		},
	} {
		for _, servers := range [][2]string{{"paris-1", "paris-2"}, {"paris-2", "paris-1"}} {
			t.Run(name+"/"+servers[0], func(t *testing.T) {
				cast := strings.NewReplacer("X", servers[0], "Y", servers[1], "\n", "\n---\n").Replace
				op := stoppedNode(t, testnode.Of(t, testnode.Objects(t, []byte(cast(strings.Join(append([]string{twoServers}, c.has...), "\n"))))))
				req := &topologyv1.WhatIfRequest{}
				var err error
				if c.drain != "" {
					req.Drains = []*topologyv1.NewDrain{{Name: c.drain}}
				} else if req.Objects, err = document.DecodeYAML(strings.NewReader(cast(c.apply)), "change.yaml"); err != nil {
					t.Fatal(err)
				}
				m, err := op.WhatIf(req, nil)
				if err != nil {
					t.Fatal(err)
				}
				var rows []string
				for _, r := range view.WhatIf(m).Ways.Rows {
					result, _, _ := strings.Cut(r[3], " (")
					if r[1] == "SMTP:*" {
						rows = append(rows, fmt.Sprintf("%s: %s > %s", r[0], r[2], result))
					}
				}
				want := strings.Split(cast(c.rows), "; ")
				slices.Sort(rows)
				slices.Sort(want)
				if strings.Join(rows, "; ") != strings.Join(want, "; ") {
					t.Errorf("rows %q, want %q", rows, want)
				}
				if got := strings.Join(verify.LostRoutes(m, func(string) []string { return servers[:] }), ", "); got != cast(c.lost) {
					t.Errorf("lost routes %q, want %q", got, cast(c.lost))
				}
				if got := verify.LostRoutes(m, func(string) []string { return servers[:1] }); strings.Contains(c.lost, "Y") && len(got) > 0 {
					t.Errorf("the routes of a server that is removed count as lost: %q", got)
				}
			})
		}
	}
}

func TestTheLoadOfSomeServersIsThatOfTheirConnector(t *testing.T) {
	group, a, b, c := routing.GUID{1}, routing.GUID{2}, routing.GUID{3}, routing.GUID{4}
	n := names{group: "paris", a: "a", b: "b", c: "c"}
	move := func(server byte, to routing.GUID) routing.SpaceMove {
		n[routing.GUID{server}] = fmt.Sprint("paris-", server)
		return routing.SpaceMove{
			From: group, Type: "SMTP", Pattern: "*", Servers: []routing.GUID{{server}}, Before: routing.Exit{Connector: a}, After: routing.Exit{Connector: to},
		}
	}
	sent := offeredBy([]*topologyv1.TrafficResponse{{Group: "paris", Flows: []*topologyv1.Flow{
		{Connector: "a", AddressSpace: "SMTP:*", EnteredMessages: 3}, {Connector: "b", AddressSpace: "SMTP:*", EnteredMessages: 40},
	}}})
	m := effects(routing.Effects{Spaces: []routing.SpaceMove{move(8, b), move(9, c)}, CutOffServers: []routing.GUID{{9}}}, n, sent, effectsListed)
	if m.GetMessages() != 3 || m.GetSpaces()[0].GetMessages() != 3 || m.GetSpaces()[1].GetMessages() != 3 {
		t.Errorf("want the 3 messages of connector a in both rows, and once in the total: %v", m)
	}
	if got := view.WhatIf(m).Verdict; got != "CUT OFF: server paris-9 could no longer send to any other routing group\n" {
		t.Errorf("the verdict is %q", got)
	}
}

// The nodes have counted the partner's mail under SMTP:*.
func TestTheMailOfANewAddressSpaceIsNotCalledNone(t *testing.T) {
	const internet = `{kind: SMTPConnector, name: internet, spec: {routingGroup: paris, addressSpaces: ["*"]}}`
	op := stoppedNode(t, testnode.Of(t, testnode.Objects(t, []byte(strings.ReplaceAll(twoServers+"\n"+internet, "\n", "\n---\n")))))
	for spaces, want := range map[string]string{`["*", "SMTP:partner.test;9"]`: "not counted", `["SMTP:*;9"]`: "no mail"} {
		objs, err := document.DecodeYAML(strings.NewReader(strings.Replace(internet, `["*"]`, spaces, 1)), "change.yaml")
		m, failed := op.WhatIf(&topologyv1.WhatIfRequest{Objects: objs}, nil)
		if err != nil || failed != nil {
			t.Fatal(err, failed)
		}
		e := view.WhatIf(m)
		if last := e.Ways.Rows[len(e.Ways.Rows)-1]; last[len(last)-1] != want || strings.Contains(e.Total, "no mail") != (want == "no mail") {
			t.Errorf("%s: rows %q and %q, want %q", spaces, e.Ways.Rows, e.Total, want)
		}
	}
}
