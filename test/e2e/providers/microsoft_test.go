//go:build integration

package providers

import (
	"fmt"
	"strings"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/standin"
)

func TestMicrosoftSwitchesPasswordsOff(t *testing.T) {
	provider, settings, _ := startMicrosoft(t, 0)
	c := harness.Up(t, oneRelay)
	applied := c.Apply(connector(settings)).OK(t)
	harness.Has(t, harness.OneLine(applied.Stdout+applied.Stderr), "password-ending", "December 2026", "OAuth", "To gain time")
	shows(t, c, "doctor --check password-ending", "WARN", "SMTPConnector/internet", "To gain time")

	provider.Refuse(standin.AtAuth, standin.MicrosoftBasicAuthOff)
	harness.Must(t, c.Send("relay", mailbox, "late@example.test", "", pat))
	shows(t, c, "doctor --check smart-host-login", "5.7.139", "December 2026", "credentials.oauth", "to gain time")
	shows(t, c, "doctor --check provider-hold", "All mail for the smart host is deferred", "credentials.oauth", "to gain time")

	provider.Refuse(standin.AtAuth, "")
	c.Ctl("queue", "retry").OK(t)
	accepts(t, provider, 1)
}

func TestHighVolumeEmailBesideASecondConnector(t *testing.T) {
	const account, colleague = "hve@example.test", "colleague@example.test"
	others, settings, passwordFile := startMicrosoft(t, 0)
	hve := standin.Microsoft365HVE("example.test")
	hve.Passwords = map[string]string{account: "secret"}
	l := harness.Listen(t, "127.0.0.1:0")
	hve.Serve(t, l, standin.NewAuthority(t))
	inside := func(space string) string {
		return fmt.Sprintf(`- {kind: SMTPConnector, name: inside, spec: {routingGroup: oslo, addressSpaces: ["SMTP:%s"], preset: microsoft365-hve, fallback: less-specific, `+
			`smartHosts: ["%s"], tls: required, credentials: {user: %s, passwordFile: %s}}}`+"\n", space, smartHost(l), account, passwordFile)
	}
	rule := func(connector, sender string) string {
		return fmt.Sprintf("- {kind: MailRule, name: %s, spec: {match: connector = %[1]s, action: rewrite, addresses: [{to: %s}]}}\n", connector, sender)
	}
	c := harness.Up(t, oneRelay+connector(settings)+rule("internet", mailbox)+inside("example.test"))
	send := func(kib int, to ...string) {
		t.Helper()
		harness.Must(t, harness.Send(t, c.Node("relay").SMTP, printer, strings.Replace(scan(kib), mailbox, printer, 1), to...))
	}
	retried := func(messages int) {
		t.Helper()
		harness.Eventually(t, patience, func() error {
			c.Ctl("queue", "retry")
			if n := len(hve.Accepted()); n != messages {
				return fmt.Errorf("High Volume Email has %d messages, want %d; its refusals are %v", n, messages, hve.Refusals())
			}
			return nil
		})
	}

	// The inside copy waits until a rule gives it the account's address.
	send(1, colleague, pat)
	accepts(t, others, 1)
	shows(t, c, "doctor --check provider-hold", "5.7.62", "only the account's own address")
	c.Apply(rule("inside", account)).OK(t)
	retried(1)

	hve.Refuse(standin.AtMail, standin.HVENoBilling)
	send(1, colleague)
	shows(t, c, "doctor --check provider-hold", "5.2.241", "billing policy", "No message bounced")
	hve.Refuse(standin.AtMail, "")
	retried(2)

	shows(t, c, "route explain "+colleague+" --size 9MiB", smartHost(l)[len("[127.0.0.1]"):], "only recipients inside the tenant")
	send(11<<10, colleague)
	accepts(t, others, 2)
	if n := hve.Refusals()[standin.HVEOutsideRecipient]; n > 0 {
		t.Errorf("High Volume Email was offered %d outside recipients", n)
	}

	applied := c.Apply(inside("*")).OK(t)
	harness.Has(t, applied.Stdout+applied.Stderr, "outside-recipients")
	shows(t, c, "doctor --check outside-recipients", "WARN", "SMTPConnector/inside")
}
