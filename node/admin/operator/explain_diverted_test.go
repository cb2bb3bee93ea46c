package operator

import (
	"fmt"
	"strings"
	"testing"

	"github.com/postroad/postroad/node/admin/view"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	"github.com/postroad/postroad/store/directory/document"
)

func TestExplainRulesThatEndMail(t *testing.T) {
	op := withObjects(t, `
{kind: MailRule, name: a-scan, spec: {match: sender = @scanned.test, action: redirect, to: scanner.test}}
{kind: MailRule, name: b-drop, spec: {match: sender = @spam.test, action: discard, reason: case 4711}}
{kind: MailRule, name: c-there, spec: {match: recipient = alice@example.test and sender = @loop.test, action: redirect, to: olav@example.test}}
{kind: MailRule, name: d-back, spec: {match: recipient = olav@example.test and sender = @loop.test, action: redirect, to: alice@example.test}}
{kind: MailRule, name: e-no, spec: {match: 'sender =~ "^no\d*@"', action: refuse}}
{kind: MailRule, name: f-later, spec: {match: sender = later@x.test, action: refuse, temporary: true}}`)
	var out strings.Builder
	for _, sender := range []string{"no@spam.test", "x@loop.test", "no1@x.test", "no@scanned.test", "later@x.test"} {
		m, err := op.Explain(&topologyv1.ExplainRequest{Address: "alice@example.test", Sender: sender})
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(&out, "# %s, refusal %q\n%s\n", sender, m.GetRefusal(), strings.Join(m.GetCategory(), "\n"))
		for _, r := range m.GetRoutes() {
			fmt.Fprintf(&out, "= %s: %s\n  %s\n", r.GetRecipient(), r.GetResult(), strings.Join(r.GetReasons(), "\n  "))
		}
	}
	golden(t, "explain-ends.txt", []byte(out.String()))
}

func TestRefusalIsExplainedBeforeRewriting(t *testing.T) {
	op := withObjects(t, `
{kind: MailRule, name: one, spec: {action: rewrite, addresses: [{to: devices@example.test}]}}
{kind: MailRule, name: only, spec: {match: account = printer and sender != scan@corp.test, action: refuse}}`)
	for sender, want := range map[string]string{"scan@corp.test": "local ", "devices@example.test": "failed 5.7.1", "x@corp.test": "failed 5.7.1"} {
		m, err := op.Explain(&topologyv1.ExplainRequest{Address: "alice@example.test", Sender: sender, Account: "printer"})
		if err != nil {
			t.Fatal(err)
		}
		if got := m.GetRoutes()[0].GetResult() + " " + m.GetRefusal(); got != want {
			t.Errorf("%s: %q, want %q:\n%s", sender, got, want, view.Route(m))
		}
	}
}

const bySender = `
{kind: SMTPConnector, name: below, spec: {routingGroup: paris, addressSpaces: ["*"], smartHosts: [a.test], senders: ["@*.test", "@*.eu.shop.test"]}}
{kind: SMTPConnector, name: shops, spec: {routingGroup: paris, addressSpaces: ["*;30"], smartHosts: [b.test], senders: ["@shop.test", "@*.shop.test", "<>"]}}
{kind: SMTPConnector, name: billing, spec: {routingGroup: oslo, addressSpaces: ["*;90"], smartHosts: [c.test], senders: [Billing@shop.test, alice@example.test]}}`

func TestMostSpecificSenderWins(t *testing.T) {
	op := withObjects(t, bySender)
	for sender, want := range map[string]string{
		"billing@SHOP.test": "billing", "alice@example.test": "billing", "x@shop.test": "shops", "x@us.shop.test": "shops", "<>": "shops",
		"x@fr.eu.shop.test": "below", "x@other.test": "below", "x@elsewhere.example": "internet", "": "internet",
	} {
		m, err := op.Explain(&topologyv1.ExplainRequest{Address: "x@far.example", Sender: sender})
		if err != nil {
			t.Fatal(err)
		}
		if got := m.GetRoutes()[0].GetConnector(); got != want {
			t.Errorf("%q takes %s, want %s:\n%s", sender, got, want, view.Route(m))
		}
	}
}

func TestWhatIfShowsTheMailOfSenders(t *testing.T) {
	op := withObjects(t, bySender)
	objects, err := document.DecodeYAML(strings.NewReader(
		`{kind: SMTPConnector, name: billing, spec: {routingGroup: oslo, addressSpaces: ["*;90"], smartHosts: [c.test], senders: [alice@example.test, new@x.example]}}`), "c.yaml")
	if err != nil {
		t.Fatal(err)
	}
	moves := func(sender string, objects []*directoryv1.Object) (text string) {
		m, err := op.WhatIf(&topologyv1.WhatIfRequest{Objects: objects, Sender: sender}, nil)
		if err != nil {
			t.Fatal(err)
		}
		for _, s := range m.GetSpaces() {
			if s.GetFrom() == "paris" {
				text += fmt.Sprintf("%s: %s > %s; ", s.GetSender(), s.GetBefore().GetConnector(), s.GetAfter().GetConnector())
			}
		}
		return text
	}
	if got := moves("", objects); got != "billing@shop.test: billing > shops; new@x.example: internet > billing; " {
		t.Error(got)
	}
	if got := moves("new@x.example", objects); got != ": internet > billing; " {
		t.Error(got)
	}
}

// A stranger reaches a connector by writing to a relay domain or to an address that forwards.
func TestStrangersTakeNoReservedConnector(t *testing.T) {
	op := withObjects(t, bySender+`
{kind: SMTPConnector, name: listed, spec: {routingGroup: paris, addressSpaces: [listed.example], smartHosts: [d.test], restrictions: {acceptFrom: ["@shop.test"]}, allowRelay: true}}
---
{kind: Recipient, name: away, spec: {addresses: [away@example.test], contact: {targetAddress: x@far.example}}}`)
	for _, c := range []struct{ to, sender, account, want string }{
		{"away@example.test", "x@shop.test", "", "internet"},
		{"away@example.test", "<>", "", "internet"},
		{"x@far.example", "x@shop.test", "printer", "shops"},
		{"x@listed.example", "x@shop.test", "", "listed"},
	} {
		m, err := op.Explain(&topologyv1.ExplainRequest{Address: c.to, Sender: c.sender, Client: "203.0.113.9", Account: c.account})
		if err != nil {
			t.Fatal(err)
		}
		if got := m.GetRoutes()[0].GetConnector(); got != c.want || c.want == "internet" && !strings.Contains(view.Route(m), "untrusted client") {
			t.Errorf("%+v takes %s:\n%s", c, got, view.Route(m))
		}
	}
}
