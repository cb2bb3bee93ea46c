//go:build integration

package sites

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// The server oslo has the name of its routing group. paris-1 is the only bridgehead of the partner's connector.
const besideParis = `---
{kind: RoutingGroup, name: oslo}
---
{kind: Server, name: oslo, spec: {routingGroup: oslo, fqdn: oslo.example.test,
  smtpAddress: "127.0.0.1:2511", gossipAddress: "127.0.0.1:6911", adminAddress: "127.0.0.1:6961"}}
---
{kind: Server, name: oslo-2, spec: {routingGroup: oslo, fqdn: oslo-2.example.test,
  smtpAddress: "127.0.0.1:2512", gossipAddress: "127.0.0.1:6912", adminAddress: "127.0.0.1:6962"}}
---
{kind: VirtualServer, name: oslo-smtp, spec: {server: oslo, bindings: ["127.0.0.1:2511"]}}
---
{kind: VirtualServer, name: oslo-2-smtp, spec: {server: oslo-2, bindings: ["127.0.0.1:2512"]}}
---
{kind: RoutingGroupConnector, name: paris-oslo, spec: {sourceGroup: paris, targetGroup: oslo}}
---
{kind: RoutingGroupConnector, name: oslo-paris, spec: {sourceGroup: oslo, targetGroup: paris}}
---
{kind: SMTPConnector, name: partner, spec: {routingGroup: paris, addressSpaces: [partner.test], localBridgeheads: [paris-1], smartHosts: [%q]}}
---
{kind: Recipient, name: pat, spec: {addresses: [pat@example.test], contact: {targetAddress: pat@partner.test}}}
`

// A site of two nodes is drained with queued mail, switched off and brought back.
func TestSiteMaintenanceLosesNoMail(t *testing.T) {
	t.Parallel()
	partner := harness.StartOutside(t)
	c := harness.Up(t, organizationOf(2)+fmt.Sprintf(besideParis, partner.Host))
	c.Await(time.Minute, "linkstate", "validate")
	atOslo := func(args ...string) harness.Result { return c.AtNode("oslo", "", args...) }
	var sent []string
	send := func(node string) {
		t.Helper()
		id := fmt.Sprintf("m%d@sites.test", len(sent))
		harness.Must(t, c.Send(node, "a@outside.test", id, "hello", "alice@example.test", "pat@example.test"))
		sent = append(sent, id)
	}

	const noPartner = "from oslo to SMTP:partner.test"
	harness.Must(t, atOslo("doctor", "--may-stop", "paris").Says(1, noPartner, "paris-1, paris-2 should not be stopped together"))
	harness.Has(t, atOslo("doctor", "--may-stop", "oslo").Stderr, "write RoutingGroup/oslo to mean oslo, oslo-2")
	harness.Must(t, atOslo("topology", "whatif", "--down", "paris").Says(0, "CUT OFF: group paris", "SMTP:partner.test"))
	harness.Must(t, atOslo("topology", "whatif", "--down", "paris-1,RoutingGroup/oslo").Says(0, "CUT OFF: group oslo"))
	harness.Must(t, atOslo("topology", "whatif", "--down", "lyon").Says(2, "nor is a server or routing group"))
	harness.Must(t, atOslo("group", "drain", "paris", "--dry-run").Says(0, noPartner, "1 mailbox in the routing group"))

	c.Change("node", "drain", "paris-2", "--soft").OK(t)
	c.Ctl("node", "outbound", "disable", "paris-2", "--reason", "backlog", "--yes").OK(t)
	send("paris-2")
	send("paris-1")
	harness.Must(t, atOslo("group", "drain", "paris", "--wait", "--timeout", "5s").Says(6, "1 message is left"))
	send("oslo")
	if err := c.Send("paris-1", "a@outside.test", "refused@sites.test", "hello", "alice@example.test"); err == nil || !strings.Contains(err.Error(), "421") {
		t.Fatalf("a drained node answers %v", err)
	}
	c.Ctl("node", "outbound", "enable", "paris-2", "--yes").OK(t)
	harness.Must(t, atOslo("group", "drain", "paris", "--wait", "--timeout", "1m").Says(0, "paris is empty"))
	partner.Wait("pat@partner.test", sent[0]) // through the drained bridgehead
	const undrain = "postroadctl group undrain paris"
	for _, line := range []string{"node undrain paris-1", "node list", "group list", "doctor --check drained"} {
		harness.Must(t, atOslo(strings.Fields(line)...).Says(0, undrain))
	}

	for _, node := range []string{"paris-1", "paris-2"} {
		c.Terminate(c.Node(node).PID)
		send("oslo-2")
	}
	c.StartNode("paris-1")
	c.StartNode("paris-2")
	harness.Must(t, c.Change("group", "undrain", "paris").Says(0, "paris-2 stays drained (soft)"))
	send("paris-1")
	for _, id := range sent {
		c.WaitMail(2*time.Minute, "paris-1", "alice@example.test", id)
		partner.Wait("pat@partner.test", id)
	}
	harness.Must(t, c.Ctl("doctor", "--check", "drained").Says(0, "postroadctl node undrain paris-2"))
}
