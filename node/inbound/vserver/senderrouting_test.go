package vserver

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/srs"
)

// waysIn are the ways by which the local part that a client writes reaches another host.
const waysIn = `
---
{kind: RecipientPolicy, name: more, spec: {domains: [{domain: catch.test}, {domain: old.test}]}}
---
{kind: Recipient, name: all, spec: {addresses: ["*@catch.test"], contact: {targetAddress: all@inside.test}}}
---
{kind: Recipient, name: ann, spec: {addresses: [ann@example.test], contact: {targetAddress: ann@example.test, mailHost: inside.test}}}
---
{kind: Recipient, name: sale, spec: {addresses: ["100%@example.test"], mailbox: {homeServer: paris-1}}}
---
{kind: MailRule, name: moved, spec: {action: rewrite, fields: [recipient], addresses: [{domain: old.test, to: "@shared.test"}]}}
---
{kind: SRS, name: srs, spec: {domain: example.test, secrets: [secret]}}
`

func TestSenderSpecifiedRouting(t *testing.T) {
	forwarded, _ := srs.Forward("secret", mail.Address{Local: "eve%other.test", Domain: "shared.test"}, time.Now())
	routed := []string{
		"eve%other.test@shared.test", "other.test!eve@shared.test", `"eve@other.test"@shared.test`, `"eve\@other.test"@shared.test`,
		"eve%other.test@a.partner.test", "@shared.test:eve%other.test@shared.test", "ann+eve%other.test@example.test",
		"ann+eve%other.test@[127.0.0.1]", "eve%other.test@catch.test", "eve%other.test@old.test", forwarded + "@example.test",
	}
	signIn := func(p *typist) { p.startTLS(); p.say("AUTH PLAIN "+plain("alice", "s3cret"), "235") }
	for name, c := range map[string]struct {
		settings string
		greet    func(*typist)
		want     string
	}{
		"stranger":               {"", (*typist).begin, "550 5.7.1 Unable to relay"},
		"relay network":          {", relay: {networks: [127.0.0.0/8]}", (*typist).begin, "250"},
		"user":                   {"", signIn, "250"},
		"user who may not relay": {", relay: {authenticatedMayNot: true}", signIn, "550 5.7.1"},
		"node":                   {"", func(p *typist) { p.startTLS(serial(t, nodeSerial)); p.say("AUTH EXTERNAL =", "235") }, "250"},
	} {
		t.Run(name, func(t *testing.T) {
			p := newSite(t, c.settings, waysIn+accounts).connect()
			c.greet(p)
			p.say("MAIL FROM:<>", "250")
			for _, to := range routed {
				if name != "node" || !strings.HasSuffix(to, "@old.test") { // the node before has rewritten it
					p.say("RCPT TO:<"+to+">", c.want)
				}
				p.say("RCPT TO:<100%@example.test>", "250")
			}
			p.say("RCPT TO:<@other.test:eve@shared.test>", "250")
		})
	}
}

func TestStrangersTryRouting(t *testing.T) {
	conf := newSite(t, ", relay: {networks: [10.0.0.0/8]}", "").book.Config()
	s := StrangersAt(conf.VirtualServers()[0], conf)
	inside := s.MayRoute(netip.MustParseAddr("10.0.0.1"))
	outside := s.MayRoute(netip.MustParseAddr("192.0.2.1"))
	if !inside || outside || len(s.routed) != 9 {
		t.Errorf("of %v, some pass from inside: %t, from outside: %t", s.routed, inside, outside)
	}
}
