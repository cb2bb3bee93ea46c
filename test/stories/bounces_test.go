package stories

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"
)

const (
	administrator = "ada@example.com"
	// relayDomain is the domain as `postroad init` writes it for a relay.
	relayDomain = "- {kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.com, shared: true}]}}\n"
	// oneSender is the rule that `postroad init` writes for a provider.
	oneSender = "- {kind: MailRule, name: one-sender, spec: {match: 'connector = main', action: rewrite, " +
		"addresses: [{to: devices@example.com}], reportsTo: " + administrator + "}}\n"
)

// A newsletter sends one message to each of 260 dead addresses.
func TestWhoHearsOfANewslettersDeadAddresses(t *testing.T) {
	const news, dead, limited = "news@example.com", 260, 200
	alias := "- {kind: Recipient, name: cron, spec: {addresses: [cron@example.com], contact: {targetAddress: " + administrator + "}}}\n"
	for _, c := range []struct {
		name, from, objects, connector, virtualServer string
		want                                          map[string]int
	}{
		{name: "with a smart host", from: news, virtualServer: "ndrCopyTo: copies@example.com",
			want: map[string]int{news: dead, "copies@example.com": limited}},
		{name: "permitted at a provider", from: news, objects: oneSender, connector: "senderPolicy: {allow: [" + news + "]}",
			want: map[string]int{news: dead, administrator: 0}},
		{name: "behind a second node", from: news, connector: "localBridgeheads: [edge]", want: map[string]int{news: dead}},
		{name: "with a replaced sender", from: news, objects: oneSender, want: map[string]int{news: dead, administrator: limited}},
		{name: "with a replaced foreign sender", from: "news@app.local", objects: oneSender, want: map[string]int{"news@app.local": 0, administrator: limited}},
		{name: "as an alias of the administrator", from: "cron@example.com", objects: alias, want: map[string]int{administrator: limited}},
	} {
		t.Run(c.name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				w := newWorld(t)
				if strings.Contains(c.connector, "edge") {
					w.nodes = append(w.nodes, "edge")
				}
				w.organization, w.moreObjects, w.virtualServer = "postmaster: "+administrator, relayDomain+c.objects, c.virtualServer
				w.connectors, w.reports = []connector{{"main", "smartHosts: [main.example], " + c.connector}}, true
				bag := w.collect("main")
				w.start()
				w.do("host main at RCPT for dead replies 550 5.1.1 No such user")
				for n := range dead {
					w.send(c.from, fmt.Sprint("dead", n, usualDomain))
				}
				w.wait(5 * time.Minute)
				for to, want := range c.want {
					if got := len(bag.reportsTo(to)); got != want {
						t.Errorf("%s gets %d bounces, want %d", to, got, want)
					}
				}
			})
		})
	}
}

func TestWhoSeesAPayslipThatWasScannedToAMistypedAddress(t *testing.T) {
	const colleague, device = "bo@example.com", "scan@example.com"
	simulate(t, func(t *testing.T) {
		w := newWorld(t)
		w.organization, w.moreObjects = "postmaster: "+administrator, relayDomain+oneSender
		w.connectors, w.reports = []connector{{"main", "smartHosts: [main.example]"}}, true
		bag := w.collect("main")
		w.start()
		w.do("host main at RCPT for dead replies 550 5.1.1 No such user")
		w.do("host main at RCPT for scan replies 550 5.1.1 No such user")
		w.send(colleague, "dead1"+usualDomain)
		w.send(device, "dead2"+usualDomain)
		w.wait(time.Hour)
		if got := bag.reportsTo(colleague); len(got) != 1 || !got[0].hasText {
			t.Errorf("the colleague gets %+v", got)
		}
		if got := bag.reportsTo(administrator); len(got) != 2 || got[0].hasText || got[1].hasText {
			t.Errorf("the administrator gets %+v", got)
		}
	})
}

