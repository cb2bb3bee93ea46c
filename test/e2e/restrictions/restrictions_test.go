//go:build integration

// Package restrictions proves who may send to whom, and how much, where mail enters at one node
// and ends at another:
//
//	client ──▶ front ──▶ back ──▶ a host outside
package restrictions

import (
	"fmt"
	"strings"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

const stranger = "joe@outside.test"

func TestRestrictions(t *testing.T) {
	w := start(t)
	t.Run("closed", w.closed)
	t.Run("forged", w.forged)
	t.Run("sizes", w.sizes)
	t.Run("recipients", w.recipients)
	t.Run("programs", w.programs)
	t.Run("contacts", w.contacts)
	t.Run("list", w.list)
	t.Run("query", w.query)
	t.Run("explain", w.explain)
}

func (w *world) closed(t *testing.T) {
	w.send(t, letter{}, "closed 550 5.7.1")
	w.send(t, letter{from: stranger, subject: "from-afar"}, "closed+x 550 5.7.1", "shy 550 5.7.1", "picky 550 5.7.1", "open")
	w.gets(t, "alice", "from-afar")
	w.gets(t, stranger, "from-afar", "Status: 5.7.1")
	w.send(t, letter{account: "alice", from: "alice", subject: "signed-in"}, "closed")
	w.gets(t, "shy", "signed-in")
	w.has(t, 0, "bruno", "from-afar")
}

func (w *world) forged(t *testing.T) {
	for subject, account := range map[string]string{"forged-outside": "", "forged-inside": "alice"} {
		w.send(t, letter{account: account, from: "closed", subject: subject, size: 1001}, "small")
		w.gets(t, "chief", subject, "Status: 5.7.1")
		w.has(t, 0, "bruno", subject)
	}
}

func (w *world) sizes(t *testing.T) {
	w.send(t, letter{from: stranger, mail: "SIZE=1001"}, "small 552 5.2.3", "bruno")
	w.send(t, letter{account: "trainee", from: "trainee", mail: "SIZE=1001"}, "bruno 552 5.2.3")
	w.send(t, letter{account: "trainee", from: "trainee", subject: "just-fits", size: 1000}, "small")
	w.gets(t, "small", "just-fits")
	w.send(t, letter{from: stranger, subject: "fits-too", size: 1000}, "small")
	w.gets(t, "small", "fits-too")
	w.send(t, letter{from: stranger, mail: "SIZE=10", subject: "false-size", size: 1001}, "small", "bruno")
	w.gets(t, stranger, "false-size", "Status: 5.2.3")
	w.gets(t, "bruno", "false-size")
	w.send(t, letter{account: "trainee", from: "trainee", subject: "no-size", size: 1001}, "bruno")
	w.gets(t, "trainee", "no-size", "Status: 5.2.3")
}

func (w *world) recipients(t *testing.T) {
	w.send(t, letter{account: "trainee", from: "trainee"}, "open 550 5.5.3", "closed", "bruno", "alice 550 5.5.3")
	six := strings.Fields("a@shared.test b@shared.test c@shared.test d@shared.test e@shared.test f@shared.test")
	w.send(t, letter{from: "herald"}, append(six, "bruno 452 4.5.3")...)
	w.send(t, letter{account: "alice", from: "herald"}, append(six, "bruno 452 4.5.3")...)
	w.send(t, letter{account: "herald", from: "herald", subject: "to-seven"}, append(six, "bruno")...)
	w.gets(t, "bruno", "to-seven")
}

func (w *world) programs(t *testing.T) {
	w.Sendmail("front", address("herald"), "Subject: by-cron\n\nx\n", address("closed"), address("picky")).OK(t)
	w.gets(t, "shy", "by-cron")
	w.gets(t, "herald", "by-cron", "Status: 5.7.1")
}

func (w *world) contacts(t *testing.T) {
	w.send(t, letter{from: stranger, subject: "inward"}, "tb@contoso.test 550 5.7.1", "unix@shared.test", "away")
	w.gets(t, "unix@shared.test", "inward")
	w.gets(t, "home@outside.test", "inward")
	w.has(t, 1, "home@outside.test", "inward")
	w.send(t, letter{account: "alice", from: "al", subject: "outward"}, "tb@contoso.test")
	w.gets(t, "tb@contoso.test", "outward", "Return-Path: <alice@", "From: <alice@")
}

func (w *world) list(t *testing.T) {
	w.send(t, letter{from: "alice", mail: "ENVID=mine", rcpt: "NOTIFY=SUCCESS,FAILURE", subject: "the-news"}, "news", "bruno")
	w.gets(t, "bruno", "the-news", "Return-Path: <alice@")
	w.gets(t, "picky", "the-news", "Return-Path: <chief@")
	w.gets(t, "tb@contoso.test", "the-news", "Return-Path: <chief@", "From: <alice@")
	w.gets(t, "chief", "the-news", "gone@contoso.test", "Status: 5.1.1")
	w.gets(t, "alice", "the-news", "news@example.test", "Action: delivered", ": mine")
	w.has(t, 0, "alice", "the-news", "contoso.test")
	w.has(t, 0, "chief", "the-news", ": mine")

	w.send(t, letter{from: stranger, subject: "a-rumour"}, "news")
	w.gets(t, "chief", "a-rumour", "picky@example.test", "Status: 5.7.1")
	w.has(t, 0, stranger, "a-rumour")
}

func (w *world) query(t *testing.T) {
	w.send(t, letter{from: "nina", subject: "sales-one"}, "sales", "picky 550 5.7.1")
	w.gets(t, "alice", "sales-one")
	const nina = "{kind: Recipient, name: nina, spec: {addresses: [nina@example.test], mailbox: {homeServer: back}, person: {department: Sales}}}"
	w.Apply(nina).OK(t)
	harness.Shows(t, within, w.Prints("route", "explain", address("picky"), "--from", "front", "--sender", address("nina")), "the entry sales names")
	w.send(t, letter{from: "nina", subject: "sales-two"}, "sales", "picky")
	w.gets(t, "nina", "sales-two")
}

func (w *world) explain(t *testing.T) {
	for flag, want := range map[string]string{"--authenticated=false": "5.7.1", "--authenticated": "is mailbox bruno"} {
		if out := w.Ctl("route", "explain", address("closed"), "--sender", stranger, flag).OK(t).Stdout; !strings.Contains(out, want) {
			t.Errorf("%s: %s", flag, out)
		}
	}
}

// A node is killed while it makes and holds copies for a list.
func TestListOutlivesACrash(t *testing.T) {
	w := start(t, "--no-restart")
	w.Kill("back")
	const letters = 20
	for i := range letters {
		w.send(t, letter{from: "alice", subject: fmt.Sprint("number-", i)}, "news", "small")
	}
	w.Kill("front")
	w.WithoutSettling("both nodes start together").StartNode("back")
	w.StartNode("front")
	for i := range letters {
		subject := fmt.Sprint("number-", i, "\n")
		w.gets(t, "picky", subject, "Return-Path: <chief@")
		w.gets(t, "small", subject, "Return-Path: <alice@")
	}
	w.has(t, letters, "tb@contoso.test", "Return-Path: <chief@")
	w.Ctl("node", "ledger").OK(t)
}
