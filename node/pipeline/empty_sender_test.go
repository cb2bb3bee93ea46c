package pipeline

import (
	"strings"
	"testing"

	"github.com/postroad/postroad/internal/testnode"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/header"
	"github.com/postroad/postroad/node/outbound/deliver"
)

const providersOrganization = `
{kind: Organization, name: example}
---
{kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test, shared: true}]}}
---
{kind: RoutingGroup, name: paris}
---
{kind: Server, name: paris-1, spec: {routingGroup: paris, fqdn: paris-1.example.test}}
---
{kind: VirtualServer, name: smtp, spec: {server: paris-1, bindings: ["127.0.0.1:2525"]}}
---
{kind: SMTPConnector, name: ses, spec: {routingGroup: paris, addressSpaces: ["SMTP:a.test"], smartHosts: ["[email-smtp.eu-west-1.amazonaws.com]:587"]}}
---
{kind: SMTPConnector, name: google, spec: {routingGroup: paris, addressSpaces: ["SMTP:b.test"], preset: google-relay}}
---
{kind: SMTPConnector, name: tenant, spec: {routingGroup: paris, addressSpaces: ["SMTP:*"], preset: microsoft365-connector, tenantDomain: example.test}}
---
{kind: SMTPConnector, name: graph, spec: {routingGroup: paris, addressSpaces: ["SMTP:c.test"], preset: microsoft365-graph,
  credentials: {user: devices@example.test, oauth: {tenant: example.test, clientId: 11111111-2222-3333-4444-555555555555, secretFile: /secret}}}}
---
{kind: MailRule, name: one-sender, spec: {stage: departure, match: submitter != user, action: rewrite, addresses: [{to: devices@example.test}],
  reportsTo: desk@example.test}}
`

func TestTheEmptySenderIsReplacedOnlyWhereItIsRefused(t *testing.T) {
	p := pipelineOf(t, providersOrganization)
	const (
		devices, pat = "devices@example.test", "pat@partner.test"
		from         = "From: Tickets <help@example.test>\n"
		rewritten    = "From: Tickets <" + devices + ">\n"
		marked       = "Auto-Submitted: auto-generated\n"
	)
	trusted := mail.Envelope{Trusted: true}
	for name, c := range map[string]struct {
		env                               mail.Envelope
		connector, to, head, sender, want string
	}{
		"Amazon SES":               {trusted, "ses", pat, from, devices, rewritten + marked},
		"a client that signs in":   {mail.Envelope{Account: "tickets"}, "ses", pat, from, devices, from + marked},
		"marked already":           {trusted, "ses", pat, from + "Auto-Submitted: auto-replied\n", devices, rewritten + "Auto-Submitted: auto-replied\n"},
		"marked as by a person":    {trusted, "ses", pat, "Auto-Submitted: no\n" + from, devices, rewritten + marked},
		"Graph, and an empty From": {trusted, "graph", pat, "From: <>\n", devices, "From: " + header.Mailbox{Address: target(t, devices).Address}.String() + "\n" + marked},
		"a connector, to outside":  {trusted, "tenant", pat, from, devices, rewritten + marked},
		"a connector, to inside":   {trusted, "tenant", "ada@example.test", from, "", rewritten},
		"Google":                   {trusted, "google", pat, from, "", rewritten},
		"a stranger":               {mail.Envelope{}, "ses", pat, from, "", from},
	} {
		content := testnode.Content(strings.ReplaceAll(c.head+"\nText\n", "\n", "\r\n"))
		targets := []mail.Target{target(t, c.to)}
		out, err := p.departure.Apply(&mail.Hop{Kind: mail.HopSmartHost, ConnectorName: c.connector}, &c.env, deliver.Outgoing{Targets: targets, Content: content})
		closed(t, err)
		fields, err := header.Of(out.Content)
		closed(t, err)
		if got := strings.ReplaceAll(string(fields.Bytes()), "\r", ""); out.From.String() != c.sender || got != c.want {
			t.Errorf("%s: got <%s> and %q, want <%s> and %q", name, out.From, got, c.sender, c.want)
		}
		if silent := out.Targets[0].Notify == mail.NotifyNever; silent != (c.sender != "") {
			t.Errorf("%s: NOTIFY is %v", name, out.Targets[0].Notify)
		}
		if to, _ := p.departure.ReportsTo(&c.env, targets, []mail.Outcome{{Exit: c.connector}}, content); !to.IsZero() {
			t.Errorf("%s: a bounce would go to %s", name, to)
		}
	}
}
