package layout

import (
	"strings"
	"testing"
)

const groupListens = `
{kind: Organization, name: example}
---
{kind: RoutingGroup, name: office}
---
{kind: RoutingGroup, name: lab}
---
{kind: RoutingGroup, name: unused}
---
{kind: Server, name: relay, spec: {routingGroup: office, fqdn: relay.example.test}}
---
{kind: Server, name: spare, spec: {routingGroup: office, fqdn: spare.example.test}}
---
{kind: Server, name: test, spec: {routingGroup: lab, fqdn: test.example.test}}
---
{kind: VirtualServer, name: mx, spec: {routingGroup: office, relay: {networks: [10.1.0.0/16]}, tls: {certificateFile: /etc/c, keyFile: /etc/k}}}
---
{kind: VirtualServer, name: submission, spec: {routingGroup: office, preset: submission}}
---
{kind: VirtualServer, name: lab-mx, spec: {routingGroup: lab}}
---
{kind: VirtualServer, name: unused-mx, spec: {routingGroup: unused}}
---
{kind: Device, name: scanner, spec: {addresses: [10.3.0.1], virtualServers: [mx]}}
`

func TestEditsWithVirtualServersOfAGroup(t *testing.T) {
	l := read(t, groupListens)
	add := func(n NewServer) string {
		e, _, err := l.AddServer(n)
		return outcome(t, l, e, err)
	}
	is := func(e Edit, err error) string { return outcome(t, l, e, err) }
	for name, c := range map[string]struct {
		got          string
		with, absent []string
	}{
		"a further server": {add(NewServer{Name: "r3", Group: "office"}),
			[]string{"r3 runs VirtualServer/mx", "r3 runs VirtualServer/submission"}, []string{"kind: VirtualServer", "kind: Device"}},
		"a new site": {add(NewServer{Name: "l1", Group: "lyon", Like: "relay"}),
			[]string{"name: lyon-mx spec: routingGroup: lyon", "name: lyon-submission spec: routingGroup: lyon", "10.1.0.0/16", "- mx - lyon-mx"},
			[]string{"server: l1", "/etc/c"}},
		"the perimeter": {add(NewServer{Name: "edge", Group: "office", Perimeter: true}),
			[]string{"name: edge-mx spec: server: edge"}, []string{"preset", "runs", "kind: Device"}},
		"a move": {is(l.MoveServer("spare", "lab")),
			[]string{"name: spare-submission spec: server: spare", "runs VirtualServer/lab-mx of its new routing group in place of VirtualServer/mx"},
			[]string{"spare-mx"}},
		"a removed server": {is(l.RemoveServer("spare")), []string{"delete Server/spare"}, []string{"VirtualServer"}},
		"a removed group":  {is(l.RemoveGroup("unused")), []string{"delete VirtualServer/unused-mx delete RoutingGroup/unused"}, nil},
	} {
		for _, want := range c.with {
			if !strings.Contains(c.got, want) {
				t.Errorf("%s: lacks %q: %s", name, want, c.got)
			}
		}
		for _, unwanted := range c.absent {
			if strings.Contains(c.got, unwanted) {
				t.Errorf("%s: has %q: %s", name, unwanted, c.got)
			}
		}
	}
}
