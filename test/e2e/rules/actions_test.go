//go:build integration

package rules

import (
	"fmt"
	"strings"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

// swaks sends a message to a node, and returns the dialogue.
func (w *world) swaks(t *testing.T, node, from, to, subject string) string {
	t.Helper()
	return harness.Command(t, "", harness.Program(t, "swaks"), "--server", w.Node(node).SMTP, "--helo", "client.test", "--from", from, "--to", to,
		"--header", "Subject: "+subject, "--header", "Message-Id: <"+subject+"@client.test>").Stdout
}

func (w *world) sendmail(t *testing.T, from, to, subject string) {
	t.Helper()
	w.Sendmail("back", from, "Subject: "+subject+"\n\nx\n", to).OK(t)
}

// refusedWith waits until a virtual server has the rule, which may be just after the queues.
func (w *world) refusedWith(t *testing.T, from, to, subject, want string) {
	t.Helper()
	harness.Eventually(t, within, func() error {
		return harness.Contains(w.swaks(t, "front", from, to, subject), want)
	})
}

func (w *world) refuse(t *testing.T) {
	w.rule(t, "deny", `action: refuse, reason: ask the helpdesk, match: 'sender =~ "^scan\d+@" or recipient = bruno@example.test or header.Subject ~ virus*'`)
	const reply = "\n<** 550 5.7.1 Refused by rule deny: ask the helpdesk"
	w.refusedWith(t, "scan7@x.test", "reader@example.test", "at-mail", "FROM:<scan7@x.test>"+reply)
	w.refusedWith(t, stranger, "bruno@example.test,reader@example.test", "at-rcpt", "TO:<bruno@example.test>"+reply)
	w.has(t, 1, "reader", "at-rcpt")
	w.refusedWith(t, stranger, "reader@example.test", "virus-1", " -> ."+reply)
	w.shows(t, "Refused by rule deny", "track", "find", "--refused")

	// What has passed the dialogue is not refused by the next node, nor bounced for a group's member.
	w.swaks(t, "edge", stranger, "team@example.test", "by-group")
	w.has(t, 1, "bruno", "by-group")

	w.sendmail(t, "alice@example.test", "bruno@example.test", "no-dialogue")
	w.has(t, 1, "alice", "no-dialogue", "refused by rule deny")

	w.rule(t, "later", "action: refuse, temporary: true, match: sender = chief@example.test")
	w.refusedWith(t, "chief@example.test", "reader@example.test", "not-now", "<** 451 4.7.1 Refused by rule later")
	w.sendmail(t, "chief@example.test", "reader@example.test", "put-off")
	w.shows(t, "holds 1", "get", "MailRule", "later", "-o", "wide")
	w.apply(t, "{kind: MailRule, name: later, spec: {action: refuse, temporary: true, match: sender = chief@example.test, expires: 2001-01-01T00:00:00Z}}")
	w.has(t, 1, "reader", "put-off")
}

func (w *world) discard(t *testing.T) {
	const match = "match: header.Subject ~ junk* and recipient != alice@example.test"
	w.rule(t, "junk", "action: hold, "+match)
	w.swaks(t, "front", stranger, "bruno@example.test", "junk-held")
	w.shows(t, "holds 1", "get", "MailRule", "junk", "-o", "wide")
	w.apply(t, "{kind: MailRule, name: junk, spec: {action: discard, %s}}", match)
	w.has(t, 0, "bruno", "junk")

	w.swaks(t, "front", stranger, "team@example.test", "junk-new")
	w.has(t, 1, "alice", "junk-new")
	w.has(t, 0, "bruno", "junk")
	w.has(t, 0, "outside", "junk")
	for _, id := range []string{"junk-held", "junk-new"} {
		w.shows(t, "discarded; by rule junk", "track", "follow", "<"+id+"@client.test>")
	}
}

func (w *world) redirect(t *testing.T) {
	// Without the mark that travels, front and back would send the message to and fro.
	w.rule(t, "there", "action: redirect, to: reader@example.test, match: header.Subject ~ round* and recipient = @example.test and recipient != reader@example.test")
	w.rule(t, "back", "action: redirect, to: alice@example.test, match: header.Subject ~ round* and recipient = reader@example.test")
	w.swaks(t, "front", stranger, "team@example.test", "round-new")
	w.has(t, 1, "reader", "round-new")
	w.has(t, 0, "alice", "round-new")
	w.has(t, 0, "bruno", "round-new")
	w.shows(t, "to reader@example.test; by rule there", "track", "follow", "<round-new@client.test>")
	harness.Eventually(t, within, func() error {
		r := w.Ctl("track", "find", "--summary", "--message", "round-new@client.test")
		if line := lineWith(r.Stdout, "<"+stranger+">"); !strings.Contains(line, "reader@example.test  delivered") || strings.Contains(line, "team@") {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})

	w.rule(t, "wait", "action: hold, match: header.Subject = queued")
	w.swaks(t, "front", stranger, "bruno@example.test", "queued")
	w.shows(t, "holds 1", "get", "MailRule", "wait", "-o", "wide")
	w.apply(t, "{kind: MailRule, name: wait, spec: {action: redirect, to: %s, match: header.Subject = queued}}", stranger)
	w.has(t, 1, "outside", "Subject: queued")
	w.has(t, 0, "bruno", "Subject: queued")

	w.rule(t, "typo", "action: redirect, to: raeder@example.test, match: sender = nobody@x.test")
	w.shows(t, "redirects to raeder@example.test bounces", "doctor", "--check", "rule-address")
}

func lineWith(text, part string) string {
	for line := range strings.Lines(text) {
		if strings.Contains(line, part) {
			return line
		}
	}
	return ""
}

// The connector is on another node than the one that takes the mail, and dearer than the usual one.
func (w *world) bySender(t *testing.T) {
	provider := harness.StartOutside(t)
	w.apply(t, `{kind: SMTPConnector, name: own, spec: {routingGroup: paris, localBridgeheads: [front], smartHosts: [%q], addressSpaces: ["*;90"], senders: [alice@example.test]}}`, provider.Host)
	t.Cleanup(func() { w.Change("delete", "SMTPConnector", "own").OK(t) })
	for _, node := range []string{"front", "back"} {
		w.shows(t, "reserved for the sender alice@example.test", "route", "explain", stranger, "--sender", "alice@example.test", "--from", node)
	}
	w.sendmail(t, "alice@example.test", stranger, "own-host")
	w.sendmail(t, "bruno@example.test", stranger, "usual-host")
	provider.Wait(stranger, "own-host")
	w.has(t, 1, "outside", "usual-host")
	w.has(t, 0, "outside", "own-host")

	// A stranger forges the sender, and writes to a mailbox that forwards.
	w.swaks(t, "edge", "alice@example.test", "away@example.test", "forged-sender")
	w.has(t, 1, "outside", "forged-sender")
}
