package vserver

import (
	"fmt"
	"strings"
	"testing"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/header"
	"github.com/postroad/postroad/node/mail/rewrite"
)

func rewriteRule(spec string) string {
	return "\n---\n{kind: MailRule, name: r, spec: {action: rewrite, " + spec + "}}\n"
}

func TestMailIsRewrittenOnlyWhereItEnters(t *testing.T) {
	rule := rewriteRule("headers: [{add: X-Rewritten, value: once}]")
	for _, c := range []struct {
		relay           string
		node, rewritten bool
	}{{"", false, true}, {"", true, false}, {", scanner: outbound", false, false}} {
		s := newSite(t, ", relay: {networks: [127.0.0.1]"+c.relay+"}", rule)
		p := s.connect()
		if c.node {
			p.startTLS(serial(t, nodeSerial))
			p.say("AUTH EXTERNAL =", "235")
		} else {
			p.begin()
		}
		if reply := p.send("a@outside.test", "bob@example.test", "Subject: a\r\n"); !strings.HasPrefix(reply, "250") {
			t.Fatal(reply)
		}
		if got := s.tray.text[0]; strings.Contains(got, "X-Rewritten") != c.rewritten {
			t.Errorf("%+v: %q", c, got)
		}
	}
}

// Such a rule could bypass sendAs. Where a client may name any author anyway, to withhold the rule would protect nothing.
func TestCapturesBuildAnAuthorOnlyForClientsThatMayNameAny(t *testing.T) {
	rule := rewriteRule(`headers: [{replace: From, pattern: '^(.+)@old', value: "${1}@example.test"}]`)
	const anyAddress, strict = ", senderPolicy: {anyAddress: true}", "security: strict"
	for name, c := range map[string]struct {
		organization, settings string
		env                    mail.Envelope
		rewritten              bool
	}{
		"an account":                    {env: mail.Envelope{Account: "ada"}},
		"a user without an Account":     {env: mail.Envelope{Account: "dovecot"}},
		"an account with any sender":    {env: mail.Envelope{Account: "gateway"}, rewritten: true},
		"anyAddress":                    {settings: anyAddress, env: mail.Envelope{Account: "ada"}, rewritten: true},
		"anyAddress, but a sendAs list": {settings: anyAddress, env: mail.Envelope{Account: "desk"}},
		"a local program":               {env: mail.Envelope{Local: true}, rewritten: true},
		"a local program, strict":       {organization: strict, env: mail.Envelope{Local: true}},
	} {
		s := newSite(t, "", "")
		s.book.set(t, strings.Replace(base, "maxMessageSize: 5000", c.organization, 1)+fmt.Sprintf(anyVirtualServer, c.settings)+colleagues+rule)
		conf := s.book.Config()
		if v, _ := conf.VirtualServer("default"); !c.env.Local {
			c.env.VirtualServer = v.GUID
		}
		res := conf.Rewrites().Apply(rewrite.Arrival, Rewritable(conf, "paris-1", &c.env, nil, header.Fields{"From: bob@old.test\r\n"}))
		if got := res.Header.Values("From")[0]; (got == "bob@example.test") != c.rewritten {
			t.Errorf("%s: From is %s", name, got)
		}
	}
}

// The rule's condition needs the content, so the recipient is rewritten after the relay check of RCPT.
func TestLateRewritingOpensNoRelay(t *testing.T) {
	s := newSite(t, "", rewriteRule(`match: header = X-Go, fields: [recipient], addresses: [{pattern: '^(.+)=(.+)@shared', to: "${1}@${2}"}]`))
	p := s.connect()
	p.begin()
	for i, c := range [][2]string{{"a=far.test@shared.test", "a=far.test@shared.test"}, {"a=eu.partner.test@shared.test", "a@eu.partner.test"}} {
		if reply := p.send("a@outside.test", c[0], "X-Go: yes\r\n"); !strings.HasPrefix(reply, "250") {
			t.Fatal(reply)
		}
		if got := s.tray.got[i].Envelope.Recipients[0].Address.String(); got != c[1] {
			t.Errorf("%s becomes %s, want %s", c[0], got, c[1])
		}
	}
	p.say("MAIL FROM:<a@outside.test>", "250")
	p.say("RCPT TO:<bob%example.test@shared.far.test>", "550 5.7.1")
}

