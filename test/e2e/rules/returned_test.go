//go:build integration

package rules

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/emersion/go-smtp"

	"github.com/postroad/postroad/test/e2e/harness"
)

// In scannedRelay, devices send to front, the scanner returns their mail to back, and front passes it to the provider.
const scannedRelay = `
{kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test, shared: true}]}}
---
{kind: RoutingGroup, name: paris}
---
{kind: Server, name: front, spec: {routingGroup: paris, fqdn: front.example.test, smtpAddress: "127.0.0.1:2501", gossipAddress: "127.0.0.1:6901", adminAddress: "127.0.0.1:6951"}}
---
{kind: VirtualServer, name: front, spec: {server: front, bindings: ["127.0.0.1:2501"], relay: {networks: [127.0.0.7, 127.0.0.8, 127.0.0.9]}}}
---
{kind: Server, name: back, spec: {routingGroup: paris, fqdn: back.example.test, smtpAddress: "127.0.0.1:2502", gossipAddress: "127.0.0.1:6902", adminAddress: "127.0.0.1:6952"}}
---
{kind: VirtualServer, name: back, spec: {server: back, bindings: ["127.0.0.1:2502"], retry: {first: 1s, second: 1s, third: 1s, subsequent: 1s}}}
---
{kind: SMTPConnector, name: internet, spec: {routingGroup: paris, localBridgeheads: [front], smartHosts: [%q], addressSpaces: ["SMTP:*"]}}
---
{kind: MailRule, name: scan, spec: {match: client = 127.0.0.7 or client = 127.0.0.8 or client = 127.0.0.9, action: redirect, to: %q}}
---
{kind: MailRule, name: printer, spec: {match: client = 127.0.0.7 and connector = internet, action: rewrite, addresses: [{to: devices@example.test}]}}
---
{kind: MailRule, name: shop, spec: {match: client = 127.0.0.8, action: rewrite, addresses: [{to: shop@example.test}], reportsTo: desk@example.test}}
`

// sendAs sends a message from a loopback address, with an ENVID.
func sendAs(t *testing.T, client, server, subject string, to ...string) {
	t.Helper()
	conn, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(client)}}).Dial("tcp", server)
	harness.Must(t, err)
	c := smtp.NewClient(conn)
	defer c.Close()
	harness.Must(t, c.Mail("scan@mfp3.local", &smtp.MailOptions{EnvelopeID: "job-" + subject}))
	for _, address := range to {
		harness.Must(t, c.Rcpt(address, nil))
	}
	data, err := c.Data()
	harness.Must(t, err)
	_, err = fmt.Fprint(data, harness.Letter("scan@mfp3.local", to[0], subject, subject))
	harness.Must(t, errors.Join(err, data.Close()))
}

// Postfix stands for a scanner that queues the mail, splits it by recipient, and returns it to another node.
func TestMailThatReturnsFromAScanner(t *testing.T) {
	returnPort := fmt.Sprint("127.0.0.1:", harness.Ports(t, 1))
	scanner := harness.StartPostfix(t, "scanner.test", map[string]string{"outside.test": returnPort},
		"default_destination_recipient_limit = 1", "queue_run_delay = 1s", "minimal_backoff_time = 1s", "maximal_backoff_time = 1s")
	provider := harness.StartRefusingOutside(t, func(to string) error {
		if to == "gone@outside.test" {
			return &smtp.SMTPError{Code: 550, EnhancedCode: smtp.EnhancedCode{5, 1, 1}, Message: "No such user"}
		}
		return nil
	})
	cluster := harness.Up(t, fmt.Sprintf(scannedRelay, provider.Host, scanner.Address()), "--no-restart")
	listener := func(state string) {
		cluster.Apply(fmt.Sprintf("{kind: VirtualServer, name: scanned, spec: {server: back, state: %s, bindings: [%q], preset: relay, "+
			"relay: {networks: [127.0.0.1], scanner: outbound}}}", state, returnPort)).OK(t)
	}
	listener("stopped")
	harness.Shows(t, within, func() string { return cluster.AtNode("front", "", "virtualserver", "list").Stdout }, "scanned")

	front := cluster.Node("front").SMTP
	sendAs(t, "127.0.0.7", front, "printer", "a@outside.test", "b@outside.test")
	sendAs(t, "127.0.0.8", front, "shop", "gone@outside.test")
	sendAs(t, "127.0.0.9", front, "other", "c@outside.test")
	harness.Shows(t, within, scanner.Log, "to=<a@outside.test>", "to=<b@outside.test>", "to=<c@outside.test>", "to=<gone@outside.test>")
	cluster.Terminate(cluster.Node("front").PID)
	cluster.StartNode("front")
	listener("started")

	for to, want := range map[string]string{"a@outside.test": "devices@example.test", "b@outside.test": "devices@example.test", "c@outside.test": "scan@mfp3.local"} {
		got := provider.Wait(to, "Subject")
		if got.From != want || strings.Count(got.Text, "(Postfix)") != 1 {
			t.Errorf("the mail for %s must pass the scanner once and come from %s, but comes from %s:\n%s", to, want, got.From, got.Text)
		}
	}
	harness.Has(t, provider.Wait("desk@example.test", "gone@outside.test").Text, "Original-Envelope-Id: job-shop")
}

