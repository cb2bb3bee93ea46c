package directory_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/postroad/postroad/store/directory"
)

func TestRequireRules(t *testing.T) {
	const objects = `[{kind: Organization, name: example}, {kind: RoutingGroup, name: g}, {kind: RoutingGroup, name: h},
{kind: Server, name: a, spec: {routingGroup: g, fqdn: a.example.com}}, {kind: Server, name: b, spec: {routingGroup: h, fqdn: b.example.com}},
{kind: RoutingGroupConnector, name: wan, spec: {sourceGroup: g, targetGroup: h}},
{kind: SMTPConnector, name: dlp, spec: {routingGroup: g, addressSpaces: ['*']}},
{kind: SMTPConnector, name: idle, spec: {routingGroup: g, addressSpaces: ['*'], disabled: true}},
{kind: SMTPConnector, name: shop, spec: {routingGroup: g, addressSpaces: ['*'], senders: ['@shop.test']}},
{kind: SMTPConnector, name: partner, spec: {routingGroup: g, addressSpaces: [partner.test]}},
{kind: ForeignConnector, name: lmtp, spec: {routingGroup: g, addressSpaces: ['*'], lmtp: {address: '10.0.0.9:24'}}},
{kind: MailRule, name: r, spec: {%s}}]`
	const rule = "match: sender = @finance.test and recipient = @bank.test, action: require, "
	for _, c := range []struct{ spec, refusal, unsatisfiable string }{
		{rule + "connectors: [dlp], tls: verified", "", ""},
		{rule + "tls: required", "", ""},
		{rule + "connectors: [idle, lmtp]", "", ""},
		{"match: size > 1M, action: require, connectors: [partner]", "", ""},
		{rule + "reason: none", "connectors: is missing, and so is tls", ""},
		{rule + "tls: opportunistic", "tls: must be required or verified", ""},
		{rule + "connectors: [dlp, gone]", `connectors[1]: no connector is called "gone"`, ""},
		{rule + "connectors: [wan]", "wan is a RoutingGroupConnector", ""},
		{rule + "tls: verified, servers: [a]", "servers: is not allowed", ""},
		{rule + "tls: verified, expires: '2999-01-01T00:00:00Z'", "expires: is not allowed", ""},
		{"match: connector = dlp, action: require, tls: verified", "has the field connector", ""},
		{"match: node = a, action: require, tls: verified", "has the field node", ""},
		{"action: require, tls: verified", "match:", ""},
		{"match: size > 1M, action: hold, tls: verified", "action: is not require", ""},
		{rule + "connectors: [idle, shop]", "", "connector idle is disabled, and connector shop is reserved for other senders"},
		{rule + "connectors: [partner]", "", "connector partner has no address space for the rule's recipients"},
		{rule + "connectors: [lmtp], tls: required", "", "connector lmtp cannot use TLS"},
	} {
		objs := decodeAll(t, fmt.Sprintf(objects, c.spec))
		problems := directory.Validate(objs)
		if (len(problems) > 0) != (c.refusal != "") || !strings.Contains(fmt.Sprint(problems), c.refusal) {
			t.Errorf("%s: the errors are %v, want %q", c.spec, problems, c.refusal)
		}
		warnings := fmt.Sprint(directory.Warnings(objs))
		if strings.Contains(warnings, "No connector can satisfy") != (c.unsatisfiable != "") || !strings.Contains(warnings, c.unsatisfiable) {
			t.Errorf("%s: the warnings are %s, want %q", c.spec, warnings, c.unsatisfiable)
		}
	}
}
