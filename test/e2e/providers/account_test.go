//go:build integration

package providers

import (
	"fmt"
	"strings"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/standin"
)

const oneSender = "- {kind: MailRule, name: one-sender, spec: {match: connector = internet, action: rewrite, addresses: [{to: " + mailbox + "}]}}\n"

func TestMissingPermissionIsNamedAlthoughTheSignInWorks(t *testing.T) {
	provider, settings, _ := startMicrosoft(t, 0)
	provider.Suffer(standin.Fault{Reply: standin.MicrosoftNoPermission, At: standin.AtData, EndsBy: []standin.Action{standin.GrantRole}})
	c := harness.Up(t, oneRelay+connector(settings))
	harness.Must(t, c.Send("relay", mailbox, "permission@example.test", "", pat))
	shows(t, c, "status", "no permission to send from the mailbox", "!All is well")
	said := shows(t, c, "doctor", "provider-hold", "no permission to send from the mailbox", "430 4.2.0", "!works again")

	provider.Administer(said)
	c.Ctl("queue", "retry").OK(t)
	accepts(t, provider, 1)
	shows(t, c, "doctor --check provider-hold", "!no permission")
}

func TestEmptySenderOfATicketSystemReachesAmazon(t *testing.T) {
	provider := standin.AmazonSES("example.test")
	l := harness.Listen(t, "127.0.0.1:0")
	provider.Passwords = map[string]string{"AKIA": "secret"}
	provider.Unknown = []string{"nobody@partner.test"}
	provider.Serve(t, l, standin.NewAuthority(t))
	c := harness.Up(t, oneRelay+oneSender+connector(fmt.Sprintf(
		`preset: amazon-ses, smartHosts: ["%s"], tls: required, credentials: {user: AKIA, passwordFile: %s}`, smartHost(l), harness.TempFile(t, "secret"))))
	shows(t, c, "route explain "+pat+" --client 127.0.0.1 --sender <>", "rewrites sender <> to "+mailbox, "Auto-Submitted", "!bounces and delay notices go")

	send := func(to string) {
		harness.Must(t, harness.Send(t, c.Node("relay").SMTP, "", harness.Letter("help@tickets.local", to, "for-"+to, ""), to))
	}
	send(provider.Unknown[0])
	shows(t, c, "track find --recipient "+provider.Unknown[0], "FAIL")
	send(pat)
	accepts(t, provider, 1) // A bounce of the first message would have come first.
	if m := provider.Accepted()[0]; m.From != mailbox || m.To[0] != pat || !strings.Contains(m.Content, "Auto-Submitted: auto-generated") {
		t.Errorf("the provider got %+v", m)
	}
}
