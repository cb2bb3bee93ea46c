package review

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

// site has two servers that are alike, and no virtual server.
const site = `
{kind: Organization, name: example}
{kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test}]}}
{kind: RoutingGroup, name: paris}
{kind: Server, name: a, spec: {routingGroup: paris, fqdn: a.example.test}}
{kind: Server, name: b, spec: {routingGroup: paris, fqdn: b.example.test}}
`

func objectLine(kind, name, fields string) string {
	return "{kind: " + kind + ", name: " + name + ", spec: {" + fields + "}}\n"
}

func groupListener(name, fields string) string {
	return objectLine("VirtualServer", name, "routingGroup: paris, "+fields)
}

func groupMX(fields string) string { return groupListener("mx", fields) }

// accessChange returns the request that turns the site with some objects into the site with others.
func accessChange(t testing.TB, before, after string) Request {
	t.Helper()
	stored := objects{}
	merge := func(lines string) (changes []directory.Change) {
		list, err := document.DecodeYAML(strings.NewReader(strings.ReplaceAll(strings.TrimSpace(site+lines), "\n", "\n---\n")), "test")
		if err != nil {
			t.Fatal(err)
		}
		wanted := objects{}
		for _, o := range list {
			wanted[directory.KeyOf(o)] = o
		}
		for key, o := range wanted {
			ch, err := directory.Merge(o, stored[key])
			if err != nil {
				t.Fatal(err)
			}
			changes = append(changes, ch)
			stored[key] = ch.After
		}
		for key, o := range stored {
			if wanted[key] == nil {
				changes = append(changes, directory.Change{Before: o})
				delete(stored, key)
			}
		}
		return changes
	}
	merge(before)
	changes := merge(after)
	return Request{Changes: changes, Stored: stored.inMemory()}
}

type accessCase struct{ before, after, want string }

func wantAccess(t *testing.T, cases []accessCase) {
	t.Helper()
	short := strings.NewReplacer("VirtualServer/", "", ": on a, b, this change", "", "this change lets", "lets", "SMTPConnector/", "")
	for _, c := range cases {
		var got []string
		for _, w := range only(t, (*comparison).access, accessChange(t, c.before, c.after)) {
			got = append(got, short.Replace(w.Error()))
		}
		if strings.Join(got, " | ") != c.want {
			t.Errorf("from\n%sto\n%sgot %q, want %q", c.before, c.after, got, c.want)
		}
	}
}

