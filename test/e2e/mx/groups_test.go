//go:build integration

package mx

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// Oslo has no way out of its own, and an SMTP connector to Berlin alone. Only Oslo lets
// clients relay.
const joined = `
{kind: Organization, name: example, spec: {postmaster: olav@example.test}}
---
{kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test}]}}
---
{kind: RoutingGroup, name: oslo}
---
{kind: RoutingGroup, name: berlin}
---
{kind: Server, name: oslo-1, spec: {routingGroup: oslo, fqdn: oslo-1.example.test, smtpAddress: "127.0.0.1:2501", gossipAddress: "127.0.0.1:6901", adminAddress: "127.0.0.1:6951"}}
---
{kind: Server, name: berlin-1, spec: {routingGroup: berlin, fqdn: berlin-1.example.test, smtpAddress: "127.0.0.1:2502", gossipAddress: "127.0.0.1:6902", adminAddress: "127.0.0.1:6952"}}
---
kind: VirtualServer
name: oslo-1-smtp
spec: {server: oslo-1, bindings: ["127.0.0.1:2501"], relay: {networks: [127.0.0.0/8]}}
---
{kind: VirtualServer, name: berlin-1-smtp, spec: {server: berlin-1, bindings: ["127.0.0.1:2502"]}}
---
{kind: RoutingGroupConnector, name: berlin-oslo, spec: {sourceGroup: berlin, targetGroup: oslo}}
---
{kind: SMTPConnector, name: internet, spec: {routingGroup: berlin, smartHosts: ["%s"], addressSpaces: ["SMTP:*"]}}
---
{kind: Recipient, name: olav, spec: {addresses: [olav@example.test], mailbox: {homeServer: oslo-1}}}
---
{kind: Recipient, name: bruno, spec: {addresses: [bruno@example.test], mailbox: {homeServer: berlin-1}}}
`

// An SMTP connector that leads to a group carries what the map says: mail for its mailboxes,
// and mail for the world behind it, which the other side takes from nobody but a node.
func TestGroupsJoinedBySMTP(t *testing.T) {
	postfix := harness.StartPostfix(t, "outside.test", nil)
	c := harness.Up(t, fmt.Sprintf(joined, postfix.Host()))
	berlin := c.Node("berlin-1").SMTP
	_, port, err := net.SplitHostPort(berlin)
	harness.Must(t, err)
	names := harness.StartDNS(t, "berlin-1.example.test. 60 IN A 127.0.0.1\n").Address
	connector := func(fields string) string {
		return "{kind: SMTPConnector, name: oslo-berlin, spec: {routingGroup: oslo, connectedGroups: [{group: berlin, cost: 10}], " + fields + "}}\n"
	}
	smartHost := "smartHosts: ['[127.0.0.1]:" + port + "']"
	for i, k := range []struct{ name, objects string }{
		{"smart host", connector(smartHost)},
		{"smart host, no TLS for strangers", connector(smartHost + ", tls: none")},
		{"smart host, verified", connector(smartHost + ", tls: verified")},
		{"DNS", connector("localBridgeheads: [oslo-1/oslo-1-dns]") + fmt.Sprintf(
			"---\n{kind: VirtualServer, name: oslo-1-dns, spec: {server: oslo-1, bindings: ['127.0.0.9:%s'], connectorsOnly: true, outbound: {dnsServers: ['%s'], port: %s}}}\n", port, names, port)},
	} {
		t.Run(k.name, func(t *testing.T) {
			c.Apply(k.objects).OK(t)
			id := fmt.Sprintf("joined-%d@example.test", i)
			for _, to := range []string{"known@outside.test", "bruno@example.test"} {
				harness.Must(t, c.Send("oslo-1", "olav@example.test", id, "", to))
			}
			c.WaitMail(20*time.Second, "berlin-1", "bruno@example.test", id)
			harness.Arrives(t, 20*time.Second, postfix.Known, id)
			if out := c.Ctl("route", "explain", "known@outside.test", "--from", "oslo-1").OK(t).Stdout; !strings.Contains(out, "oslo → berlin") {
				t.Errorf("route explain:\n%s", out)
			}
		})
	}

	err = harness.SendLetter(t, berlin, "olav@example.test", "stranger@example.test", "", "known@outside.test")
	if err == nil || !strings.Contains(err.Error(), "Unable to relay") {
		t.Errorf("a stranger relays by way of the other group: %v", err)
	}
}
