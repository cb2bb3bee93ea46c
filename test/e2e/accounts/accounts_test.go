//go:build integration

// Package accounts proves with real nodes that bridgeheads share the limits of an account at a
// provider, and that a refusal of the account holds mail. Package queue tests the rates in virtual time.
package accounts

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/standin"
)

const (
	patience = time.Minute
	mailbox  = "scan@example.test"
)

const organization = `
- {kind: Organization, name: example, spec: {postmaster: olav@example.test, linkState: {keepalive: 1s}}}
- {kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test}]}}
- {kind: RoutingGroup, name: oslo}
- {kind: Server, name: oslo-1, spec: {routingGroup: oslo, fqdn: oslo-1.example.test, smtpAddress: "127.0.0.1:2501", gossipAddress: "127.0.0.1:6901", adminAddress: "127.0.0.1:6951"}}
- {kind: Server, name: oslo-2, spec: {routingGroup: oslo, fqdn: oslo-2.example.test, smtpAddress: "127.0.0.1:2502", gossipAddress: "127.0.0.1:6902", adminAddress: "127.0.0.1:6952"}}
- {kind: VirtualServer, name: oslo-1-smtp, spec: {server: oslo-1, bindings: ["127.0.0.1:2501"], relay: {networks: [127.0.0.0/8]}, outbound: {dnsServers: ["%[1]s"]}}}
- {kind: VirtualServer, name: oslo-2-smtp, spec: {server: oslo-2, bindings: ["127.0.0.1:2502"], relay: {networks: [127.0.0.0/8]}, outbound: {dnsServers: ["%[1]s"]}}}
- {kind: Recipient, name: olav, spec: {addresses: [olav@example.test], mailbox: {homeServer: oslo-1}}}
- kind: SMTPConnector
  name: first
  spec: {routingGroup: oslo, localBridgeheads: [oslo-1], addressSpaces: [first.test], preset: microsoft365-submission, %[2]s, limits: {maxRecipientsPerDay: 20}}
- kind: SMTPConnector
  name: second
  spec: {routingGroup: oslo, localBridgeheads: [oslo-2], addressSpaces: [second.test], %[2]s}
`

func shows(t *testing.T, text func() string, want ...string) {
	t.Helper()
	harness.Shows(t, patience, func() string { return harness.OneLine(text()) }, want...)
}

func TestAnAccountAtAProvider(t *testing.T) {
	port := harness.Ports(t, 1)
	password := harness.TempFile(t, "secret")
	l := harness.Listen(t, fmt.Sprint("127.0.0.1:", port))
	provider := standin.Microsoft365Submission()
	provider.Passwords = map[string]string{mailbox: "secret"}
	provider.Serve(t, l, standin.NewAuthority(t))
	account := fmt.Sprintf(`smartHosts: ["[127.0.0.1]:%d"], tls: required, credentials: {user: %s, passwordFile: %s}`, port, mailbox, password)
	c := harness.Up(t, fmt.Sprintf(organization, harness.StartDNS(t, "").Address, account))

	send := func(node, domain string, recipients int) {
		var to []string
		for i := range recipients {
			to = append(to, fmt.Sprintf("r%d@%s", i, domain))
		}
		harness.Eventually(t, patience, func() error { // the node may be starting again
			return c.Send(node, mailbox, domain, "A page.", to...)
		})
	}
	accepted := func() string { return fmt.Sprintf("[%d messages]", len(provider.Accepted())) }

	// The connector "second" has no preset.
	provider.Refuse(standin.AtRcpt, standin.MicrosoftTenantLimit)
	send("oslo-2", "second.test", 6)
	const why = "because the tenant has reached Microsoft's daily limit of outside recipients"
	shows(t, c.Prints("queue", "list"), why, "5.7.233", "send bulk mail through another provider")
	shows(t, c.Prints("doctor", "--check", "provider-hold"), "SMTPConnector/second", "1 message is deferred, "+why)
	shows(t, c.Metrics("oslo-2"), `postroad_provider_holds{cause="quota",connector="second"} 1`)
	provider.Refuse(standin.AtRcpt, "")
	c.Ctl("queue", "retry", "--connector", "second").OK(t)
	shows(t, accepted, "[1 messages]")
	shows(t, harness.File(c.Node("oslo-2").Log), "provider_hold_began", "provider_hold_ended")

	// The six recipients of one bridgehead count for the other, also after both were killed.
	const limit = "the limit of account scan@example.test at 127.0.0.1 (recipients in 24 hours: 20)"
	saved := filepath.Join(filepath.Dir(c.Node("oslo-2").Maildir), "providers")
	shows(t, harness.File(saved), `"Messages":1,"Recipients":6}]}`)
	c.Kill("oslo-2")
	c.Kill("oslo-1")
	send("oslo-1", "first.test", 15)
	shows(t, c.Prints("queue", "list"), limit)
	shows(t, c.Prints("route", "explain", "pat@first.test", "--from", "oslo-1"), limit)
	shows(t, accepted, "[1 messages]")
}