func TestAccessOfClients(t *testing.T) {
	const (
		relays   = "relay: {networks: [10.0.0.0/8]}"
		inbound  = "relay: {networks: [10.0.0.0/8], scanner: inbound}"
		promoted = "mx lets 10.0.0.0/8 send trusted mail, which may get a DKIM signature, without signing in (16,777,216 more addresses)"
		lab      = "clients: [10.1.0.0/16]"
		wide     = "mx lets 10.0.0.0/8 relay without signing in (16,777,216 more addresses)"
	)
	mx, listener := groupMX, groupListener
	list := func(fields string) string { return objectLine("Recipient", "staff", fields) }
	drained := objectLine("Server", "a", "routingGroup: paris, fqdn: a.example.test, drain: hard")
	refuse := func(match string) string { return objectLine("MailRule", "r", "action: refuse, match: '"+match+"'") }
	wantAccess(t, []accessCase{
		{mx(""), mx("bindings: [':2525']"), "mx closes the listener :25 | mx lets all clients connect to :2525"},
		{mx(""), mx("bindings: ['0.0.0.0:25']"), ""},
		{mx(""), mx("bindings: ['127.0.0.1:25']"), "mx closes the listener :25, except on 127.0.0.1:25"},
		{mx("bindings: ['127.0.0.1:25']"), mx(""), "mx lets all clients connect to :25"},
		{mx(""), mx("state: stopped"), "mx closes the listener :25"},
		{mx("state: stopped"), "", ""},
		{mx(""), "", "mx closes the listener :25"},
		{mx(relays), listener("renamed", relays), ""},
		{mx(""), mx(lab), "mx closes the listener :25 to all but the listed clients"},
		{mx("api: {bindings: [':8587']}"), mx(""), "mx closes the listener :8587 of the HTTP API"},
		{mx(lab), mx(""), "mx lets all clients connect to :25"},
		{mx(lab), mx("clients: [10.1.0.0/24]"), ""},
		{mx(lab), mx("clients: [10.1.0.0/16, 10.2.0.7]"), "mx lets 10.2.0.7 connect to :25"},
		{mx(lab + ", " + relays), mx(relays),
			"mx lets 10.0.0.0/16, 10.2.0.0-10.255.255.255 relay without signing in (16,711,680 more addresses) | mx lets all clients connect to :25"},
		{mx(""), mx(relays), wide},
		{mx(relays), mx(""), ""},
		{mx(""), mx(inbound), "lets 10.0.0.0/8 at mx relay to any domain | lets 10.0.0.0/8 at mx send as any address in example.test"},
		{mx(inbound), mx(relays), promoted},
		{mx(inbound), mx("relay: {networks: [10.0.0.0/8], scanner: outbound}"), promoted},
		{mx(inbound), mx("relay: {networks: [10.0.0.0/8, 192.168.0.9]}"), promoted + " | mx lets 192.168.0.9 relay without signing in (1 more address)"},
		{mx(relays), mx(inbound), ""},
		{mx(inbound), mx(inbound) + refuse("not sender = a@example.test"), "mx refuses mail to example.test from untrusted clients, because of MailRule r"},
		{mx(inbound) + refuse("not sender = a@example.test"), mx(relays) + refuse("not sender = a@example.test"), promoted},
		{mx("") + refuse("not sender = a@example.test"), mx(inbound) + refuse("not sender = a@example.test"),
			"mx lets 10.0.0.0/8 send mail to :25 without signing in | lets 10.0.0.0/8 at mx relay to any domain"},
		{"", mx(relays), wide},
		{mx(relays), mx(relays + ", bindings: [':25', ':26']"), "mx lets all clients connect to :26"},
		{mx(""), mx("relay: {domains: [a.test]}"), "mx lets the hosts in a.test relay without signing in"},
		{mx("relay: {domains: [a.test]}"), mx("relay: {domains: [a.test, lab.a.test]}"), ""},
		{mx(lab), mx(lab + ", relay: {domains: [a.test]}"), "mx lets the hosts in a.test at 10.1.0.0/16 relay without signing in"},
		{mx("connectionControl: {networks: [10.0.0.9], domains: [a.test]}"), mx(""), "mx lets 10.0.0.9 connect to :25 | mx lets the hosts in a.test connect"},
		{mx("relay: {only: true}"), mx(""), "mx lets all clients send mail to :25 without signing in"},
		{mx("preset: submission"), mx("bindings: [':587']"), "mx lets all clients send mail to :587 without signing in"},
		{mx(lab + ", preset: relay, relay: {networks: [10.1.0.0/17]}"), mx(lab + ", preset: relay"),
			"mx lets 10.1.128.0/17 connect to :25 | mx lets 10.1.128.0/17 relay without signing in (32,768 more addresses)"},
		// The clients of a deleted virtual server fall to the one that shares its port.
		{mx(relays) + listener("lab", lab), mx(relays), "mx lets 10.1.0.0/16 relay without signing in (65,536 more addresses)"},
		{mx("") + listener("lab", lab), listener("lab", lab), "mx closes the listener :25 to all but the listed clients"},
		{mx(""), mx("") + objectLine("Server", "new", "routingGroup: paris"), ""},
		{mx("preset: relay"), mx("preset: relay") + objectLine("Device", "d", "addresses: [10.1.0.4]"), "mx lets 10.1.0.4 relay without signing in (1 more address)"},
		{list("restrictions: {acceptFrom: [x]}"), list(""),
			"Recipient/staff: restrictions.acceptFrom: this change empties the list, and an empty list stands for all senders"},
		{list("restrictions: {rejectFrom: [x]}"), list(""), ""},

		// A pause or a drain neither gives a right nor hides one.
		{mx(relays), mx(relays + ", state: paused"), ""},
		{mx(relays + ", state: paused"), mx(relays), ""},
		{mx("state: paused"), mx(relays + ", state: paused"), wide},
		{mx(relays) + drained, mx(relays), ""},
		{mx("") + drained, mx(relays) + drained, wide},

		// Checks and rules take part.
		{mx("checks: [{match: client = 192.0.2.0/24, action: REJECT}]"), mx(""), "mx lets 192.0.2.0/24 send mail to :25 without signing in"},
		{mx(""), mx("checks: [{match: client = 192.0.2.0/24, action: REJECT}]"), ""},
		{mx(relays) + refuse("client = 10.0.0.7 or client = 10.0.0.9"), mx(relays) + refuse("client = 10.0.0.7"), "mx lets 10.0.0.9 relay without signing in (1 more address)"},
		{mx(relays) + refuse("sender = @spam.test"), mx(relays), ""},
		{mx("") + refuse("sender != app@example.test"), mx(relays) + refuse("sender != app@example.test"), wide},
	})
}

