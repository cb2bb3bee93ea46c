package topo

import (
	"testing"

	"github.com/postroad/postroad/linkstate"
	"github.com/postroad/postroad/routing"
)

// An older paris-1 hands mail for the drained connector to paris-2, because its own link is down. paris-2 must not hand it back.
func TestHardDrainDoesNotLoopWithAnOlderBridgehead(t *testing.T) {
	conf := configuration(t, `
- {kind: RoutingGroup, name: paris, spec: {}}
- {kind: RoutingGroup, name: oslo, spec: {}}
- {kind: Server, name: paris-1, spec: {routingGroup: paris, fqdn: p1.test}}
- {kind: Server, name: paris-2, spec: {routingGroup: paris, fqdn: p2.test}}
- {kind: Server, name: oslo-1, spec: {routingGroup: oslo, fqdn: o1.test}}
- {kind: RoutingGroupConnector, name: main, spec: {sourceGroup: paris, targetGroup: oslo, cost: 1, drain: hard}}
- {kind: RoutingGroupConnector, name: backup, spec: {sourceGroup: paris, targetGroup: oslo, cost: 9, drain: soft, localBridgeheads: [paris-1]}}
- {kind: SMTPConnector, name: internet, spec: {routingGroup: paris, addressSpaces: ["*"], drain: hard}}
`)
	for version, want := range map[string]string{"0.8.0": "oslo-1", "0.9.0-dev": "paris-1", "0.10.0": "paris-1", "1.0.0": "paris-1"} {
		links := linkstate.TableOf([]*linkstate.Record{{Server: guid("paris-1"), Incarnation: 1, Status: linkstate.Alive, Version: version,
			Connectors: []linkstate.ConnectorState{{Connector: guid("main"), Down: true}}}})
		table := routing.Build(Build(conf, links, guid("paris-2"), 1))
		if d := table.ToServer(guid("oslo-1"), nil); d.Next != guid(want) {
			t.Errorf("beside %s: %+v, want %s", version, d, want)
		}
		if d := table.ToAddress("SMTP", "example.net", nil); d.Kind != routing.Unreachable {
			t.Errorf("beside %s, mail uses the drained exit: %+v", version, d)
		}
	}
}
