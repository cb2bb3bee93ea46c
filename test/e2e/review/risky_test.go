//go:build integration

package review

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// twoTenants is a relay for an office and its shop. paris-2 is a member behind the bridgehead paris-1.
const twoTenants = `
- {kind: Organization, name: example, spec: {postmaster: alice@example.test, security: strict}}
- {kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test}]}}
- {kind: Recipient, name: alice, spec: {addresses: [alice@example.test], mailbox: {homeServer: paris-1}}}
- {kind: RoutingGroup, name: paris}
- {kind: Server, name: paris-1, spec: {routingGroup: paris, fqdn: paris-1.example.test, smtpAddress: "127.0.0.1:25", gossipAddress: "127.0.0.1:691", adminAddress: "127.0.0.1:6910"}}
- {kind: Server, name: paris-2, spec: {routingGroup: paris, fqdn: paris-2.example.test, smtpAddress: "127.0.0.1:26", gossipAddress: "127.0.0.1:692", adminAddress: "127.0.0.1:6920"}}
- {kind: VirtualServer, name: mx, spec: {routingGroup: paris, relay: {networks: [127.1.0.0/24]}}}
- {kind: VirtualServer, name: member, spec: {server: paris-2, bindings: [":26"]}}
- {kind: VirtualServer, name: unused, spec: {server: paris-2, state: stopped}} # in place of mx, whose port paris-1 has on this machine
- {kind: SMTPConnector, name: internet, spec: {routingGroup: paris, localBridgeheads: [paris-1], smartHosts: ["CLOSED"], addressSpaces: ["*"]}}
- {kind: SMTPConnector, name: shop, spec: {routingGroup: paris, localBridgeheads: [paris-1], smartHosts: ["CLOSED"], addressSpaces: ["*"], senders: ["@shop.example"]}}
- {kind: SMTPConnector, name: partner, spec: {routingGroup: paris, localBridgeheads: [paris-1], smartHosts: ["CLOSED"], addressSpaces: [example.net], allowRelay: true}}
- {kind: SMTPConnector, name: graph, spec: {routingGroup: paris, localBridgeheads: [paris-1], smartHosts: ["CLOSED"], addressSpaces: [example.org], preset: microsoft365-graph,
    credentials: {user: devices@example.test, oauth: {tenant: example.onmicrosoft.com, clientId: 11111111-2222-3333-4444-555555555555, secretFile: SECRET, tokenUrl: "https://127.0.0.1:9/token"}},
    senderPolicy: {replaceWith: devices@example.test}}}
`

// knownChange is a command of postroadctl, with the parts of its warnings. A change without them must have no warning.
type knownChange struct {
	name, command, stdin string
	warnings             []string
}

func knownChanges() []knownChange {
	const refusesOthers, refusesOurs = "this change refuses 2 recent clients: 127.1.0.6, 127.1.0.7", "this change refuses 1 recent client: 127.1.0.5"
	return []knownChange{
		{name: "networks replaced", command: "patch VirtualServer mx relay.networks=127.2.0.0/24",
			warnings: []string{refusesOthers, refusesOurs, "550", "lets 127.2.0.0/24 relay"}},
		{name: "second virtual server", command: "apply -f -", stdin: "{kind: VirtualServer, name: second, spec: {server: paris-1, bindings: [':25']}}",
			warnings: []string{refusesOthers, refusesOurs, "550"}},
		{name: "relay to a top-level domain", command: "patch SMTPConnector partner addressSpaces+=*.com forceOpenRelay=true",
			warnings: []string{"relay", "*.com"}},
		{name: "any sender at Graph", command: "patch SMTPConnector graph senderPolicy.allow+=@example.test",
			warnings: []string{"send as any address in example.test through SMTPConnector/graph"}},
		{name: "size limit of a tenant", command: "patch SMTPConnector shop restrictions.maxMessageSize=4000",
			warnings: []string{"this change holds 1 queued message", "127.1.0.7", "!127.1.0.6"}},
		{name: "tenant deleted", command: "delete SMTPConnector shop",
			warnings: []string{"this change sends 2 queued messages through SMTPConnector/internet instead of SMTPConnector/shop", "@shop.example"}},
		// A warning that names no server is about all of them.
		{name: "drain", command: "connector drain internet",
			warnings: []string{"this change holds 1 queued message", "leaves mail to the Internet waiting in the queue"}},

		{name: "greeting", command: "patch VirtualServer mx greeting=Welcome"},
		{name: "networks narrowed to the clients", command: "patch VirtualServer mx relay.networks=127.1.0.0/28"},
		{name: "size limit above all mail", command: "patch SMTPConnector shop restrictions.maxMessageSize=25MiB"},
		{name: "new mailbox", command: "apply -f -",
			stdin: "{kind: Recipient, name: bruno, spec: {addresses: [bruno@example.test], mailbox: {homeServer: paris-1}}}"},
		{name: "backup connector", command: "apply -f -", warnings: []string{"1 queued message through SMTPConnector/backup"},
			stdin: `{kind: SMTPConnector, name: backup, spec: {localBridgeheads: [paris-1], smartHosts: ["` + closedHost + `"], addressSpaces: ["*;10"]}}`},
	}
}

