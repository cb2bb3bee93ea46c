//go:build integration

package providers

import (
	"fmt"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

// A relay is the bridgehead of its own connectors, and a hard drain stops their mail there too.
func TestHardDrainKeepsMailQueued(t *testing.T) {
	primary, second := harness.StartOutside(t), harness.StartOutside(t)
	c := harness.Up(t, oneRelay+connector("smartHosts: ['"+primary.Host+"']")+
		"- {kind: Channel, name: oncall, spec: {type: mail, to: [oncall@partner.example]}}\n", "--no-restart")
	addSecond := func(space string) {
		t.Helper()
		c.Apply(fmt.Sprintf("{kind: SMTPConnector, name: second, spec: {routingGroup: oslo, addressSpaces: [%q], smartHosts: [%q], drain: hard}}",
			space, second.Host)).OK(t)
	}
	submit := func(id string) {
		t.Helper()
		harness.Must(t, c.Send("relay", "olav@example.test", id, id, pat))
	}
	staysQueued := func(name string) {
		t.Helper()
		shows(t, c, "queue list --busy -o json", "connector "+name+": drained")
		harness.Must(t, c.Ctl("connector", "drain", name, "--wait").Says(6, "1 message left", "connector undrain "+name))
		shows(t, c, "route explain "+pat, "unreachable", "connector "+name+": drained")
	}

	// An empty drain is no failure.
	harness.Has(t, c.Change("connector", "drain", "internet", "--wait").OK(t).Stdout, "unreachable (connector internet: drained)", "internet is empty")
	harness.Has(t, c.Ctl("doctor", "--check", "drained,no-way-out,mail-stalled").OK(t).Stdout, "connector undrain internet")

	submit("during-drain")
	staysQueued("internet")
	c.Kill("relay")
	c.StartNode("relay")
	staysQueued("internet")
	shows(t, c, "status", "1 message has no route")
	c.Ctl("notify", "test", "oncall").OK(t)
	primary.Wait("oncall@partner.example", "This is a test")

	// The mail waits for a drained backup as well.
	addSecond("SMTP:*;50")
	staysQueued("second")
	if sent := append(primary.Mailbox(pat), second.Mailbox(pat)...); len(sent) > 0 {
		t.Fatalf("mail was sent during the drain:\n%s", sent)
	}
	c.Change("connector", "undrain", "second").OK(t)
	second.Wait(pat, "during-drain")
	harness.Has(t, c.Ctl("connector", "drain", "internet", "--wait").OK(t).Stdout, "internet is empty")
	c.Change("connector", "drain", "second", "--soft", "--wait").OK(t)

	// A less specific connector is no backup, and a soft drain sends mail that has no other route.
	c.Change("connector", "undrain", "internet").OK(t)
	addSecond("SMTP:partner.test")
	submit("for-partner")
	staysQueued("second")
	c.Change("connector", "drain", "second", "--soft", "--wait").OK(t)
	second.Wait(pat, "for-partner")
	if stray := append(primary.Mailbox(pat), c.Mailbox("relay", "olav@example.test")...); len(stray) > 0 {
		t.Errorf("mail has bounced or used the wrong connector:\n%s", stray)
	}
}
