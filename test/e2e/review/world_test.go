//go:build integration

package review

import (
	"fmt"
	"math/rand/v2"
	"strings"
)

// This file draws organisations and their clients. The names are those of the schema's examples, so that an example is a valid reference.

const (
	server   = "paris-1"
	password = "correct-horse-battery"
	// closedPort is the address of every smart host, milter and other peer. Nothing listens there in the tests' network.
	closedPort = "127.0.0.1:9"
	closedHost = "[127.0.0.1]:9"
	// urgent is the subject of some clients, and urgentSubject the condition that singles them out.
	urgent        = "urgent"
	urgentSubject = "header.Subject ~ *" + urgent + "*"
)

// The pools from which organisations, clients and changes take their values, so that these meet often.
var (
	bindings = []string{":25", "127.0.0.1:25", ":587", ":2525", "127.0.0.2:2525"}
	// listeners has an address of each of the bindings.
	listeners = []string{"127.0.0.1:25", "127.0.0.1:587", "127.0.0.1:2525", "127.0.0.2:2525"}
	networks  = []string{"127.1.0.0/16", "127.1.0.0/24", "127.1.1.0/24", "127.2.0.0/16", "127.3.0.0/24", "127.0.0.0/8", "127.1.0.5", "127.2.0.5", "127.3.0.200"}
	// probeAddresses has an address of each part into which the networks divide loopback, apart from the clients' own.
	probeAddresses = []string{"127.1.0.200", "127.1.1.200", "127.1.2.200", "127.2.0.200", "127.3.0.200", "127.3.0.201", "127.9.0.200"}
	outsideDomains = []string{"example.com", "eu.example.com", "example.net", "far.example"}
	domains        = append([]string{"example.test", "shop.example"}, outsideDomains...)
	patterns       = []string{"*", "*.com", "*.example.com", "example.com", "example.net"}
	senders        = []string{"alice@example.test", "bruno@example.test", "scan@example.test", "orders@shop.example", "news@shop.example"}
	recipients     = []string{"pat@example.com", "kim@eu.example.com", "lee@example.net", "max@far.example", "sam@far.example", "bruno@example.test", "leads@example.test"}
	senderEntries  = append([]string{"@example.test", "@shop.example", "<>", "alice", "leads"}, senders...)
	// Each of the sizeLimits lies well between two of the messageSizes, because a node adds header fields.
	messageSizes = []int{600, 6000, 40000}
	sizeLimits   = []int64{4000, 20000, 1 << 20}
	conditions   = []string{"sender = @shop.example", "recipient = @example.com", "recipient = bruno@example.test", "size > 20000", "client = 127.1.0.0/24",
		"account = shop", "submitter = relay", "connector = internet", "virtualserver = paris-1-smtp", urgentSubject}
)

// fixedObjects are in every organisation.
const fixedObjects = `
- {kind: Organization, name: example, spec: {postmaster: alice@example.test, security: strict}}
- {kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test}]}}
- {kind: RoutingGroup, name: paris}
- {kind: Server, name: paris-1, spec: {routingGroup: paris, fqdn: paris-1.example.test, smtpAddress: "127.0.0.1:25", gossipAddress: "127.0.0.1:691", adminAddress: "127.0.0.1:6910"}}
- {kind: Recipient, name: alice, spec: {addresses: [alice@example.test], mailbox: {homeServer: paris-1}}}
`

// dice draws from a seed.
type dice struct{ *rand.Rand }

func (d dice) oneIn(n int) bool { return d.IntN(n) == 0 }

func pick[T any](d dice, values ...T) T { return values[d.IntN(len(values))] }

// maybe returns the text once in n draws.
func (d dice) maybe(n int, format string, args ...any) string {
	if d.oneIn(n) {
		return fmt.Sprintf(format, args...)
	}
	return ""
}

