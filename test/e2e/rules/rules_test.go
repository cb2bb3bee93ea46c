//go:build integration

// Package rules proves mail rules that look at the header and the source of mail, and journals,
// where mail passes several nodes. The scanner and the host outside are Postfix.
//
//	edge ──▶ front ──▶ back ──▶ outside
//	           ▲─ scanner ◀┘
package rules

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

func TestRules(t *testing.T) {
	w := start(t)
	t.Run("warnings", w.warnings)
	t.Run("scanner", w.scannedOnce)
	t.Run("source", w.source)
	t.Run("journal", w.journal)
	t.Run("failure", w.failure)
	t.Run("loop", w.loop)
	t.Run("explain", w.explained)
	t.Run("masquerade", w.masquerade)
	t.Run("refuse", w.refuse)
	t.Run("discard", w.discard)
	t.Run("redirect", w.redirect)
	t.Run("senders", w.bySender)
	t.Run("crash", w.crash)
}

func (w *world) warnings(t *testing.T) {
	r := w.apply(t, "{kind: MailRule, name: typo, spec: {match: virtualserver != scaned, action: redirect, to: %q}}", w.scanner.Address())
	w.Change("delete", "MailRule", "typo").OK(t)
	harness.Has(t, r.Stdout+r.Stderr, "no virtual server is called", "destination != inside")

	r = w.apply(t, "{kind: MailRule, name: idle, spec: {match: size > 0, action: redirect, to: internet}}")
	t.Cleanup(func() { w.Change("delete", "MailRule", "idle").OK(t) })
	harness.Has(t, r.Stderr, "no effect")
	harness.Shows(t, within, w.Prints("doctor", "--check", "rule-address"), "MailRule/idle", "no effect", "connector:internet")
}

func (w *world) scannedOnce(t *testing.T) {
	for name, match := range map[string]string{"by-server": "virtualserver != scanned", "by-submitter": "submitter != scanner",
		"by-header": "header != X-Scanned"} {
		t.Run(name, func(t *testing.T) {
			w.rule(t, name, fmt.Sprintf("match: %s and destination != inside, action: redirect, to: %q", match, w.scanner.Address()))
			w.send(t, "edge", name, "team", "news", "away")
			w.Sendmail("back", "alice@example.test", "Subject: cron-"+name[3:]+"\n\nx\n", "shy@example.test").OK(t)
			w.has(t, 1, "shy", "cron-"+name[3:], "X-Scanned")
			for _, who := range []string{"alice", "bruno", "reader", "away", "outside"} {
				w.has(t, 1, who, name)
				if m := w.mail(who, name)[0]; strings.Count(m, "X-Scanned") != 1 {
					t.Errorf("%s has:\n%s", who, m)
				}
			}
			w.has(t, 1, "archive", name)
		})
	}
}

// The last node knows where the copy for a list came from, and so do commands.
func (w *world) source(t *testing.T) {
	const from = "virtualserver = edge and client = 127.0.0.0/8 and submitter = stranger"
	w.rule(t, "wait", "action: hold, match: destination = local and "+from)
	w.send(t, "edge", "is-held", "news")
	w.shows(t, "reader@", "queue", "messages", "-o", "json", "--filter", "hold = rule and header.Subject = is-held and "+from)
	w.Ctl("message", "thaw", "--all-nodes", "--yes", "--filter", "header.Subject ~ *-held").OK(t)
	w.has(t, 1, "reader", "is-held")
}

func (w *world) journal(t *testing.T) {
	w.rule(t, "case", "action: journal, to: known@outside.test, match: recipient = reader@example.test")
	w.send(t, "front", "not-meant", "team")
	for _, node := range []string{"edge", "front", "back"} {
		subject := "in-at-" + node
		w.send(t, node, subject, "team", "news")
		for _, who := range []string{"archive", "outside"} {
			w.has(t, 1, who, subject, "Return-Path: <>", "From: Mail Journal <chief@", "Sender: "+stranger, "From: <boss@",
				"Recipient: bruno@example.test, Expanded: team@", "Recipient: news@", "Recipient: reader@")
			w.has(t, 1, who, subject)
		}
		w.shows(t, "journal report by rule case", "track", "follow", "<"+subject+">")
	}
	w.has(t, 0, "outside", "not-meant")
}

func (w *world) failure(t *testing.T) {
	w.rule(t, "broken", "action: journal, to: gone@outside.test")
	w.send(t, "front", "is-refused", "alice")
	w.has(t, 1, "chief", "is-refused", "gone@outside.test")
	w.has(t, 1, "alice", "is-refused")
	w.has(t, 0, "outside", "is-refused")
	if kept, _ := filepath.Glob(filepath.Join(w.Node("back").Maildir, "..", "badmail", "*.eml")); len(kept) != 1 {
		t.Errorf("badmail: %q", kept)
	}
}

// The archive outside forwards each report to somebody inside.
func (w *world) loop(t *testing.T) {
	w.rule(t, "echo", "action: journal, to: echo@outside.test")
	w.send(t, "front", "goes-round", "bruno")
	harness.Shows(t, within, w.outside.Log, "dsn=5.4.6")
	w.has(t, 1, "bruno", "goes-round")
}

func (w *world) crash(t *testing.T) {
	w.rule(t, "twice", "action: journal, to: archive@example.test")
	w.Kill("back")
	const letters = 20
	for i := range letters {
		w.send(t, "front", fmt.Sprint("number-", i), "bruno")
	}
	w.Kill("front")
	w.WithoutSettling("both nodes start together").StartNode("back")
	w.StartNode("front")
	w.has(t, letters, "bruno", "number-")
	w.has(t, letters, "archive", "number-")
}