// Postfix without DSN stands for a scanner that drops ENVID. Each warning is shown to be true, and its fix to work.
func TestReviewWarnsOfRulesThatAScannerDefeats(t *testing.T) {
	returnPort := fmt.Sprint("127.0.0.1:", harness.Ports(t, 1))
	scanner := harness.StartPostfix(t, "scanner.test", map[string]string{"outside.test": returnPort}, "smtpd_discard_ehlo_keywords = dsn")
	provider := harness.StartRefusingOutside(t, func(to string) error {
		if strings.HasPrefix(to, "gone") {
			return &smtp.SMTPError{Code: 550, EnhancedCode: smtp.EnhancedCode{5, 1, 1}, Message: "No such user"}
		}
		return nil
	})
	cluster := harness.Up(t, fmt.Sprintf(scannedRelay, provider.Host, scanner.Address()), "--no-restart")
	change := func(r harness.Result, says ...string) {
		t.Helper()
		harness.Has(t, r.OK(t).Stdout+r.Stderr, says...)
	}
	leavesAs := func(to, want string) string {
		t.Helper()
		sendAs(t, "127.0.0.7", cluster.Node("front").SMTP, "scan", to)
		got := provider.Wait(to, "Subject")
		if got.From != want {
			t.Errorf("the mail for %s comes from %s, want %s", to, got.From, want)
		}
		return got.Text
	}
	const quiet = "!sends to a scanner"

	t.Log("the rules lose the client and reportsTo")
	change(cluster.Apply(fmt.Sprintf("{kind: VirtualServer, name: scanned, spec: {server: back, bindings: [%q], preset: relay, "+
		"relay: {networks: [127.0.0.1], scanner: outbound}}}", returnPort)),
		"MailRule/scan", "loses MailRule/printer, the reportsTo of MailRule/shop, unless the scanner offers DSN", "by its sender")
	harness.AwaitPort(t, returnPort)
	leavesAs("a@outside.test", "scan@mfp3.local")
	sendAs(t, "127.0.0.8", cluster.Node("front").SMTP, "shop", "gone1@outside.test")
	provider.Wait("shop@example.test", "gone1@outside.test")

	t.Log("a match by sender saves reportsTo only at departure")
	change(cluster.Change("patch", "MailRule", "shop", "match=sender = scan@mfp3.local"))
	sendAs(t, "127.0.0.8", cluster.Node("front").SMTP, "shop", "gone3@outside.test")
	provider.Wait("shop@example.test", "gone3@outside.test")
	change(cluster.Change("patch", "MailRule", "shop", "stage=departure"), quiet)
	sendAs(t, "127.0.0.8", cluster.Node("front").SMTP, "shop", "gone4@outside.test")
	provider.Wait("desk@example.test", "gone4@outside.test")
	change(cluster.Change("patch", "MailRule", "shop", "stage=arrival", "match=client = 127.0.0.8"), "the reportsTo of MailRule/shop", "`stage: departure`")

	t.Log("a rule by sender survives, and a rule by submitter does not")
	change(cluster.Change("patch", "MailRule", "printer", "match=sender = scan@mfp3.local and connector = internet", "reportsTo=desk@example.test"), quiet)
	change(cluster.Apply("{kind: MailRule, name: tag, spec: {match: submitter = relay and connector = internet, action: rewrite, headers: [{add: X-Tag, value: device}]}}"),
		"loses MailRule/tag, because the scanner takes the place of its client", "!MailRule/shop")
	harness.Has(t, leavesAs("b@outside.test", "devices@example.test"), "(Postfix)", "!X-Tag")
	sendAs(t, "127.0.0.7", cluster.Node("front").SMTP, "scan", "gone2@outside.test")
	provider.Wait("desk@example.test", "gone2@outside.test")

	t.Log("mail that returns as inbound mail loses even the rule by sender")
	inbound := cluster.Change("patch", "VirtualServer", "scanned", "relay.scanner=inbound")
	change(inbound, "MailRule/printer with its reportsTo", "returns as inbound mail")
	leavesAs("c@outside.test", "scan@mfp3.local")
	_, advice, _ := strings.Cut(harness.OneLine(inbound.Stdout+inbound.Stderr), "stop scanning your clients' mail with `postroadctl patch MailRule scan '")
	match, _, found := strings.Cut(advice, "'`")
	if !found {
		t.Fatalf("the warning has no command:\n%s%s", inbound.Stdout, inbound.Stderr)
	}
	change(cluster.Change("patch", "MailRule", "scan", match), quiet)
	harness.Has(t, leavesAs("d@outside.test", "devices@example.test"), "!(Postfix)", "X-Tag")
}