// organization returns the objects as YAML.
func (d dice) organization() string {
	var b strings.Builder
	b.WriteString(fixedObjects)
	add := func(kind, name string, fields ...string) {
		fmt.Fprintf(&b, "- {kind: %s, name: %s, spec: {%s}}\n", kind, name, strings.Join(fields, ""))
	}
	add("Recipient", "bruno", "addresses: [bruno@example.test], mailbox: {homeServer: paris-1", d.maybe(3, ", forwardTo: home@example.net"), "}")
	add("Recipient", "leads", "addresses: [leads@example.test], group: {members: [alice, bruno]}")
	add("Account", "alice", "password: ", password, ", recipient: alice", d.maybe(2, `, sendAs: ["@example.test"]`))
	add("Account", "shop", "password: ", password, `, sendAs: ["@shop.example"]`)

	add("VirtualServer", "paris-1-smtp", `server: paris-1, bindings: [":25"]`, d.maybe(2, ", connectorsOnly: true"),
		", relay: {networks: ", pick(d, "[127.1.0.0/16]", "[127.1.0.0/24, 127.1.1.0/24]", "[127.1.0.0/24, 127.2.0.0/16]"), d.maybe(2, ", only: true"), "}")
	add("VirtualServer", "submission", "server: paris-1, preset: submission")
	add("VirtualServer", "printers", `server: paris-1, preset: relay, bindings: [":2525"], `, pick(d, "clients: [127.1.0.0/16]", "relay: {networks: [127.1.1.0/24]}"))
	add("Device", "scanner", "addresses: [127.2.0.5]", d.maybe(2, ", virtualServers: [paris-1-smtp, printers]"))

	connector := func(name, spaces string, fields ...string) {
		add("SMTPConnector", name, fmt.Sprintf("routingGroup: paris, smartHosts: [%q], addressSpaces: %s", closedHost, spaces), strings.Join(fields, ""),
			d.maybe(4, ", restrictions: {%s}", pick(d, "maxMessageSize: 20000", `rejectFrom: ["news@shop.example"]`, `acceptFrom: ["@example.test"]`)))
	}
	connector("internet", `["*;5"]`)
	connector("shop", `["*;5"]`, `, senders: ["@shop.example"]`, d.maybe(3, ", fallback: less-specific"))
	if !d.oneIn(4) {
		connector("partner", pick(d, `["example.com"]`, `["*.example.com", "example.net"]`), d.maybe(2, ", allowRelay: true"))
	}
	if d.oneIn(2) {
		connector("backup", `["*;15"]`)
	}
	add("MailRule", "policy", fmt.Sprintf("match: %q, ", pick(d, conditions[:6]...)), "action: ", pick(d, "hold", "refuse", "bounce", `redirect, to: "connector:internet"`))
	if d.oneIn(2) {
		add("MessageFilter", "spammers", "senders: [offers@shop.example]")
	}
	return b.String()
}

// clients returns ten clients, which is as many as a warning names.
func (d dice) clients() (all []client) {
	add := func(address string, port int, account, from string) {
		c := client{address: address, listener: fmt.Sprint("127.0.0.1:", port), account: account, from: from, to: []string{pick(d, recipients...)},
			size: pick(d, messageSizes...), startTLS: account != "" || d.oneIn(3), subject: pick(d, "scan", urgent), declaresSize: d.oneIn(2)}
		if second := pick(d, recipients...); d.oneIn(4) && second != c.to[0] {
			c.to = append(c.to, second)
		}
		all = append(all, c)
	}
	for _, address := range []string{"127.1.0.5", "127.1.0.6", "127.1.0.7", "127.1.1.5"} {
		add(address, 25, "", pick(d, senders...))
	}
	add("127.1.1.6", 2525, "", pick(d, senders...))
	add("127.1.1.7", 2525, "", "orders@shop.example")
	add("127.2.0.5", pick(d, 25, 2525), "", "scan@example.test")
	add("127.4.0.5", 587, "alice", "alice@example.test")
	add("127.4.0.6", pick(d, 25, 587), "shop", "orders@shop.example")
	add("127.3.0.5", 25, "", "pat@example.com")
	all[len(all)-1].to = []string{pick(d, "bruno@example.test", "leads@example.test")}
	return all
}
