package vserver

import (
	"fmt"
	"strings"
	"testing"
)

func TestStrangersReachThePostmasterAtEveryNameOfTheHost(t *testing.T) {
	const named = ", fqdn: mx.example.test"
	for _, c := range []struct{ postmaster, to, reply, stored string }{
		{"it@shared.test", "Postmaster@MX.example.test", "250", "Postmaster@MX.example.test"},
		{"it@shared.test", "postmaster@[127.0.0.1]", "250", "postmaster"},
		{"it@shared.test", "bob@mx.example.test", "550 5.7.1", ""},
		{"it@shared.test", "bob@[127.0.0.1]", "550 5.7.1", ""},
		{"it@shared.test", "postmaster@[192.0.2.1]", "550 5.7.1", ""},
		{"it@shared.test", "postmaster@sub.mx.example.test", "550 5.7.1", ""},
		{"", "postmaster@[127.0.0.1]", "550 5.7.1", ""}, // nobody would get it
		// This mail would be relayed.
		{"", "postmaster@mx.example.test", "550 5.7.1", ""},
		{"postmaster@mx.example.test", "postmaster@mx.example.test", "550 5.7.1", ""},
	} {
		s := newSite(t, named, "")
		relay := strings.NewReplacer("maxMessageSize: 5000", fmt.Sprintf("postmaster: %q", c.postmaster), "{domain: example.test}, ", "")
		s.book.set(t, relay.Replace(base)+fmt.Sprintf(anyVirtualServer, named))
		s.set.Update()
		p := s.connect()
		p.begin()
		p.say("MAIL FROM:<a@outside.test>", "250")
		p.say("RCPT TO:<"+c.to+">", c.reply)
		if c.stored == "" {
			continue
		}
		p.say("DATA", "354")
		p.say("\r\n.", "250")
		if got := s.tray.got[0].Envelope.Recipients[0].Address.String(); got != c.stored {
			t.Errorf("%s is stored as %s, want %s", c.to, got, c.stored)
		}
	}
}
