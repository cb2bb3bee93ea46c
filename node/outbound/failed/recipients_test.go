package failed

import (
	"testing"

	"github.com/postroad/postroad/node/mail"
)

func TestOnlyTheRecipientsFaultIsExcused(t *testing.T) {
	for _, c := range []struct {
		status, text string
		command      mail.Command
		excused      bool
	}{
		{"5.1.1", "550 5.1.1 User unknown", mail.CommandRcpt, true},
		{"5.0.0", "550 no such user", mail.CommandRcpt, true},
		{"5.4.1", "550 5.4.1 Recipient address rejected: Access denied", mail.CommandRcpt, true},
		{"5.2.2", "552 5.2.2 over quota", mail.CommandRcpt, true},
		{"5.1.1", "550 5.1.1 User unknown", mail.CommandMail, false},
		{"5.1.1", "550 5.1.1 Sender address rejected: User unknown", mail.CommandRcpt, false},
		{"5.7.1", "554 5.7.1 Relay access denied", mail.CommandRcpt, false},
		{"5.4.7", "expired: 450 user unknown", mail.CommandRcpt, false},
		{"5.0.0", "550 no", mail.CommandRcpt, false},
	} {
		r := newRig(t)
		r.keep(1, "scan", "mistyped")
		status, _ := mail.ParseStatus(c.status)
		o := mail.Fail(status, c.text)
		o.Command = c.command
		a := mail.Address{Local: "ada", Domain: "far.test"}
		env := &mail.Envelope{ID: mail.ID{2}, Size: 4, Recipients: []mail.Recipient{{Address: a}}}
		if _, err := r.Keep(&Message{Envelope: env, Targets: []mail.Target{{Address: a}}, Outcomes: []mail.Outcome{o}}, text("scan")); err != nil {
			t.Fatal(err)
		}
		if got := r.OnlyBadRecipients(); got != c.excused {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestManyUnknownRecipientsHideNoOlderFault(t *testing.T) {
	r := newRig(t)
	for n := byte(2); n <= 3*newestRead; n++ {
		r.keep(n, "scan", "mistyped")
	}
	if !r.OnlyBadRecipients() {
		t.Error("unknown recipients are not excused")
	}
	a := mail.Address{Local: "ada", Domain: "far.test"}
	env := &mail.Envelope{ID: mail.ID{1}, Size: 4, Recipients: []mail.Recipient{{Address: a}}}
	refused := mail.Fail(mail.Status{Class: 5, Subject: 7, Detail: 1}, "554 5.7.1 Relay access denied")
	if _, err := r.Keep(&Message{Envelope: env, Targets: []mail.Target{{Address: a}}, Outcomes: []mail.Outcome{refused}}, text("scan")); err != nil {
		t.Fatal(err)
	}
	if r.OnlyBadRecipients() || New(r.folder, r.Store.limits, r.log).OnlyBadRecipients() {
		t.Error("the oldest message is overlooked")
	}
}

func TestSuppressedBounceIsRemembered(t *testing.T) {
	r := newRig(t)
	r.keep(1, "scan", "a")
	if r.HasSuppressedBounce() {
		t.Error("a bounce that was sent counts as suppressed")
	}
	r.keep(1, "scan", "suppressed")
	r.keep(1, "scan", "b")
	r.open(r.folder)
	if !r.HasSuppressedBounce() {
		t.Error("it is forgotten after another recipient and a restart")
	}
	r.keep(2, "scan", "suppressed")
	for n := range byte(newestRead) {
		r.keep(3+n, "scan", "a")
	}
	if !r.HasSuppressedBounce() {
		t.Error("later failures hide it")
	}
}
