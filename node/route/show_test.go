package route

import (
	"strings"
	"testing"

	"github.com/postroad/postroad/routing"
)

func TestTheMapNamesTheNextHopsOfAConnectorWithoutSmartHosts(t *testing.T) {
	const smtp, foreign = "{kind: SMTPConnector, name: out, spec: {routingGroup: g, ", "{kind: ForeignConnector, name: out, spec: {routingGroup: g, "
	for _, c := range []struct{ connector, atA, want string }{
		{smtp, "", "MX hosts"},
		{smtp + "smartHosts: [own.test], ", "", ""},
		{smtp, ", smartHost: dlp.test", "dlp.test|MX hosts"},
		{smtp, ", smartHost: dlp.test, outbound: {directFirst: true}", "MX hosts|dlp.test"},
		{foreign + "lmtp: {address: 'unix:/run/fax'}, ", "", "LMTP unix:/run/fax"},
		{foreign + "dropDirectory: /var/fax, ", "", "folder /var/fax"},
	} {
		conf := configurationOf(t, "{kind: RoutingGroup, name: g}", c.connector+"addressSpaces: ['*']}}",
			"{kind: Server, name: a, spec: {routingGroup: g}}", "{kind: VirtualServer, name: va, spec: {server: a"+c.atA+"}}",
			"{kind: Server, name: b, spec: {routingGroup: g}}", "{kind: VirtualServer, name: vb, spec: {server: b}}")
		r := New()
		r.Update(routing.Topology{
			Self: guid("a"), Groups: []routing.Group{{GUID: guid("g"), Name: "g"}},
			Servers: []routing.Server{{GUID: guid("a"), Name: "a", Group: guid("g"), Up: true}, {GUID: guid("b"), Name: "b", Group: guid("g"), Up: true}},
			Connectors: []routing.Connector{{GUID: guid("out"), Name: "out", Kind: routing.SMTPConnector, Group: guid("g"),
				AddressSpaces: []routing.AddressSpace{{Type: "SMTP", Pattern: "*", Cost: 1}},
				Bridgeheads:   []routing.Bridgehead{{Server: guid("a"), Up: true}, {Server: guid("b"), Up: true}}}},
		}, conf)
		if got := strings.Join(r.Map(anyState).GetConnectors()[0].GetNextHops(), "|"); got != c.want {
			t.Errorf("%s with %q: got %q, want %q", c.connector, c.atA, got, c.want)
		}
	}
}