func TestAccessCountsRelayAddresses(t *testing.T) {
	mx := groupMX
	relay := func(networks string) string { return mx("relay: {only: true, networks: [" + networks + "]}") }
	device := func(fields string) string { return objectLine("Device", "d", "addresses: "+fields) }
	lab := groupListener("lab", "clients: [10.1.0.0/30]")
	other := groupListener("other", "clients: [10.7.0.1]")
	third := objectLine("Server", "c", "routingGroup: paris")
	blocking := mx("relay: {only: true}, connectionControl: {networks: [10.1.0.0/25]}")
	for name, c := range map[string]accessCase{
		"wider":               {relay("10.0.0.0/24"), relay("10.0.0.0/23"), "256 more addresses"},
		"narrower":            {relay("10.0.0.0/23"), relay("10.0.0.0/24"), ""},
		"wrong length":        {relay(""), relay("172.16.0.0/8"), "16,777,216 more addresses, 15,728,640 of them public"},
		"host bits":           {relay(""), relay("192.168.1.10/11"), "2,097,152 more addresses, 2,031,616 of them public"},
		"wrong digit":         {relay(""), relay("192.169.1.0/24"), "256 more public addresses"},
		"IPv6":                {relay(""), relay("'fd00::/64'"), "2^64 more addresses"},
		"public IPv6":         {relay(""), relay("'2001:db8::/48', 10.0.0.1"), "over 2^80 more addresses, 2^80 of them public"},
		"end of IPv4":         {relay(""), relay("255.255.255.0/24"), "256 more public addresses"},
		"device":              {relay(""), relay("") + device("[10.1.0.4]"), "1 more address"},
		"public device":       {relay(""), relay("") + device("[11.1.0.4]"), "1 more public address"},
		"range":               {relay(""), relay("") + device("[10.9.0.44 - 10.200.0.9]"), "12,517,342 more addresses"},
		"device in a network": {relay("10.0.0.0/8"), relay("10.0.0.0/8") + device("[10.1.0.4]"), ""},
		"device to network":   {relay("") + device("[10.1.0.4]"), relay("10.1.0.4"), ""},
		"device's note":       {relay("") + device("[10.1.0.4]"), relay("") + device("[10.1.0.4], note: x"), ""},
		"idle device":         {mx(""), mx("") + device("[10.1.0.4]"), ""},
		"device gets a port":  {device("[10.1.0.4]"), relay("") + device("[10.1.0.4]"), "1 more address"},
		"blocked device":      {blocking, blocking + device("[10.1.0.0/24]"), "128 more addresses"},
		"shared port":         {relay("") + lab, relay("") + lab + device("[10.1.0.0/24]"), "252 more addresses"},
		"API beside a shared port": {mx("api: {bindings: [':8587']}") + lab, mx("api: {bindings: [':8587']}, relay: {networks: [10.1.0.0/24]}") + lab,
			"256 more addresses"},
		"device as a client": {lab + other, lab + other + device("[10.1.0.0/24], virtualServers: [other]"), "252 more addresses"},
		"nested clients": {mx("") + lab, mx("") + lab + groupListener("wide", "preset: relay, clients: [10.1.0.1, 10.1.0.2-10.1.0.9, 10.1.0.0/24]"),
			"253 more addresses"},
		"proxy":           {relay("10.0.0.1"), mx("relay: {only: true}, protocol: {proxyNetworks: [10.2.0.0/24]}"), "256 more addresses"},
		"one more server": {relay("10.0.0.0/8"), relay("10.0.0.0/8") + third, ""},
		"server with a network": {lab, lab + third + objectLine("VirtualServer", "c", "server: c, relay: {networks: [10.0.0.0/24]}"),
			"256 more addresses"},
	} {
		var counts []string
		for _, w := range only(t, (*comparison).access, accessChange(t, c.before, c.after)) {
			_, count, _ := strings.Cut(w.Rule, "(")
			count, _, _ = strings.Cut(count, ")")
			counts = append(counts, count)
		}
		if got := strings.Join(counts, " | "); got != c.want || c.want == "" && len(counts) > 0 {
			t.Errorf("%s: got %q, want %q", name, counts, c.want)
		}
	}
}

