//go:build integration

// Package resend takes bounces back. Mail enters at one node and fails at another, because Postfix as
// the provider accepts only one sender. The organisation is strict.
//
//	printer ──▶ inner ──▶ edge ──▶ Postfix
package resend

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

const organization = `
{kind: Organization, name: example, spec: {security: strict, failedMail: {keep: true}}}
---
{kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test}]}}
---
{kind: RoutingGroup, name: office}
---
{kind: Server, name: inner, spec: {routingGroup: office, fqdn: inner.example.test, backPressure: {diskSizeMedium: 64MiB, diskSizeHigh: 32MiB}}}
---
{kind: Server, name: edge, spec: {routingGroup: office, fqdn: edge.example.test, backPressure: {diskSizeMedium: 64MiB, diskSizeHigh: 32MiB}}}
---
{kind: VirtualServer, name: inner, spec: {server: inner, relay: {networks: [127.0.0.1/32]}, outbound: {dnsServers: ["%[1]s"]}}}
---
{kind: VirtualServer, name: edge, spec: {server: edge, outbound: {dnsServers: ["%[1]s"]}}}
---
{kind: SMTPConnector, name: provider, spec: {routingGroup: office, localBridgeheads: [edge], addressSpaces: ["SMTP:*"], smartHosts: ["[127.0.0.1]:%[2]d"]}}
---
{kind: Recipient, name: ada, spec: {addresses: [ada@example.test], mailbox: {homeServer: edge}}}
---
{kind: Recipient, name: archive, spec: {addresses: [archive@example.test], mailbox: {homeServer: edge}}}
---
{kind: MailRule, name: journal, spec: {action: journal, to: archive@example.test}}
---
`

const rule = `
kind: MailRule
name: printers
spec:
  match: sender = scan@mfp3.local
  action: rewrite
  addresses: [{to: %s}]
  headers: [{replace: Subject, pattern: "(.*)", value: "[scan] ${1}"}]
`

const dkimpy = `
import dkim, sys
print(dkim.verify(sys.stdin.buffer.read(), dnsfunc=lambda name, timeout=0: sys.argv[1].encode()))
`

const within = time.Minute

func TestBounceIsTakenBack(t *testing.T) {
	dns := harness.StartDNS(t, "")
	postfix := harness.StartPostfix(t, "partner.test", nil, "smtpd_recipient_restrictions = check_sender_access inline:{devices@example.test=OK}, reject")
	c := harness.Up(t, fmt.Sprintf(organization, dns.Address, postfix.Port)+fmt.Sprintf(rule, "divices@other.test"))
	key := regexp.MustCompile(`(?m)\S+\._domainkey\.example\.test\. .*TXT[ (]+"(.*)".*$`).FindStringSubmatch(c.Ctl("dkim", "create", "example.test").OK(t).Stdout)
	dns.Add(key[0] + "\n")
	c.Ctl("dkim", "publish", "example.test").OK(t)

	scan := "From: Scanner <scan@mfp3.local>\r\nSubject: contract\r\nMessage-ID: <scan@id.test>\r\n\r\npages\r\n"
	harness.Must(t, harness.Send(t, c.Node("inner").SMTP, "scan@mfp3.local", scan, "known@partner.test", "ada@example.test"))
	c.WaitMail(within, "edge", "ada@example.test", "pages")
	listed := shows(t, c, "known@partner.test", "queue", "messages", "failed")
	harness.Has(t, listed, "edge", "<divices@other.test>", "5.7.1", "!ada@")
	harness.Has(t, shows(t, c, "WARN  badmail", "doctor", "--check", "mail-failed,badmail"), "1 message has failed",
		"postroadctl message resend --all --node edge")

	c.Kill("edge")
	c.StartNode("edge")
	c.Apply(fmt.Sprintf(rule, "devices@example.test")).OK(t)
	harness.Has(t, shows(t, c, "1 message for 1 recipient", "message", "resend", "--all", "--all-nodes", "--dry-run"), "dry run")
	harness.Has(t, c.Ctl("message", "resend", "--filter", "error ~ *5.7.1*", "--all-nodes", "--yes", "--reason", "typo").OK(t).Stdout, "1 message for 1 recipient")

	arrived := harness.Arrives(t, within, postfix.Known)
	harness.Has(t, arrived, "Return-Path: <devices@example.test>", "<devices@example.test>", "Subject: [scan] contract", "!divices", "d=example.test")
	if said := harness.Command(t, arrived, "/usr/bin/python3", "-c", dkimpy, strings.ReplaceAll(key[1], `" "`, "")).OK(t).Stdout; said != "True\n" {
		t.Errorf("dkimpy says %s\n%s", said, arrived)
	}
	c.WaitMail(within, "edge", "archive@example.test", "<devices@example.test>") // the journal has the new sender too
	if n := len(c.Mailbox("edge", "ada@example.test")); n != 1 {
		t.Errorf("the recipient that had not failed has %d messages", n)
	}
	id := strings.Fields(listed[strings.Index(listed, "\n"):])[0]
	shows(t, c, "failed message "+id+" sent again", "track", "follow", "<scan@id.test>")
	if r := c.Ctl("message", "resend", id, "--all-nodes", "--yes"); r.Code == 0 || !strings.Contains(r.Stderr, "no such failed message") {
		t.Errorf("a second resend: %+v", r)
	}

	c.Ctl("node", "outbound", "disable", "inner", "--reason", "spam", "--yes").OK(t)
	harness.Must(t, harness.Send(t, c.Node("inner").SMTP, "ada@example.test", "Message-ID: <spam@id.test>\r\n\r\nspam\r\n", "known@partner.test"))
	harness.Has(t, c.Ctl("message", "delete", "<spam@id.test>", "--ndr", "--reason", "spam", "--all-nodes", "--yes").OK(t).Stdout, "1 message")
	harness.Has(t, c.Ctl("queue", "messages", "failed").OK(t).Stdout, "!partner.test") // neither the resent nor the deleted message
	c.Ctl("node", "ledger").OK(t)
}

// shows waits until a command prints a text, and returns all that it prints.
func shows(t *testing.T, c *harness.Cluster, text string, args ...string) (out string) {
	t.Helper()
	harness.Eventually(t, within, func() error {
		r := c.Ctl(args...)
		out = r.Stdout
		return errors.Join(r.Err(), harness.Contains(out, text))
	})
	return out
}
