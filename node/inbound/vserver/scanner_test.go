package vserver

import (
	"testing"

	"github.com/postroad/postroad/node/border/scanticket"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/rewrite"
)

func TestMailFromAScanner(t *testing.T) {
	for relay, want := range map[string]struct{ ours, scanned bool }{
		"networks: [127.0.0.1]":                    {true, false},
		"networks: [127.0.0.1], scanner: inbound":  {false, true},
		"networks: [127.0.0.1], scanner: outbound": {true, true},
		"networks: [192.0.2.1], scanner: outbound": {false, false},
	} {
		s := newSite(t, ", relay: {"+relay+"}", "")
		p := s.connect()
		p.begin()
		p.say("MAIL FROM:<a@outside.test>", "250")
		p.say("RCPT TO:<bob@example.test>", "250")
		p.say("DATA", "354")
		p.say("\r\n.", "250")
		if e := s.tray.got[0].Envelope; e.Ours() != want.ours || e.Scanned != want.scanned || e.Resolved != want.scanned {
			t.Errorf("%s: %+v", relay, e)
		}
	}
}

// A departure rule sees the first client only behind a scanner, and changes the sender only of mail that is ours there.
func TestATicketGivesNoRight(t *testing.T) {
	const printer, devices = "scan@mfp3.local", "devices@example.test"
	for _, c := range []struct{ scanner, match, want string }{
		{", scanner: outbound", "client = 10.20.4.0/24", devices},
		{", scanner: outbound", "client = 127.0.0.1", devices},
		{", scanner: outbound", "client != 10.20.4.0/24", printer},
		{", scanner: outbound", "account = shop", printer},
		{", scanner: inbound", "client = 10.20.4.0/24", printer},
		{"", "client = 10.20.4.0/24", printer},
	} {
		s := newSite(t, ", relay: {networks: [127.0.0.1]"+c.scanner+"}", rewriteRule("stage: departure, match: "+c.match+", addresses: [{to: "+devices+"}]"))
		conf := s.book.Config()
		from, _ := mail.ParseAddress(printer)
		envelopeID, _ := scanticket.Attach(conf, &mail.Envelope{From: from, ClientHost: "10.20.4.7", Account: "shop"})
		p := s.connect()
		p.begin()
		p.say("MAIL FROM:<"+printer+"> ENVID="+envelopeID, "250")
		p.say("RCPT TO:<bob@example.test>", "250")
		p.say("DATA", "354")
		p.say("\r\n.", "250")
		e := s.tray.got[0].Envelope
		leaves := conf.Rewrites().Apply(rewrite.Departure, Rewritable(conf, "", e, nil, nil))
		if leaves.Sender.String() != c.want || e.Authenticated() {
			t.Errorf("%+v: the mail leaves from %s with %+v", c, leaves.Sender, e)
		}
	}
}
