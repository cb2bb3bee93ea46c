//go:build integration

package dovecot

import (
	"fmt"
	"regexp"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

const aliases = `
---
{kind: Recipient, name: ida, spec: {addresses: [ida@example.test, sales@example.test, shop@example.test], mailbox: {homeServer: oslo-1}}}
---
{kind: Recipient, name: ivo, spec: {addresses: [ivo@example.test], mailbox: {homeServer: oslo-1}}}
---
{kind: Recipient, name: pia, spec: {addresses: [pia@example.test, press@example.test], mailbox: {homeServer: paris-1}}}
---
{kind: Recipient, name: lea, spec: {addresses: [lea@example.test, legal@example.test], mailbox: {homeServer: paris-2}}}
---
{kind: Recipient, name: crew, spec: {addresses: [crew@example.test], group: {members: [ida, ivo, pia, lea]}}}
---
{kind: Recipient, name: bulletin, spec: {addresses: [bulletin@example.test], group: {members: [ida, ivo, pia, lea], owner: pia, reportToOwner: true}}}
`

// Each copy names the address in its own RCPT: in a maildir on the first node and on another, and in Dovecot on a third.
// Postfix is the oracle where it makes one copy too. It also leaves the sender's own field in place, below its own.
func TestEachCopyNamesItsOriginalRecipient(t *testing.T) {
	store := harness.StartDovecot(t, "ida@example.test", "ivo@example.test")
	c := harness.Up(t, demoWith(t, store.Address())+aliases)
	postfix := harness.StartPostfix(t, "example.test", nil, "recipient_delimiter = +",
		"virtual_mailbox_maps = inline:{ida@example.test=ida/, ivo@example.test=ivo/, pia@example.test=pia/, lea@example.test=lea/}",
		"virtual_alias_maps = inline:{sales@example.test=ida@example.test, press@example.test=pia@example.test, legal@example.test=lea@example.test,"+
			" {crew@example.test=ida@example.test,ivo@example.test,pia@example.test,lea@example.test}}")
	ours := map[string]func() []string{
		"ida": func() []string { return store.Mailbox("ida@example.test") },
		"ivo": func() []string { return store.Mailbox("ivo@example.test") },
		"pia": func() []string { return c.Mailbox("paris-1", "pia@example.test") },
		"lea": func() []string { return c.Mailbox("paris-2", "lea@example.test") },
	}
	field := regexp.MustCompile(`(?m)^X-Original-To: (.*)@example\.test`)
	for name, m := range map[string]struct {
		to          []string
		want        map[string]string
		likePostfix bool
	}{
		"aliases":     {[]string{"sales", "ivo", "press", "legal"}, map[string]string{"ida": "sales", "ivo": "ivo", "pia": "press", "lea": "legal"}, true},
		"tags":        {[]string{"ivo+a", "legal+b"}, map[string]string{"ivo": "ivo+a", "lea": "legal+b"}, true},
		"group":       {[]string{"crew"}, map[string]string{"ida": "crew", "ivo": "crew", "pia": "crew", "lea": "crew"}, true},
		"list":        {[]string{"bulletin", "legal"}, map[string]string{"ida": "bulletin", "ivo": "bulletin", "pia": "bulletin", "lea": "legal"}, false},
		"two-aliases": {[]string{"shop", "sales"}, map[string]string{"ida": "shop"}, false},
	} {
		send := func(server string) {
			d := harness.Dial(t, server)
			d.Say("EHLO client.outside.test", "250")
			d.Say("MAIL FROM:<pat@outside.test>", "250")
			for _, to := range m.to {
				d.Say("RCPT TO:<"+to+"@example.test> ORCPT=rfc822;boss@example.test", "250")
			}
			d.Say("DATA", "354")
			d.Say("X-Original-To: forged@example.test\r\nFrom: pat@outside.test\r\nSubject: "+name+"\r\n\r\nhello\r\n.", "250")
		}
		check := func(system, user string, mailbox func() []string) {
			var got []string
			for _, found := range field.FindAllStringSubmatch(harness.Arrives(t, time.Minute, mailbox, "Subject: "+name), -1) {
				got = append(got, found[1])
			}
			if want := []string{m.want[user], "forged"}; fmt.Sprint(got) != fmt.Sprint(want) {
				t.Errorf("%s: %s gives %s the fields %q, want %q", name, system, user, got, want)
			}
		}
		send(c.Node("paris-1").SMTP)
		for user := range m.want {
			check("Postroad", user, ours[user])
		}
		if !m.likePostfix {
			continue
		}
		send(postfix.Address())
		for user := range m.want {
			check("Postfix", user, func() []string { return postfix.Mailbox(user) })
		}
	}
}