func groupConnector(name, fields string) string {
	return objectLine("SMTPConnector", name, "routingGroup: paris, smartHosts: ["+name+".provider.test], "+fields)
}

func TestAccessToDestinations(t *testing.T) {
	mx := groupMX("")
	partner := func(spaces, more string) string {
		return mx + groupConnector("partner", "addressSpaces: ["+spaces+"], "+more)
	}
	const open = "allowRelay: true"
	second := domains("{domain: example.test}, {domain: second.test}")
	opened, submission := groupConnector("partner", "addressSpaces: [a.test], "+open), groupListener("users", "preset: submission")
	wantAccess(t, []accessCase{
		{partner("a.test", ""), partner("a.test", open), "lets untrusted clients of mx relay to a.test through partner"},
		{partner("a.test", open), partner("a.test, '*.b.test', x.b.test", open), "lets untrusted clients of mx relay to *.b.test through partner"},
		{partner("a.test", open+", disabled: true"), partner("a.test", open), "lets untrusted clients of mx relay to a.test through partner"},
		{mx, partner("'*', a.test", open+", forceOpenRelay: true"), "lets untrusted clients of mx relay to any domain through partner"},
		{partner("a.test", open), partner("a.test, '*.com', shop.com", open), ""}, // validation warns of it
		{partner("a.test", open), partner("a.test", ""), ""},
		{mx, partner("a.test", ""), ""},
		{mx, partner("second.test", "") + domains("{domain: example.test}, {domain: second.test, shared: true}"), ""},
		{groupMX("preset: submission"), groupMX("preset: submission") + groupConnector("partner", "addressSpaces: [a.test], "+open), ""},

		// A new listener opens the domains of allowRelay, unless another one has.
		{opened + submission, opened + submission + mx, "lets untrusted clients of mx relay to a.test through partner"},
		{opened + submission, opened + submission + groupMX("relay: {only: true}"), "lets untrusted clients of mx relay to a.test through partner"},
		{opened + submission, opened + submission + groupListener("more", "preset: submission, bindings: [':588']"), ""},
		{opened + submission, opened + submission + groupMX("clients: [10.1.0.0/16], relay: {networks: [10.1.0.0/16]}"),
			"mx lets 10.1.0.0/16 relay without signing in (65,536 more addresses)"},
		{opened + mx, opened + mx + groupListener("other", "bindings: [':26']"), ""},
		{opened + mx, opened + groupListener("renamed", ""), ""},

		{mx, groupMX("relay: {only: true}"), "mx refuses mail to example.test from untrusted clients, because of relay.only"},
		{mx, groupMX("authentication: {required: true}"), "mx refuses mail to example.test from untrusted clients, because of authentication.required"},
		{mx + second, mx, "mx refuses mail to second.test from untrusted clients"},
		{mx, mx + second, ""},
		{groupMX("relay: {only: true}") + second, groupMX("relay: {only: true}"), ""},
	})
}

