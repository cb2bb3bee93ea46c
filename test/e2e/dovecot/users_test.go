//go:build integration

package dovecot

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// Doctor names the one mailbox that Dovecot does not know. An alias, a forwarding and a full mailbox are no faults.
func TestDoctorFindsUnknownUser(t *testing.T) {
	store := harness.StartDovecot(t, "ada@example.test", harness.WithQuota("full@example.test", 1))
	c := harness.Up(t, `
{kind: Organization, name: example, spec: {postmaster: ada@example.test}}
---
{kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test}]}}
---
{kind: RoutingGroup, name: oslo}
---
{kind: Server, name: a, spec: {routingGroup: oslo, fqdn: a.example.test, localDelivery: {lmtp: {address: '`+store.Address()+`'}}`+ownPorts(t)+`
---
{kind: Recipient, name: ada, spec: {addresses: [Ada@example.test, alias@example.test], mailbox: {homeServer: a}}}
---
{kind: Recipient, name: full, spec: {addresses: [full@example.test], mailbox: {homeServer: a}}}
---
{kind: Recipient, name: away, spec: {addresses: [away@example.test], mailbox: {homeServer: a, forwardTo: ada@example.test}}}
---
{kind: Recipient, name: oda, spec: {addresses: [oda@example.test], mailbox: {homeServer: a}}}
`)
	r := c.Ctl("doctor", "--check", "lmtp-user")
	if r.Code == 0 || !strings.Contains(r.Stdout, "doveadm user oda@example.test") || !strings.Contains(r.Stdout, "1 failed, 0 warnings") {
		t.Fatalf("want one failure, for oda:\n%s%s", r.Stdout, r.Stderr)
	}
	c.Change("delete", "Recipient", "oda").OK(t)
	harness.Shows(t, time.Minute, c.Prints("doctor", "--check", "lmtp-user", "--all"), "knows the users")
	if got := store.Mailbox("ada@example.test"); len(got) > 0 {
		t.Errorf("doctor has delivered mail: %q", got)
	}
}

// ownPorts ends the Server a, and gives it a virtual server.
func ownPorts(t *testing.T) string {
	port := harness.Ports(t, 3)
	return fmt.Sprintf(`, smtpAddress: "127.0.0.1:%d", gossipAddress: "127.0.0.1:%d", adminAddress: "127.0.0.1:%d"}}
---
{kind: VirtualServer, name: smtp, spec: {server: a, bindings: ["127.0.0.1:%[1]d"]}}`, port, port+1, port+2)
}