func TestABounceKeepsTheTextInItsTenant(t *testing.T) {
	const shopper, boss, copies = "web@shop.example", "boss@example.com", "copies@example.com"
	const refuses, whole, header = "host shop at RCPT for dead replies 550 5.1.1 No such user", "whole", "header"
	both := []string{"@shop.example", "<>"}
	type fields = map[string]string
	for _, c := range []struct {
		name, from, virtualServer, objects string
		senders                            map[string][]string
		extra                              fields
		faults                             []string
		want                               fields // by addressee: the host, and what it sees
	}{
		{name: "refused", faults: []string{refuses}, want: fields{shopper: "main " + header}},
		{name: "expired", virtualServer: "retry: {expiration: 20m}", faults: []string{"host shop stops"}, want: fields{shopper: "main " + header}},
		{name: "stopped by a rule", objects: "- {kind: MailRule, name: stop, spec: {match: 'sender = @shop.example', action: bounce}}\n",
			want: fields{shopper: "main " + header}},
		{name: "to reportsTo", extra: fields{"shop": "senderPolicy: {replaceWith: devices@shop.example, reportsTo: " + boss + "}"},
			faults: []string{refuses}, want: fields{boss: "main " + header}},
		{name: "the first tenant's own mail", from: usualSender, virtualServer: "ndrCopyTo: " + copies,
			faults: []string{"host main at RCPT for dead replies 550 5.1.1 No such user"},
			want:   fields{usualSender: "main " + whole, copies: "main " + header}},
		{name: "its copy", virtualServer: "ndrCopyTo: " + copies, faults: []string{refuses}, want: fields{copies: "main " + header}},
		{name: "the shop takes bounces", senders: map[string][]string{"shop": both}, faults: []string{refuses}, want: fields{shopper: "shop " + whole}},
		{name: "the shop's backup takes bounces", senders: map[string][]string{"shop": both, "club": both},
			faults: []string{"host shop stops", "host club at RCPT for dead replies 550 5.1.1 No such user"}, want: fields{shopper: "club " + whole}},
		{name: "the bounce could fail over", senders: map[string][]string{"shop": both, "club": {"<>"}},
			faults: []string{refuses}, want: fields{shopper: "shop " + header}},
		{name: "a less specific tenant takes bounces", senders: map[string][]string{"shop": {"@shop.example"}, "club": {"@*.example", "<>"}},
			faults: []string{refuses}, want: fields{shopper: "club " + header}},
		{name: "the notice of a refused bounce", senders: map[string][]string{"shop": both},
			faults: []string{refuses, "host shop at RCPT for <>web replies 550 5.1.1 No such user"}, want: fields{administrator: "shop " + header}},
		{name: "no tenants, but a backup", senders: map[string][]string{}, from: usualSender,
			objects: "- {kind: SMTPConnector, name: backup, spec: {routingGroup: office, addressSpaces: ['*;50'], smartHosts: [club.example]}}\n",
			faults:  []string{"host main stops", "host club at RCPT for dead replies 550 5.1.1 No such user"}, want: fields{usualSender: "club " + whole}},
	} {
		t.Run(c.name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				w := newTenants(t)
				w.senders["shop"] = []string{"@shop.example"}
				if c.senders != nil {
					w.senders = c.senders
				}
				w.organization, w.moreObjects, w.virtualServer, w.extra = "postmaster: "+administrator, relayDomain+c.objects, c.virtualServer, c.extra
				w.reports = true
				bag := w.collect("main", "shop", "club")
				w.apply()
				for _, fault := range c.faults {
					w.do(fault)
				}
				w.send(cmp.Or(c.from, shopper), "dead"+usualDomain)
				w.wait(time.Hour)
				for to, want := range c.want {
					var got []string
					for _, r := range bag.reportsTo(to) {
						got = append(got, r.host+" "+map[bool]string{true: whole, false: header}[r.hasText])
					}
					if len(got) != 1 || got[0] != want {
						t.Errorf("%s gets %q, want %q", to, got, want)
					}
				}
			})
		})
	}
}
