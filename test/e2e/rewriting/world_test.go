//go:build integration

// Package rewriting proves rewrite rules with swaks as the device, Postfix as a provider that accepts
// only one sender, and dkimpy as the verifier of signatures. Mail enters at one node and leaves at another.
//
//	swaks ──▶ inner ──▶ edge ──▶ Postfix: partner.test for one sender, clear.partner.test for all
package rewriting

import (
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// The clients, by their addresses.
const (
	printer     = "127.0.0.2"
	application = "127.0.0.3"
	stranger    = "127.0.0.9"
)

const (
	provided = "known@partner.test"
	open     = "known@clear.partner.test"
	password = "8Zr0qLw3vT5mYb2n"
	within   = time.Minute
)

const organization = `
{kind: Organization, name: example}
---
{kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test}, {domain: hidden.test}]}}
---
{kind: RoutingGroup, name: office}
---
{kind: Server, name: inner, spec: {routingGroup: office, fqdn: inner.example.test}}
---
{kind: Server, name: edge, spec: {routingGroup: office, fqdn: edge.example.test}}
---
kind: VirtualServer
name: inner
spec:
  server: inner
  relay: {networks: [127.0.0.0/29]}
  authentication: {basicInClear: true}
  senderAuthentication: {}
  outbound: {dnsServers: ["%[1]s"]}
---
{kind: VirtualServer, name: edge, spec: {server: edge, outbound: {dnsServers: ["%[1]s"], masqueradeDomain: example.test}}}
---
{kind: SMTPConnector, name: provider, spec: {routingGroup: office, localBridgeheads: [edge], addressSpaces: ["SMTP:partner.test"], smartHosts: ["%[2]s"]}}
---
{kind: SMTPConnector, name: open, spec: {routingGroup: office, localBridgeheads: [edge], addressSpaces: ["SMTP:clear.partner.test"], smartHosts: ["%[2]s"]}}
---
{kind: SRS, name: srs, spec: {domain: example.test}}
---
{kind: Recipient, name: ada, spec: {addresses: [ada@example.test], mailbox: {homeServer: edge}}}
---
{kind: Recipient, name: devices, spec: {addresses: [devices@example.test], mailbox: {homeServer: edge}}}
---
{kind: Recipient, name: away, spec: {addresses: [away@example.test], mailbox: {homeServer: inner, forwardTo: known@clear.partner.test}}}
---
{kind: Recipient, name: provided, spec: {addresses: [provided@example.test], mailbox: {homeServer: inner, forwardTo: known@partner.test}}}
---
{kind: Account, name: shop, spec: {password: %[3]s, sendAs: ["@apps.local"]}}
---
kind: MailRule
name: 10-printers
spec:
  match: client = 127.0.0.2 or client = 127.0.0.9
  action: rewrite
  addresses: [{to: devices@example.test}]
  keepInReplyTo: true
  reportsTo: known@partner.test
  headers: [{replace: Subject, pattern: "(.*)", value: "[scan] ${1}"}, {remove: X-Originating-IP}]
---
{kind: MailRule, name: 20-apps, spec: {action: rewrite, addresses: [{domain: apps.local, to: "@example.test"}]}}
---
kind: MailRule
name: 30-recipients
spec:
  action: rewrite
  fields: [recipient, To]
  addresses:
    - {address: old@example.test, to: ada@example.test}
    - {address: gone@example.test, to: nobody@example.test}
    - {address: alias@example.test, to: known@clear.partner.test}
    - {pattern: '^(.+)=(.+)@example\.test$', to: "${1}@${2}"}
---
{kind: MailRule, name: 40-provider, spec: {match: connector = provider, action: rewrite, addresses: [{to: devices@example.test}]}}
---
{kind: MailRule, name: 45-reports, spec: {match: connector = provider and submitter = system, action: rewrite, headers: [{add: X-Report, value: "yes"}]}}
---
kind: MailRule
name: 50-generic
spec:
  match: connector = open
  action: rewrite
  fields: [recipient, To]
  addresses: [{address: renamed@clear.partner.test, to: known@clear.partner.test}]
`

const zone = `
far.test.        TXT "v=spf1 ip4:127.0.0.9 -all"
_dmarc.far.test. TXT "v=DMARC1; p=reject"
`

const dkimpy = `
import dkim, sys
print(dkim.verify(sys.stdin.buffer.read(), dnsfunc=lambda name, timeout=0: sys.argv[1].encode()))
`

type world struct {
	*harness.Cluster
	postfix *harness.Postfix
	record  string // of the DKIM key
}

func start(t *testing.T) *world {
	dns := harness.StartDNS(t, zone)
	w := &world{postfix: harness.StartPostfix(t, "partner.test", nil, "smtpd_recipient_restrictions = "+
		"check_recipient_access inline:{clear.partner.test=OK}, check_sender_access inline:{devices@example.test=OK}, reject")}
	w.Cluster = harness.Up(t, fmt.Sprintf(organization, dns.Address, w.postfix.Host(), password))
	printed := w.Ctl("dkim", "create", "example.test").OK(t).Stdout
	m := regexp.MustCompile(`(?m)\S+\._domainkey\.example\.test\. .*TXT[ (]+"(.*)".*$`).FindStringSubmatch(printed)
	if m == nil {
		t.Fatalf("no record in %s", printed)
	}
	dns.Add(m[0] + "\n")
	w.record = strings.ReplaceAll(m[1], `" "`, "")
	w.Change("dkim", "publish", "example.test").OK(t)
	return w
}

// swaks sends a message whose Message-ID is the name of the test, and returns the dialogue. fields
// has LF for line ends.
func (w *world) swaks(t *testing.T, client, from, to, fields string, more ...string) harness.Result {
	t.Helper()
	data := fields + "Message-ID: <" + id(t) + ">\nDate: " + time.Now().Format(time.RFC1123Z) + "\n\ntext\n"
	args := []string{"--server", w.Node("inner").SMTP, "--local-interface", client, "--ehlo", "client.test", "--from", from, "--to", to, "--data", "-"}
	return harness.Command(t, data, harness.Program(t, "swaks"), append(args, more...)...)
}

func id(t *testing.T) string { return filepath.Base(t.Name()) + "@id.test" }

// arrived waits until Postfix has the message of the test, or a report about it, and checks its parts.
func (w *world) arrived(t *testing.T, parts ...string) (message string) {
	t.Helper()
	message = harness.Arrives(t, within, w.postfix.Known, "<"+id(t)+">")
	harness.Has(t, message, parts...)
	return message
}

func (w *world) verify(t *testing.T, message string) {
	t.Helper()
	said := harness.Command(t, message, "/usr/bin/python3", "-c", dkimpy, w.record).OK(t).Stdout
	if said != "True\n" || !strings.Contains(message, "d=example.test") {
		t.Errorf("dkimpy says %s\n%s", said, message)
	}
}

// shows waits until a command succeeds and prints a text, and returns all that it prints.
func (w *world) shows(t *testing.T, text string, args ...string) (out string) {
	t.Helper()
	harness.Eventually(t, within, func() error {
		r := w.Ctl(args...)
		out = r.Stdout
		return errors.Join(r.Err(), harness.Contains(out, text))
	})
	return out
}
