package layout

import (
	"strings"
	"testing"

	"github.com/postroad/postroad/store/directory"
)

func TestThePerimeterGetsNoKeysByDefault(t *testing.T) {
	strict := strings.NewReplacer("name: example}", "name: example, spec: {security: strict}}", ", localBridgeheads: [paris-1]}}", "}}").Replace(organization)
	add := func(n NewServer) func(Layout) (Edit, error) {
		return func(l Layout) (Edit, error) {
			e, _, err := l.AddServer(n)
			return e, err
		}
	}
	exposedHost := add(NewServer{Name: "new", Group: "paris", Perimeter: true})
	for name, c := range map[string]struct {
		organization string
		edit         func(Layout) (Edit, error)
		server, note string
		gets         bool
	}{
		"an inside host":   {strict, add(NewServer{Name: "new", Group: "paris"}), "new", "new will send", true},
		"a perimeter host": {strict, exposedHost, "new", "does not send", false},
		"a moved host":     {strict, func(l Layout) (Edit, error) { return l.MoveServer("mx-1", "paris") }, "mx-1", "does not send", false},
		"a mounted file":   {strings.Replace(strict, "name: internet,", "name: internet, label: mounted-file,", 1), exposedHost, "new", "gets the DKIM keys", true},
		"a sending perimeter": {strings.Replace(strict, "routingGroup: paris, addressSpaces", "routingGroup: dmz, addressSpaces", 1),
			add(NewServer{Name: "new", Group: "dmz"}), "new", "new will send", true},
	} {
		l := read(t, c.organization)
		e, err := c.edit(l)
		said := outcome(t, l, e, err)
		after, err := directory.Overlay(l, e.Put)
		if err != nil {
			t.Fatal(err)
		}
		conf, err := directory.NewConfiguration(0, after)
		if err != nil {
			t.Fatal(err)
		}
		if conf.GetsDKIMKeys(c.server) != c.gets || !strings.Contains(said, c.note) || strings.Contains(said, "will send") != c.gets {
			t.Errorf("%s: want keys %t and the note %q after: %s", name, c.gets, c.note, said)
		}
	}
}

// A relay for High Volume Email has no connector for other domains, and a further host must not send that mail by DNS.
func TestANewServerSendsOnlyOverConnectorsLikeItsModel(t *testing.T) {
	l := read(t, `[{kind: Organization, name: example}, {kind: RoutingGroup, name: office},
		{kind: Server, name: relay, spec: {routingGroup: office, fqdn: relay.example.test}},
		{kind: VirtualServer, name: mx, spec: {server: relay, connectorsOnly: true}},
		{kind: VirtualServer, name: submission, spec: {server: relay, preset: submission, connectorsOnly: true}}]`)
	e, _, err := l.AddServer(NewServer{Name: "second", Group: "lyon"})
	if said := outcome(t, l, e, err); strings.Count(said, "connectorsOnly: true") != 2 {
		t.Errorf("both virtual servers need connectorsOnly: %s", said)
	}
}

func TestThePerimeterInheritsNoRelayClients(t *testing.T) {
	l := read(t, `[{kind: Organization, name: example}, {kind: RoutingGroup, name: office},
		{kind: Server, name: relay, spec: {routingGroup: office, fqdn: relay.example.test}},
		{kind: VirtualServer, name: mx, spec: {server: relay, relay: {networks: [10.0.0.0/8, 127.0.0.1], domains: [corp.test]}}}]`)
	for _, perimeter := range []bool{false, true} {
		e, _, err := l.AddServer(NewServer{Name: "second", Group: "office", Perimeter: perimeter})
		said := outcome(t, l, e, err)
		copied := strings.Contains(said, "networks:") || strings.Contains(said, "domains:")
		if copied == perimeter || strings.Contains(said, "does not relay for 10.0.0.0/8") != perimeter {
			t.Errorf("perimeter %t: %s", perimeter, said)
		}
	}
}

func TestAddingAPerimeterHostSaysWhatItReaches(t *testing.T) {
	for setting, want := range map[string]string{"true": "new can reach etcd's client port and the issuer", "false": "forwarding=true"} {
		l := read(t, strings.Replace(organization, "name: example}", "name: example, spec: {forwarding: "+setting+"}}", 1))
		for _, perimeter := range []bool{false, true} {
			e, _, err := l.AddServer(NewServer{Name: "new", Group: "paris", Perimeter: perimeter})
			if said := outcome(t, l, e, err); strings.Contains(said, want) != perimeter {
				t.Errorf("forwarding %s, perimeter %t: %s", setting, perimeter, said)
			}
		}
	}
}