func TestARefusalDoesNotNameTheRewrittenRecipient(t *testing.T) {
	full := foretold{"bob@example.test": mail.Fail(mail.StatusNoPermission, "bob@example.test takes no such mail")}
	unknown := denyUnknownUser(mail.Address{Local: "public", Domain: "example.test"}).(*denial).Message
	for private, want := range map[string]string{"gone@example.test": "550 5.1.1 " + unknown, "bob@example.test": "550 5.7.1 public@example.test takes"} {
		s := newSite(t, "", rewriteRule("fields: [recipient], addresses: [{address: public@example.test, to: "+private+"}]"), func(d *Deps) {
			d.Precheck = func(*mail.Envelope, int64) Precheck { return full }
		})
		p := s.connect()
		p.begin()
		p.say("MAIL FROM:<a@outside.test>", "250")
		p.say("RCPT TO:<public@example.test>", want)
	}
}

// A connector that takes only the new sender must not make RCPT fail.
func TestForecastHasTheRewrittenSender(t *testing.T) {
	for match, want := range map[string]string{"client = 127.0.0.1": "bob@example.test", "client = 10.0.0.1": "scan@mfp3.local", "header = X-Scan": ""} {
		foreseen := make(chan string, 1)
		s := newSite(t, ", relay: {networks: [127.0.0.1]}", rewriteRule("match: "+match+", addresses: [{to: bob@example.test}]"), func(d *Deps) {
			d.Precheck = func(e *mail.Envelope, _ int64) Precheck { foreseen <- e.From.String(); return nil }
		})
		p := s.connect()
		p.begin()
		p.say("MAIL FROM:<scan@mfp3.local>", "250")
		close(foreseen)
		if <-foreseen != want {
			t.Errorf("%s: the precheck is not for %q", match, want)
		}
	}
}

func TestRewritingIsNoWayRoundSendAs(t *testing.T) {
	s := newSite(t, "", colleagues)
	s.book.set(t, strings.Replace(base, "{maxMessageSize: 5000}", "{security: strict}", 1)+strings.Replace(anyVirtualServer, "%s", "", 1)+colleagues+
		rewriteRule(`match: connector = partners, fields: [From], addresses: [{pattern: '^ada\+(.+)@', to: "${1}@example.test"}]`))
	s.set.Update()
	for from, want := range map[string]string{"ada+bob@example.test": "550 5.7.1 Account ada does not have permission to send as bob@example.test, to which rule r", "ada+lovelace@example.test": "250"} {
		if reply := s.signedIn("ada").send("ada@example.test", "bob@example.test", "From: "+from+"\r\n"); !strings.HasPrefix(reply, want) {
			t.Errorf("%s: %s", from, reply)
		}
		if reply := s.signedIn("ada").send(from, "bob@example.test", "Subject: no author\r\n"); !strings.HasPrefix(reply, want) {
			t.Errorf("%s as the envelope sender of a message without From: %s", from, reply)
		}
	}
}

func TestHeaderEditsAreNoWayRoundSendAs(t *testing.T) {
	const ada = `From: "bob@example.test" <ada@example.test>`
	for value, want := range map[string]string{
		`${1}`:                          ada,
		`${1}, ${2}`:                    ada,
		`${1} <`:                        ada,
		`Shop <${2}>`:                   "From: Shop <ada@example.test>",
		`"${1}" <noreply@example.test>`: `From: "bob@example.test" <noreply@example.test>`,
	} {
		s := newSite(t, "", colleagues)
		s.book.set(t, strings.Replace(base, "{maxMessageSize: 5000}", "{security: strict}", 1)+strings.Replace(anyVirtualServer, "%s", "", 1)+colleagues+
			rewriteRule(`headers: [{replace: From, pattern: '^"(.*)" <(.*)>', value: '`+value+`'}]`))
		s.set.Update()
		if reply := s.signedIn("ada").send("ada@example.test", "bob@example.test", ada+"\r\n"); !strings.HasPrefix(reply, "250") {
			t.Fatal(reply)
		}
		if got := s.tray.text[0]; !strings.Contains(got, want+"\r\n") {
			t.Errorf("%s: no %s in %q", value, want, got)
		}
	}
}
