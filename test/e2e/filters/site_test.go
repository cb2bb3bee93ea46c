//go:build integration

// Package filters proves milters with rspamd, OpenDKIM and ClamAV, at a virtual server and at a
// connector. The node "edge" has the filters and the way out; "inner" stands behind it.
package filters

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/emersion/go-smtp"

	"github.com/postroad/postroad/test/e2e/harness"
)

const organization = `
kind: Organization
name: example
---
kind: RecipientPolicy
name: default
spec: {domains: [{domain: example.test}]}
---
kind: RoutingGroup
name: here
---
kind: Server
name: edge
spec: {routingGroup: here, fqdn: edge.example.test}
---
kind: Server
name: inner
spec: {routingGroup: here, fqdn: inner.example.test}
---
kind: VirtualServer
name: edge
spec: {server: edge, %[1]s, displayNames: {from: true}, milters: [%[2]s]}
---
kind: VirtualServer
name: inner
spec: {server: inner, %[1]s}
---
kind: SMTPConnector
name: internet
spec: {routingGroup: here, localBridgeheads: [edge], smartHosts: ["[127.0.0.1]:%[4]d"], addressSpaces: ["SMTP:*;1"], milters: [%[3]s]}
---
kind: SMTPConnector
name: archive
spec: {routingGroup: here, localBridgeheads: [inner], smartHosts: ["[127.0.0.1]:%[4]d"], addressSpaces: ["SMTP:archive.test;1"], milters: [%[3]s]}
---
kind: ForeignConnector
name: fax
spec: {routingGroup: here, localBridgeheads: [edge], dropDirectory: %[5]q, addressSpaces: ["SMTP:fax.test;1"], milters: [%[3]s]}
---
kind: Recipient
name: alice
spec: {addresses: [alice@example.test], displayName: Alice Martin, mailbox: {homeServer: edge}}
`

const (
	alice    = "alice@example.test"
	stranger = "pat@outside.test"
)

type site struct {
	*harness.Cluster
	t       *testing.T
	outside *harness.Outside
	drop    string
}

// start runs both nodes, with lists of milters for the way in and the way out.
func start(t *testing.T, in, out string) *site {
	var greylisted atomic.Bool
	s := &site{t: t, drop: t.TempDir(), outside: harness.StartRefusingOutside(t, func(to string) error {
		if strings.HasPrefix(to, "grey@") && !greylisted.Swap(true) {
			return &smtp.SMTPError{Code: 450, Message: "later"}
		}
		return nil
	})}
	both := fmt.Sprintf("outbound: {dnsServers: [%q]}, relay: {networks: [127.0.0.0/8]}, retry: {first: 1s, second: 1s, third: 1s, subsequent: 1s}",
		harness.StartDNS(t, "").Address)
	s.Cluster = harness.Up(t, fmt.Sprintf(organization, both, in, out, s.outside.Port, s.drop))
	return s
}

func (s *site) send(node, text string, to ...string) {
	s.t.Helper()
	harness.Must(s.t, harness.Send(s.t, s.Node(node).SMTP, alice, text, to...))
}

func letter(id, body string) string { return harness.Letter(alice, stranger, id+"@test", body) }

func (s *site) track(id string) func() string { return s.Prints("track", "follow", id, "-o", "wide") }

// arrived gives all that an address outside has got.
func (s *site) arrived(address string) func() string {
	return func() string { return strings.Join(s.outside.Mailbox(address), "") }
}