func TestAccessToSenders(t *testing.T) {
	mx := groupMX("relay: {only: true, networks: [10.0.0.0/8]}")
	rule := func(match string) string {
		return objectLine("MailRule", "one-sender", "action: rewrite, addresses: [{to: devices@example.test}], match: 'connector = internet"+match+"'")
	}
	internet := func(fields string) string { return mx + groupConnector("internet", "addressSpaces: ['*'], "+fields) }
	allow := func(list string) string {
		return "senderPolicy: {replaceWith: devices@example.test, allow: [" + list + "]}"
	}
	plain := internet("") + rule("")
	backup := func(list string) string {
		return plain + groupConnector("backup", "addressSpaces: ['*;10'], "+allow(list))
	}
	account := func(sendAs string) string {
		return objectLine("Account", "shop", "dovecot: true, sendAs: ["+sendAs+"]")
	}
	submission := groupMX("preset: submission")
	graph := func(more string) string {
		return mx + rule("") + objectLine("SMTPConnector", "internet", "routingGroup: paris, addressSpaces: ['*'], preset: microsoft365-graph, "+
			"credentials: {user: devices@example.test, oauth: {tenant: t, clientId: c, secretFile: /s}}"+more)
	}
	const (
		unlessSigned = " and not (sender = @example.test and header.From ~ *@example.test* and header = DKIM-Signature)"

		lets    = "lets the clients of mx that do not sign in send as any address"
		protect = "senderPolicy: {refuseOwnDomains: true"
	)
	wantAccess(t, []accessCase{
		{plain, internet(allow("'@example.test'")) + rule(""), lets + " in example.test through internet"},
		{internet(allow("")), internet(allow("'@*.shop.test', '@b.test'")), lets + " in *.shop.test, b.test through internet"},
		{plain, internet(""), lets + " through internet"},
		{plain, internet("") + rule(" and sender != @shop.test"), lets + " in shop.test through internet"},
		{plain, internet("") + rule(" and client != 10.2.0.0/16"), "lets 10.2.0.0/16 at mx send as any address through internet"},
		{internet("") + rule(unlessSigned), internet(allow("'@example.test'")) + rule(unlessSigned), lets + " in example.test through internet"},
		{graph(""), graph(", senderPolicy: {allow: ['@example.test']}"), lets + " in example.test through internet"},
		{backup(""), backup("'@example.test'"), lets + " in example.test through backup"},
		{plain, backup("'@example.test'"), lets + " in example.test through backup"},
		{groupMX(""), groupMX("senderPolicy: {refuseOwnDomains: false}"), "lets untrusted clients of mx send as any address in example.test"},
		{groupMX(protect + "}"), groupMX(protect + ", ownDomainsFrom: [192.0.2.7]}"), "lets 192.0.2.7 at mx send as any address in example.test"},
		{submission + account("shop@example.test"), submission + account("'*'"), "lets Account/shop at mx send as any address"},

		{plain, internet(allow("billing@example.test")) + rule(""), ""},
		{internet(allow("'@example.test'")), internet(allow("")), ""},
		{internet(""), plain, ""},
		{plain, internet("") + rule(unlessSigned), ""},
		{plain, internet("") + rule(" and size < 10MB"), ""},
		{mx, internet(""), ""},
		{plain, backup(""), ""},
		{plain, plain + groupConnector("partner", "addressSpaces: [partner.test]"), ""},
		{plain, plain + groupConnector("shop", "addressSpaces: ['*'], senders: ['@shop.test'], senderPolicy: {replaceWith: devices@shop.test}"), ""},
		{plain, plain + objectLine("MailRule", "scan", "action: redirect, to: '[127.0.0.1]:10024', match: 'submitter = relay'"), ""},
		{internet(allow("'@example.test'")), internet(allow("'@example.test'") + ", weight: 5"), ""},
		{groupMX(protect + "}"), groupMX(protect + "}, relay: {networks: [10.0.0.7]}"), "mx lets 10.0.0.7 relay without signing in (1 more address)"},
		{submission + account("shop@example.test"), submission + account("shop@example.test, info@example.test"), ""},
		{submission, submission + account("'*'"), ""},
	})
}

