package layout

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

// sites has two servers in oslo and one in lyon, and the further objects.
func sites(t *testing.T, more ...string) Layout {
	t.Helper()
	objects := append([]string{
		"{kind: Server, name: a, spec: {routingGroup: oslo, fqdn: a.example.test}}",
		"{kind: Server, name: b, spec: {routingGroup: oslo, fqdn: b.example.test}}",
		"{kind: Server, name: c, spec: {routingGroup: lyon, fqdn: c.example.test}}",
	}, more...)
	for _, head := range []string{"Organization, name: example", "RoutingGroup, name: oslo", "RoutingGroup, name: lyon", "RoutingGroup, name: rome"} {
		if !strings.Contains(strings.Join(more, ""), head) {
			objects = append(objects, "{kind: "+head+"}")
		}
	}
	return read(t, strings.Join(objects, "\n---\n"))
}

func TestLostKeepers(t *testing.T) {
	copies := func(head, setting string) string {
		return fmt.Sprintf("{kind: %s, spec: {secondCopy: {%s}}}", head, setting)
	}
	const all = "Organization, name: example"
	for _, c := range []struct{ object, server, to, want string }{
		{copies(all, "mode: off"), "b", "rome", ""},
		{copies(all, "mode: prefer"), "b", "rome", "a:false b:false"},
		{copies(all, "mode: require"), "b", "lyon", "a:true"},
		{copies(all, "mode: require"), "c", "rome", ""},
		{copies(all, "mode: require"), "c", "oslo", ""},
		{copies("RoutingGroup, name: rome", "mode: require"), "c", "rome", "c:true"},
		{copies("RoutingGroup, name: oslo", "mode: require, keptIn: [lyon]"), "c", "rome", "a:true b:true"},
		{"{kind: VirtualServer, name: mx, spec: {routingGroup: oslo, secondCopy: {mode: require}}}", "b", "rome", "a:true b:true"},
	} {
		l := sites(t, c.object)
		e, err := l.MoveServer(c.server, c.to)
		if err != nil {
			t.Fatal(err)
		}
		lost, err := l.LostKeepers(e)
		var got []string
		for _, k := range lost {
			got = append(got, fmt.Sprintf("%s:%v", k.Server, k.Required))
		}
		if err != nil || strings.Join(got, " ") != c.want {
			t.Errorf("%s, %s to %s: got %v and %v, want %q", c.object, c.server, c.to, got, err, c.want)
		}
	}
}

func TestAMoveIntoADrainedGroupSaysSo(t *testing.T) {
	l := sites(t, "{kind: RoutingGroup, name: dark, spec: {drain: hard}}")
	for group, want := range map[string]bool{"dark": true, "lyon": false} {
		e, err := l.MoveServer("b", group)
		if err != nil || strings.Contains(strings.Join(e.Notes, " "), "from none to hard") != want {
			t.Errorf("to %s: %q, %v", group, e.Notes, err)
		}
	}
}

func TestAMoveNamesTheClientsThatItLoses(t *testing.T) {
	l := sites(t,
		"{kind: VirtualServer, name: oslo-mx, spec: {routingGroup: oslo, relay: {only: true, networks: [10.1.0.0/16, 10.2.3.0/24], domains: [oslo.test]}}}",
		"{kind: VirtualServer, name: lyon-mx, spec: {routingGroup: lyon, relay: {only: true, networks: [10.2.0.0/16, 10.1.1.0/24]}}}",
		"{kind: Device, name: scanner, spec: {addresses: [10.7.0.1], virtualServers: [oslo-mx]}}",
		"{kind: Device, name: printer, spec: {addresses: [10.7.0.2]}}")
	e, err := l.MoveServer("b", "lyon")
	var commands []string
	for _, w := range e.Warnings {
		commands = append(commands, w[strings.LastIndex(w, "  ")+2:])
	}
	want := []string{
		"postroadctl patch VirtualServer lyon-mx relay.networks+=10.1.0.0/16 relay.domains+=oslo.test",
		"postroadctl patch Device scanner virtualServers+=lyon-mx",
	}
	if err != nil || !slices.Equal(commands, want) {
		t.Errorf("got %q and %v, want the commands %q", e.Warnings, err, want)
	}
}

func TestARenameChangesEveryReferenceAndNothingElse(t *testing.T) {
	l := sites(t,
		"{kind: Organization, name: example, spec: {secondCopy: {keptIn: [lyon, oslo]}}}",
		"{kind: RoutingGroup, name: oslo, spec: {secondCopy: {keptIn: [oslo]}}}",
		"{kind: VirtualServer, name: mx, spec: {routingGroup: oslo}}",
		"{kind: RoutingGroupConnector, name: out, spec: {sourceGroup: oslo, targetGroup: lyon, localBridgeheads: [b]}}",
		"{kind: RoutingGroupConnector, name: in, spec: {sourceGroup: lyon, targetGroup: oslo, remoteBridgeheads: [a]}}",
		"{kind: SMTPConnector, name: internet, spec: {routingGroup: oslo, addressSpaces: ['*']}}",
		"{kind: SMTPConnector, name: vpn, spec: {routingGroup: lyon, smartHosts: [a.example.test], connectedGroups: [{group: oslo}]}}",
		"{kind: ForeignConnector, name: fax, spec: {routingGroup: oslo, addressSpaces: ['FAX:*'], dropDirectory: /var/fax}}")
	written := func(l Layout) string {
		var b strings.Builder
		for _, kind := range Kinds() {
			objs := l.Of(kind)
			slices.SortFunc(objs, func(a, b *directory.Object) int {
				return strings.Compare(a.GetMetadata().GetGuid(), b.GetMetadata().GetGuid())
			})
			if err := document.EncodeYAML(&b, objs); err != nil {
				t.Fatal(err)
			}
		}
		return b.String()
	}
	want := strings.ReplaceAll(written(l), "oslo", "bergen")
	e, err := l.RenameGroup("Oslo", "bergen")
	if got := written(l.After(e)); err != nil || got != want || len(e.Delete) > 0 {
		t.Errorf("got %v, the deletions %v and\n%s\nwant\n%s", err, e.Delete, got, want)
	}
	if _, err := l.RenameGroup("oslo", "Lyon"); err == nil {
		t.Error("a routing group takes the name of another")
	}
}
