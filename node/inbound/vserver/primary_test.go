package vserver

import "testing"

func TestUsePrimaryAddress(t *testing.T) {
	const more = `---
{kind: Recipient, name: ada, spec: {addresses: [ada@example.test, al@example.test, "*@example.test"], mailbox: {homeServer: paris-1}}}
---
{kind: Recipient, name: jorg, spec: {addresses: [jörg@example.test, jorg@example.test], mailbox: {homeServer: paris-1}}}
---
{kind: Recipient, name: team, spec: {addresses: [team@example.test, crew@example.test], group: {members: [ada]}}}
`
	const policy, trusted = ", senderPolicy: {usePrimaryAddress: true}", ", relay: {networks: [127.0.0.0/8]}"
	for _, c := range []struct{ settings, from, want string }{
		{policy + trusted, "AL", "ada"},
		{policy + trusted, "al+Shop", "ada+Shop"},
		{policy + trusted, "Ada+shop", "Ada+shop"},
		{policy + trusted, "anybody", "anybody"},
		{policy + trusted, "crew", "crew"},
		{policy + trusted, "jorg", "jorg"}, // without SMTPUTF8
		{", senderPolicy: {usePrimaryAddress: true, refuseOwnDomains: false}", "al", "al"},
		{trusted, "al", "al"},
	} {
		letter := func(from string) string {
			return `From: "A. L." <` + from + "@example.test>\r\nCc: al@example.test\r\n\r\nFrom: al@example.test\r\n"
		}
		s := newSite(t, c.settings, more)
		p := s.connect()
		p.say("EHLO c.example", "250")
		p.say("MAIL FROM:<"+c.from+"@example.test>", "250")
		p.say("RCPT TO:<bob@example.test>", "250")
		p.say("DATA", "354")
		p.say(letter(c.from)+".", "250")
		p.say("QUIT", "221")
		s.tray.mu.Lock()
		e := s.tray.got[0].Envelope
		if e.From.Local != c.want || s.tray.text[0] != letter(c.want) || c.from != c.want && e.SentSize != int64(len(letter(c.from))) {
			t.Errorf("%+v: from %s, %d octets sent, %q", c, e.From, e.SentSize, s.tray.text[0])
		}
		s.tray.mu.Unlock()
	}
}