// Each way to make a change has the same review: its own command, a restore, an undo and an import.
func TestKnownChanges(t *testing.T) {
	n := startNode(t, strings.NewReplacer("CLOSED", closedHost, "SECRET", harness.TempFile(t, "secret\n")).Replace(twoTenants))
	clients := []client{
		{address: "127.1.0.5", listener: "127.0.0.1:25", from: "scan@example.test", to: []string{"pat@far.example"}, size: 6000},
		{address: "127.1.0.6", listener: "127.0.0.1:25", from: "orders@shop.example", to: []string{"pat@far.example"}, size: 600},
		{address: "127.1.0.7", listener: "127.0.0.1:25", from: "news@shop.example", to: []string{"pat@far.example"}, size: 6000},
	}
	for _, c := range knownChanges() {
		t.Run(c.name, func(t *testing.T) {
			n := &node{Cluster: n.For(t), t: t, conn: n.conn}
			refill := func() {
				n.remove(n.queued())
				if o := n.observe(clients, time.Now()); len(o.queued) != len(clients) {
					t.Fatalf("each client should have a queued message: %+v", o)
				}
			}
			undo := func() (revision string) {
				n.Ctl("directory", "undo", fmt.Sprint(n.newest().GetRevision())).OK(t)
				n.awaitChange()
				return fmt.Sprint(n.newest().GetRevision())
			}
			reviewed := func(way string, r harness.Result) {
				t.Helper()
				text := strings.Join(warningsOf(r.OK(t)), "\n")
				if err := harness.Contains(text, c.warnings...); err != nil {
					t.Errorf("%s: %v", way, err)
				} else if c.warnings == nil && text != "" {
					t.Errorf("%s: a harmless change has warnings:\n%s", way, text)
				}
			}

			refill()
			command := strings.Fields(c.command)
			reviewed("dry run", n.Pipe(c.stdin, append(command, "--dry-run")...))
			reviewed("command", n.Pipe(c.stdin, command...))
			n.awaitChange()
			backup, exported := filepath.Join(t.TempDir(), "backup.yaml"), n.Ctl("export").OK(t).Stdout
			n.Ctl("directory", "backup", backup).OK(t)
			undone := undo()

			refill()
			reviewed("undo", n.Ctl("directory", "undo", undone, "--dry-run"))
			reviewed("restore", n.Ctl("directory", "restore", backup, "--dry-run"))
			if command[0] == "delete" { // An import deletes nothing.
				return
			}
			f := n.Endpoints()
			reviewed("import", harness.Postroad(t, "import", "--file", harness.TempFile(t, exported), "--organization", f.Organization,
				"--etcd", "https://"+f.Etcd.Address, "--ca", f.Admin.CA, "--cert", f.Admin.Cert, "--key", f.Admin.Key))
			undo()
		})
	}
}
