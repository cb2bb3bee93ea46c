//go:build integration

package dovecot

import (
	"testing"
	"time"

	"github.com/emersion/go-smtp"

	"github.com/postroad/postroad/test/e2e/harness"
)

// Dovecot sees the tag of an address, also when other nodes passed the message on. It has no
// SMTPUTF8 and knows only "+" as a delimiter; neither costs a message.
func TestTagsReachDovecot(t *testing.T) {
	store := harness.StartDovecot(t, "olav@example.test", "ida@dash.test")
	org := demoWith(t, store.Address())
	c := harness.Up(t, org+`
---
kind: RecipientPolicy
name: dash
spec: {domains: [{domain: dash.test}], tagSeparator: "-"}
---
kind: Recipient
name: ida
spec: {addresses: [ida@dash.test], mailbox: {homeServer: oslo-1}}
`)
	for _, m := range []struct{ from, to, user, want string }{
		{"alice@example.test", "olav+shop@example.test", "olav@example.test", "Delivered-To: olav+shop@example.test"},
		{"alice@example.test", "ida-shop@dash.test", "ida@dash.test", "Delivered-To: ida@dash.test"},
		{"ida@bücher.example", "olav@example.test", "olav@example.test", "From: Ida <ida@xn--bcher-kva.example>"},
	} {
		text := "From: Ida <" + m.from + ">\r\n\r\nhello\r\n"
		harness.Must(t, harness.Mail{Server: c.Node("paris-1").SMTP, From: m.from, To: []string{m.to}, Text: text, Options: smtp.MailOptions{UTF8: true}}.Send())
		harness.Arrives(t, 30*time.Second, func() []string { return store.Mailbox(m.user) }, m.want)
	}
}
