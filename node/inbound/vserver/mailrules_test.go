package vserver

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

// Bound on mail rules and rewrite rules, on mail from SMTP: 100 million steps for the fields of one name, but at least 32
// KiB of them. Beyond the bound, the answer is 552.
func TestFieldsThatRulesCannotSearchAreRefused(t *testing.T) {
	field := func(name string, kB int) string {
		return name + ": x\r\n" + strings.Repeat(" "+strings.Repeat("x", 897)+"\r\n", kB*10/9)
	}
	const pattern = `cheap +(pills|watches) +for +\w+ number %d`
	for _, c := range []struct {
		name, rule string
		rules      int
		header     string
		want       string
	}{
		{"hold", `action: hold, match: 'header.Subject =~ "` + pattern + `"'`, 100, field("Subject", 882), "Header field subject: longer than the 32768 bytes"},
		{"refuse", `action: refuse, match: 'not header.Subject =~ "` + pattern + `|x"'`, 100, field("SUBJECT", 882), "552 5."},
		{"another server", `action: hold, servers: [paris-2], match: 'message-id =~ "` + pattern + `"'`, 100, field("Message-ID", 100), "552 5."},
		{"edit", `action: rewrite, headers: [{remove: Subject, pattern: '` + pattern + `'}]`, 100, field("Subject", 100), "552 5."},
		{"table", `action: rewrite, fields: [To], addresses: [{pattern: '` + pattern + `', to: a@example.test}]`, 100, field("To", 100), "552 5."},
		{"many fields", `action: hold, match: 'header.Subject =~ "` + pattern + `"'`, 100, strings.Repeat(field("Subject", 1), 100), "552 5."},
		{"many names", `action: hold, match: 'header =~ "` + pattern + `"'`, 100, strings.Repeat(field(strings.Repeat("n", 900), 0), 100), "Header field names:"},
		{"ordinary length", `action: hold, match: 'header.Subject =~ "` + pattern + `"'`, 150, field("Subject", 30), "250 2."},
		{"another field", `action: hold, match: 'header.Subject =~ "` + pattern + `"'`, 100, field("To", 882), "250 2."},
		{"few rules", `action: hold, match: 'header.Subject ~ *invoice*%d*'`, 50, field("Subject", 882), "250 2."},
	} {
		t.Run(c.name, func(t *testing.T) {
			var conf strings.Builder
			conf.WriteString(strings.Replace(base, "{maxMessageSize: 5000}", "{}", 1) + fmt.Sprintf(anyVirtualServer, ""))
			for i := range c.rules {
				fmt.Fprintf(&conf, "---\n{kind: MailRule, name: r%d, spec: {"+c.rule+"}}\n", i, i)
			}
			s := newSite(t, "", "")
			s.book.set(t, conf.String())
			s.set.Update()
			p := s.connect()
			p.begin()
			if reply := p.send("a@outside.test", "bob@example.test", c.header); !strings.Contains(reply, c.want) {
				t.Errorf("the reply is %q, want %q", reply, c.want)
			}
		})
	}
}

// A shared domain needs no lookup for relay control, so only the field addressee meets the fault.
func TestMailWaitsWhileItsAddresseeIsUnknown(t *testing.T) {
	const shared = "---\n{kind: RecipientPolicy, name: partners, spec: {domains: [{domain: both.test, shared: true}]}}\n"
	for name, c := range map[string]struct{ server, objects, want string }{
		"neither": {"", "", "250"},
		"check":   {", checks: [{match: addressee = all@both.test, action: REJECT}]", "", "451 4.4.3"},
		"rule":    {"", "---\n{kind: MailRule, name: r, spec: {action: refuse, match: addressee = all@both.test}}\n", "451 4.4.3"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, c.server, shared+c.objects)
			p := s.connect()
			p.say("EHLO c.example", "250")
			p.say("MAIL FROM:<a@outside.test>", "250")
			s.book.mu.Lock()
			s.book.err = errors.New("the catalog is closed")
			s.book.mu.Unlock()
			p.say("RCPT TO:<everyone@both.test>", c.want)
		})
	}
}