func TestAccessOfAFirstConfiguration(t *testing.T) {
	text := site + groupMX("relay: {networks: [10.0.0.7]}") + groupConnector("partner", "addressSpaces: [a.test], allowRelay: true")
	objs, err := document.DecodeYAML(strings.NewReader(strings.ReplaceAll(strings.TrimSpace(text), "\n", "\n---\n")), "test")
	if err != nil {
		t.Fatal(err)
	}
	const want = "[VirtualServer/mx: on a, b, this change lets 10.0.0.7 relay without signing in (1 more address) Organization/example: "
	if got := fmt.Sprint(First(t.Context(), objs)); !strings.HasPrefix(got, want) || strings.Count(got, "this change") != 1 {
		t.Errorf("got %s, want %s", got, want)
	}
}

// largeSite has 5,000 Devices and 200 more servers, of which some have a virtual server of their own.
func largeSite(own int) string {
	lines := map[string]bool{groupMX("preset: relay"): true, groupListener("submission", "preset: submission"): true}
	for i := range 5000 {
		lines[objectLine("Device", fmt.Sprint("d", i), fmt.Sprintf("addresses: [10.2.%d.%d]", i/100, i%100*2))] = true
	}
	for i := range 200 {
		lines[objectLine("Server", fmt.Sprint("s", i), "routingGroup: paris")] = true
		if i < own {
			lines[objectLine("VirtualServer", fmt.Sprint("v", i), fmt.Sprintf("server: s%d, bindings: [':26'], relay: {networks: [10.3.%[1]d.0/24]}", i))] = true
		}
	}
	return strings.Join(slices.Sorted(maps.Keys(lines)), "")
}

func oneMoreDevice(t testing.TB, own int) Request {
	return accessChange(t, largeSite(own), largeSite(own)+objectLine("Device", "new", "addresses: [10.9.0.1]"))
}

func TestAccessInALargeOrganization(t *testing.T) {
	got := only(t, (*comparison).access, oneMoreDevice(t, 20))
	if len(got) != 1 || !strings.Contains(got[0].Rule, "199 more, this change lets 10.9.0.1 relay") {
		t.Errorf("got %v", got)
	}
	got = only(t, (*comparison).access, oneMoreDevice(t, 200))
	if len(got) != 2 || !strings.Contains(got[0].Rule, "lets 10.9.0.1 relay") || !strings.Contains(got[1].Rule, "sample") {
		t.Errorf("with 200 different servers: got %v", got)
	}
}

func BenchmarkAccess(b *testing.B) {
	for _, own := range []int{0, 200} {
		req := oneMoreDevice(b, own)
		b.Run(fmt.Sprint(own, " different servers"), func(b *testing.B) {
			for b.Loop() {
				review(b.Context(), req, []check{{run: (*comparison).access}})
			}
		})
	}
}
