package directory_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/postroad/postroad/store/directory"
)

func TestPrivateNetworksOnAPerimeterServer(t *testing.T) {
	const exposed, inside = "perimeter: true", "relay: {networks: [10.0.0.0/8]}"
	const second = "}}, {kind: VirtualServer, name: apps, spec: {server: edge, preset: relay, clients: [10.0.0.0/8], bindings: "
	const hub = "}}, {kind: VirtualServer, name: lan, spec: {server: hub, relay: {networks: [127.0.0.1, 10.0.0.7, 10.1.0.0/16]}"
	for _, c := range []struct {
		server, listener string
		warns            bool
	}{
		{exposed, inside, true},
		{"hashedRecipients: true", inside, true},
		{exposed, "relay: {networks: ['fd00::/8']}", true},
		{exposed, second + "[':25']", true},
		{exposed, second + "[':2525']", false},
		{exposed, "relay: {networks: [10.0.0.7]}" + hub, true},
		{exposed, "relay: {networks: [127.0.0.1, 10.1.0.7]}" + hub, false},
		{"", inside, false},
		{exposed, "relay: {networks: [10.0.0.7, 10.0.0.9/32, 127.0.0.0/8, 192.0.2.0/24]}", false},
		{exposed, inside + ", bindings: ['127.0.0.1:25']", false},
		{exposed, inside + ", state: stopped", false},
	} {
		problems, warnings := directory.CheckOffline(decodeAll(t, "[{kind: Server, name: hub, spec: {routingGroup: dmz, fqdn: hub.example.test}}, "+
			"{kind: Server, name: edge, spec: {routingGroup: dmz, fqdn: edge.example.test, "+c.server+
			"}}, {kind: VirtualServer, name: mx, spec: {server: edge, "+c.listener+"}}]"))
		if len(problems) > 0 || strings.Contains(fmt.Sprint(warnings), "[open-relay]") != c.warns {
			t.Errorf("%+v: got %v and %v", c, problems, warnings)
		}
	}
}
