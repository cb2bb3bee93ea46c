package stories

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
)

// Each case is an organisation for which a prediction was wrong. It has the mailbox m0, and the connectors c1 and c2 for all domains.
func TestPredictionsOfHardCases(t *testing.T) {
	for name, c := range map[string]struct {
		// rules are named r0, r1 and so on.
		rules             []string
		virtualServer, c2 string
		objects           string
		// The message is by default from alias0@corp.example to x@far.example.
		from, to string
		client   int
	}{
		"no rules": {client: trustedClient},
		"a require rule matches the sender before rewriting": {client: trustedClient, rules: []string{
			"action: rewrite, addresses: [{to: new@corp.example}]", "match: sender = alias0@corp.example, action: require, connectors: [c2]"}},
		"a require rule matches the recipient before rewriting": {client: trustedClient, rules: []string{
			"action: rewrite, fields: [recipient], addresses: [{address: x@far.example, to: y@other.example}]",
			"match: recipient = x@far.example, action: require, connectors: [c2]"}},
		"a require rule follows a redirect to an address": {client: trustedClient, rules: []string{
			"match: recipient = x@far.example, action: redirect, to: y@other.example", "match: recipient = x@far.example, action: require, connectors: [c2]"}},
		"a require rule follows the mail of a mailbox": {client: trustedClient, to: "m0@corp.example", rules: []string{
			"match: recipient = m0@corp.example, action: redirect, to: y@other.example", "match: recipient = m0@corp.example, action: require, connectors: [c2]"}},
		"a redirect to another member makes no copy": {client: trustedClient, to: "g@corp.example",
			rules: []string{"match: recipient = x@far.example, action: redirect, to: m0@corp.example"},
			objects: "{kind: Recipient, name: k, spec: {addresses: [k@corp.example], contact: {targetAddress: x@far.example}}}" +
				"{kind: Recipient, name: g, spec: {addresses: [g@corp.example], group: {members: [k, m0]}}}"},
		"the primary address chooses the connector": {
			client: trustedClient, virtualServer: "senderPolicy: {usePrimaryAddress: true}", c2: "senders: [m0@corp.example]"},
		"a scanner returns mail": {client: scannerClient, rules: []string{"match: submitter != scanner, action: redirect, to: '192.0.2.1:25'"}},
		"returned mail is not rewritten or refused again": {client: scannerClient, rules: []string{
			"action: rewrite, fields: [recipient], addresses: [{address: x@far.example, to: y@other.example}]", "match: size > 10, action: refuse"}},
		"mail to a scanner does not depart": {client: trustedClient, rules: []string{
			"match: submitter != scanner, action: redirect, to: '192.0.2.1:25'", "action: rewrite, stage: departure, addresses: [{to: new@corp.example}]"}},
		"the sender is masqueraded before departure rules": {client: trustedClient, virtualServer: "outbound: {masqueradeDomain: masked.example}",
			rules: []string{"action: rewrite, stage: departure, addresses: [{address: alias0@masked.example, to: new@corp.example}]"}},
		"a refuse rule judges local mail after rewriting": {client: localProgram, rules: []string{
			"action: rewrite, addresses: [{to: new@corp.example}]", "match: sender = new@corp.example, action: refuse"}},
		"a check discards":                        {client: trustedClient, virtualServer: "checks: [{action: DISCARD}]"},
		"a check holds":                           {client: trustedClient, virtualServer: "checks: [{action: HOLD}]"},
		"a check refuses at DATA":                 {client: trustedClient, virtualServer: "checks: [{stage: data, action: REJECT}]"},
		"no rule acts on mail that a check holds": {client: trustedClient, virtualServer: "checks: [{action: HOLD}]", rules: []string{"match: size > 10, action: discard"}},
		"a check redirects":                       {client: trustedClient, virtualServer: "checks: [{action: REDIRECT y@other.example}]"},
		"a redirect takes back a forwarded copy": {client: trustedClient, to: "f@corp.example",
			rules:   []string{"match: size > 10, action: redirect, to: f@corp.example"},
			objects: "{kind: Recipient, name: f, spec: {addresses: [f@corp.example], mailbox: {homeServer: relay, forwardTo: y@other.example, deliverAndForward: true}}}"},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				w := newWorld(t)
				o := newOrganisation(w, "outbound")
				o.add("Recipient", "m0", "addresses: [m0@corp.example, alias0@corp.example], mailbox: {homeServer: relay}")
				const connector = "routingGroup: office, localBridgeheads: [relay], smartHosts: [h%d.example], addressSpaces: ['SMTP:*;%[1]d'], %s"
				o.add("SMTPConnector", "c1", connector, 1, "")
				o.add("SMTPConnector", "c2", connector, 2, c.c2)
				for i, rule := range c.rules {
					o.add("MailRule", fmt.Sprint("r", i), "%s", rule)
				}
				w.virtualServer += c.virtualServer
				w.moreObjects = o.objects.String() + strings.ReplaceAll(c.objects, "{kind:", "\n- {kind:")
				startPredicting(w).compare(draft{from: cmp.Or(c.from, "alias0@corp.example"), to: []string{cmp.Or(c.to, "x@far.example")}}, c.client)
			})
		})
	}
}
