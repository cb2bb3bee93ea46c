package directory_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/postroad/postroad/store/directory"
)

func TestRouteRuleThatCancelsARedirect(t *testing.T) {
	const all, nested = "recipient ~ *", "size > 1M and (account = a or account = b)"
	for _, c := range []struct {
		name, route, more, redirect string
		warns                       bool
	}{
		{"bulk", "sender = @news.test", "", all, true},
		{"bulk", "size > 5M", "", "client = 10.30.0.0/24", true},
		{"bulk", "client = 10.0.0.0/8", "", "client = 10.30.0.0/24", true},
		{"bulk", "recipient = @a.test", "", "recipient = Pat@A.test", true},
		{"bulk", "recipient = *.a.test", "", "recipient = @b.a.test", true},
		{"bulk", "recipient = @a.test or size > 1M", "", "recipient = @b.test", true},
		{"bulk", "recipient = @a.test", "", "recipient != pat@a.test", true},
		{"bulk", "addressee = a@a.test", "", "addressee = b@a.test", true},
		{"bulk", all, "expires: '2999-01-01T00:00:00Z'", all, true},
		{"bulk", all, "expires: '2001-01-01T00:00:00Z'", all, false},
		{"transactional", all, "", all, false},
		{"bulk", "recipient = @a.test", "", "recipient = pat@b.test", false},
		{"bulk", "recipient ~ *@a.test", "", "recipient ~ *@b.test", false},
		{"bulk", "recipient = pat@a.test", "", "recipient != @a.test", false},
		{"bulk", "client = 10.20.0.0/24", "", "client = 10.30.0.7", false},
		{"bulk", "account = shop and size > 1M", "", "account = test", false},
		{"bulk", "sender = @a.test and not (" + nested + ")", "", nested, false},
	} {
		objs := decodeAll(t, firstSite+fmt.Sprintf(`{kind: SMTPConnector, name: out, spec: {addressSpaces: ['*']}}
---
{kind: MailRule, name: %s, spec: {match: %q, action: redirect, to: 'connector:out', %s}}
---
{kind: MailRule, name: staging, spec: {match: %q, action: redirect, to: qa@example.com}}`, c.name, c.route, c.more, c.redirect))
		warnings := fmt.Sprint(directory.Warnings(objs))
		if got := strings.Contains(warnings, "MailRule/"+c.name+" sorts before MailRule/staging"); got != c.warns {
			t.Errorf("%+v: the warnings are %s", c, warnings)
		}
	}
}

func TestOnlyARuleForTheScannerMayPrecedeARedirect(t *testing.T) {
	for _, c := range []struct {
		scanner, to string
		warns       bool
	}{
		{"10.0.0.9", "10.0.0.9:10024", false},
		{"10.0.0.9", "scan.example.com:10024", false},
		{"10.0.0.9", "192.0.2.1:25", true},
		{"127.0.0.1", "localhost:10024", false},
		{"127.0.0.1", "unix:/run/scan", false},
		{"127.0.0.1", "smtp.example.net:587", true},
	} {
		warnings := fmt.Sprint(directory.Warnings(decodeAll(t, fmt.Sprintf(`[{kind: Organization, name: example}, {kind: RoutingGroup, name: g},
{kind: Server, name: a, spec: {routingGroup: g, fqdn: a.example.com}},
{kind: VirtualServer, name: scanned, spec: {server: a, preset: relay, relay: {networks: [%s], scanner: inbound}}},
{kind: MailRule, name: first, spec: {match: submitter = relay, action: redirect, to: %q}},
{kind: MailRule, name: staging, spec: {match: size > 1, action: redirect, to: qa@example.com}}]`, c.scanner, c.to))))
		if strings.Contains(warnings, "sorts before") != c.warns {
			t.Errorf("%+v: the warnings are %s", c, warnings)
		}
	}
}
