//go:build integration

package rewriting

import (
	"fmt"
	"strings"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

func TestRewriting(t *testing.T) {
	w := start(t)
	t.Run("scan", w.scan)
	t.Run("sendmail", w.sendmail)
	t.Run("departure", w.departure)
	t.Run("bounce-to-reportsTo", w.bounceOfArrival)
	t.Run("bounce-to-new-sender", w.bounceOfDeparture)
	t.Run("bounce-to-person", w.bounceOfPerson)
	t.Run("recipients", w.recipients)
	t.Run("no-open-relay", w.noOpenRelay)
	t.Run("stranger", w.strangerIsNotSigned)
	t.Run("stranger-by-relay", w.strangerBehindRelay)
	t.Run("sendAs", w.sendAs)
	t.Run("srs", w.beforeSRS)
	t.Run("masquerade", w.afterMasquerade)
	t.Run("explain", w.explain)
	t.Run("doctor", w.doctor)
	t.Run("long-table", w.longTable)
}

func (w *world) scan(t *testing.T) {
	w.swaks(t, printer, "scan@mfp3.local", provided, "From: Scanner, Floor 3\n <scan@mfp3.local>\nSubject: =?utf-8?q?B=C3=BCro?=\nX-Originating-IP: 10.20.4.11\n").OK(t)
	w.verify(t, w.arrived(t, "Return-Path: <devices@example.test>", `From: "Scanner, Floor 3" <devices@example.test>`,
		`Reply-To: "Scanner, Floor 3" <scan@mfp3.local>`, "Subject: [scan] =?utf-8?q?B=C3=BCro?=\n", "!X-Originating-IP"))
	harness.Has(t, w.shows(t, "partner", "track", "follow", "<"+id(t)+">"), "rule 10-printers rewrites sender scan@mfp3.local to devices@example.test")
	for _, sender := range []string{"scan@mfp3.local", "devices@example.test"} {
		w.shows(t, id(t), "track", "find", "--summary", "--sender", sender)
	}
}

func (w *world) sendmail(t *testing.T) {
	w.Sendmail("inner", "root@db1.apps.local", "From: Cron <root@db1.apps.local>\nMessage-ID: <"+id(t)+">\n\ntext\n", open).OK(t)
	w.verify(t, w.arrived(t, "Return-Path: <root@example.test>", "From: Cron <root@example.test>"))
}

// Only the copy that leaves is changed. The message has no From, as that of some devices.
func (w *world) departure(t *testing.T) {
	w.swaks(t, application, "ups@ups1.local", provided+",ada@example.test", "").OK(t)
	w.verify(t, w.arrived(t, "Return-Path: <devices@example.test>", "From: <devices@example.test>"))
	harness.Has(t, w.WaitMail(within, "edge", "ada@example.test", id(t)), "Return-Path: <ups@ups1.local>", "!devices@")
	for _, sender := range []string{"ups@ups1.local", "devices@example.test"} {
		w.shows(t, id(t), "track", "find", "--sender", sender)
	}
}

// The second node writes the bounce, and the provider takes it from no other sender either.
func (w *world) bounceOfArrival(t *testing.T) {
	w.swaks(t, printer, "scan@mfp3.local", "nobody@partner.test", "From: scan@mfp3.local\n").OK(t)
	w.verify(t, w.arrived(t, "Return-Path: <devices@example.test>", "From: Mail Delivery System <devices@example.test>", "To: "+provided, "X-Report: yes",
		"Status: 5.1.1"))
}

func (w *world) bounceOfDeparture(t *testing.T) {
	w.swaks(t, application, "ups@ups1.local", "nobody@partner.test", "From: ups@ups1.local\n").OK(t)
	harness.Has(t, w.WaitMail(within, "edge", "devices@example.test", id(t)), "Status: 5.1.1")
}

func (w *world) bounceOfPerson(t *testing.T) {
	w.swaks(t, application, "ada@example.test", "nobody@partner.test", "From: ada@example.test\n").OK(t)
	harness.Has(t, w.WaitMail(within, "edge", "ada@example.test", id(t)), "Status: 5.1.1")
}

func (w *world) recipients(t *testing.T) {
	w.swaks(t, application, "ada@example.test", "old@example.test,renamed@clear.partner.test",
		"From: ada@example.test\nTo: Old <old@example.test>,\n renamed@clear.partner.test\n").OK(t)
	harness.Has(t, w.WaitMail(within, "edge", "ada@example.test", id(t)), "To: Old <ada@example.test>,", " renamed@")
	w.verify(t, w.arrived(t, "To: Old <ada@example.test>,\n "+open))
	for _, to := range []string{"old@example.test", "ada@example.test", "renamed@clear.partner.test", open} {
		w.shows(t, id(t), "track", "find", "--recipient", to)
	}
	harness.Has(t, w.swaks(t, application, "ada@example.test", "gone@example.test", "").Stdout, "550 5.1.1")
}

func (w *world) noOpenRelay(t *testing.T) {
	const routed = "known=clear.partner.test@example.test"
	harness.Has(t, w.swaks(t, stranger, "joe@far.test", routed, "").Stdout, "550 5.1.1")
	w.swaks(t, application, "ada@example.test", routed, "From: ada@example.test\n").OK(t)
	w.arrived(t)
}

// The rule for printers names the stranger's address, and a spelled-out address forwards his mail.
func (w *world) strangerIsNotSigned(t *testing.T) {
	w.swaks(t, stranger, "joe@far.test", "alias@example.test", "From: Joe <joe@far.test>\nSubject: pay\n").OK(t)
	w.arrived(t, "From: Joe <joe@far.test>", "Subject: [scan] pay", "Return-Path: <SRS0=", "!DKIM-Signature", "!devices@")
	w.shows(t, "leaves From joe@far.test as it is, because the message comes from an untrusted client", "track", "follow", "<"+id(t)+">")
}

// A system that may relay passes on mail that our border has checked. It has passed DMARC, but for another domain.
func (w *world) strangerBehindRelay(t *testing.T) {
	w.swaks(t, stranger, "joe@far.test", "ada@example.test", "From: Joe <joe@far.test>\n").OK(t)
	checked := w.WaitMail(within, "edge", "ada@example.test", id(t))
	harness.Has(t, checked, "dmarc=pass")
	w.swaks(t, printer, "joe@far.test", open, strings.ReplaceAll(checked, "\r", "")).OK(t)
	w.arrived(t, "From: Joe <joe@far.test>", "!DKIM-Signature", "!devices@")
}

func (w *world) sendAs(t *testing.T) {
	login := []string{"--auth", "PLAIN", "--auth-user", "shop", "--auth-password", password}
	harness.Has(t, w.swaks(t, "127.0.0.10", "ada@apps.local", open, "", login...).Stdout, "550 5.7.1", "to which rule 20-apps rewrites ada@apps.local")
	w.swaks(t, "127.0.0.10", "orders@apps.local", open, "From: orders@apps.local\n", login...).OK(t)
	w.verify(t, w.arrived(t, "From: orders@example.test"))
}

// SRS would give the forwarded mail a sender that the provider refuses.
func (w *world) beforeSRS(t *testing.T) {
	w.swaks(t, application, "ups@ups1.local", "provided@example.test", "From: ups@ups1.local\n").OK(t)
	w.verify(t, w.arrived(t, "Return-Path: <devices@example.test>"))
}

func (w *world) afterMasquerade(t *testing.T) {
	w.swaks(t, application, "bo@hidden.test", "renamed@clear.partner.test", "From: Bo <bo@hidden.test>\n").OK(t)
	w.verify(t, w.arrived(t, "Return-Path: <bo@example.test>", "From: Bo <bo@example.test>"))
}

func (w *world) explain(t *testing.T) {
	for question, want := range map[string][]string{
		provided + " --from inner --sender scan@mfp3.local --client " + printer: {
			"at arrival, rule 10-printers rewrites sender scan@mfp3.local to devices@example.test", "keeps scan@mfp3.local in Reply-To",
			"removes the header field X-Originating-IP", "bounces and delay notices go to " + provided},
		provided + " --from inner --sender scan@mfp3.local --client " + stranger:           {"may not relay", "!rewrites"},
		"provided@example.test --from inner --sender scan@mfp3.local --client " + stranger: {"leaves sender scan@mfp3.local as it is"},
		provided + " --from inner --sender ups@ups1.local": {"not given: client", "!45-reports",
			"at departure from a later server, rule 40-provider rewrites sender ups@ups1.local to devices@example.test"},
		provided + " --from edge --system": {"at departure, rule 40-provider rewrites sender <> to devices@example.test", "!arrival"},
		provided + " --from edge --sender bo@hidden.test": {"masqueradeDomain changes bo@hidden.test to bo@example.test",
			"rewrites sender bo@example.test to devices@"},
		"old@example.test --account shop --virtual-server inner":   {"rewrites recipient old@example.test to ada@example.test", "is mailbox ada", "!departure"},
		"old@example.test --sender a@apps.local -o json --size 1K": {`"rewritings"`, `"a@example.test"`},
	} {
		harness.Has(t, w.Ctl(append([]string{"route", "explain"}, strings.Fields(question)...)...).OK(t).Stdout, want...)
	}
	harness.Has(t, w.Ctl("route", "explain", provided, "--client", "10.0.0.0/8").Stderr, "must be one IP address")
}

func (w *world) doctor(t *testing.T) {
	const faulty = `
{kind: MailRule, name: 60-lost, spec: {match: sender = x@x.test, action: rewrite, addresses: [{to: lost@example.test}]}}
---
{kind: SMTPConnector, name: mailbox, spec: {routingGroup: office, addressSpaces: ["SMTP:x.test"], smartHosts: [%q], tls: required,
  credentials: {user: lost@example.test, passwordFile: %q}}}`
	doctor := []string{"doctor", "--check", "rewriting"}
	harness.Has(t, w.Ctl(doctor...).OK(t).Stdout, "!MailRule/")
	w.Apply(fmt.Sprintf(faulty, w.postfix.Host(), harness.TempFile(t, password))).OK(t)
	harness.Shows(t, within, w.Prints(doctor...), "lost@example.test, but no recipient", "connector = mailbox and submitter = system")
}

func (w *world) longTable(t *testing.T) {
	var rule strings.Builder
	rule.WriteString("kind: MailRule\nname: 70-table\nspec:\n  action: rewrite\n  addresses:\n")
	for i := range 10_000 {
		fmt.Fprintf(&rule, "    - {address: user%d@host.corp.example, to: first.last%d@example.test}\n", i, i)
	}
	w.Apply(rule.String()).OK(t)
	w.shows(t, "first.last9999@", "route", "explain", open, "--from", "inner", "--sender", "user9999@host.corp.example")
	w.swaks(t, application, "user9999@host.corp.example", open, "From: user9999@host.corp.example\n").OK(t)
	w.arrived(t, "From: first.last9999@example.test")
}
