package deliver

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/postroad/postroad/node/mail"
)

func TestOnlyAScannerHearsOfTheClient(t *testing.T) {
	for _, c := range []struct {
		scanner, trusted bool
		client, want     string
	}{
		{true, false, "192.0.2.7", "XFORWARD ADDR=192.0.2.7 HELO=a+20b+0D"},
		{true, false, "2001:db8::7", "XFORWARD ADDR=IPV6:2001:db8::7 "},
		{true, true, "10.0.0.7", "XFORWARD ADDR=10.0.0.7 "},
		{true, false, "10.0.0.7", "MAIL"},
		{true, false, "127.0.0.1", "MAIL"},
		{true, false, "", "MAIL"},
		{false, false, "192.0.2.7", "MAIL"},
	} {
		f := &fake{ext: []string{"PIPELINING", "XFORWARD NAME ADDR HELO"}, script: func(verb, _ string) string {
			return map[string]string{"XFORWARD": "550 5.7.0 insufficient authorization"}[verb]
		}}
		m := message("A: 1\r\n\r\ntext\r\n", "u@x.example")
		m.Envelope.ClientHost = c.client
		m.Envelope.ClientName = "a b\r"
		m.Envelope.Trusted = c.trusted
		set := Settings{Scanner: func(netip.Addr) bool { return c.scanner }}
		err := serve(t, smartHost(), newFeed(t, m), f.serve, func(o *Options) { o.Settings = func(mail.Hop) Settings { return set } })
		if err != nil || !strings.HasPrefix(f.lines[1], c.want) || len(f.bodies) != 1 {
			t.Errorf("%+v: %q, %d messages, %v", c, f.lines, len(f.bodies), err)
		}
	}
}
