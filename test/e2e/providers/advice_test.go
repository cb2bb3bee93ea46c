//go:build integration

package providers

import (
	"encoding/json"
	"fmt"
	"net"
	"regexp"
	"strings"
	"testing"

	"github.com/emersion/go-smtp"

	"github.com/postroad/postroad/test/e2e/harness"
)

func TestPlainSMTPOnPort465(t *testing.T) {
	postfix := harness.StartPostfixAt(t, 465, "partner.test", nil, "smtpd_tls_security_level = none")
	const host = `smartHosts: ["[127.0.0.1]:465"]`
	c := harness.Up(t, oneRelay+connector(host))
	harness.Must(t, harness.Send(t, c.Node("relay").SMTP, mailbox, harness.Letter(mailbox, pat, "plain@example.test", ""), "known@partner.test"))
	shows(t, c, "queue list", "tls: none")
	shows(t, c, "doctor", "smart-host-tls", "tls: none")

	c.Apply(connector(host + ", tls: none")).OK(t)
	harness.Eventually(t, patience, func() error {
		c.Ctl("queue", "retry")
		if len(postfix.Known()) != 1 {
			return fmt.Errorf("the mail has not arrived:\n%s", c.Ctl("queue", "list").Stdout)
		}
		return nil
	})
}

func TestDoctorBelievesACorrectedSecret(t *testing.T) {
	provider, settings, passwordFile := startMicrosoft(t, 0)
	harness.WriteFile(t, passwordFile, "stale")
	c := harness.Up(t, oneRelay+connector(settings))
	harness.Must(t, c.Send("relay", mailbox, "secret@example.test", "", pat))
	const refusal = "535 5.7.3" // the standing advice about passwords names another reply with 535
	shows(t, c, "doctor", "smart-host-login", "provider-hold", "link-down", refusal)
	shows(t, c, "queue list", "enter the correct password", "sudoedit "+passwordFile)
	for _, command := range []string{"doctor", "status", "doctor --check provider-hold", "doctor --check link-down,provider-hold"} {
		shows(t, c, command, "Enter the correct password of "+mailbox, "sudoedit "+passwordFile, "!Fix that error")
	}

	harness.WriteFile(t, passwordFile, "secret")
	if said := shows(t, c, "doctor", "works again", "postroadctl queue retry"); strings.Contains(said, refusal) || strings.Contains(said, "cannot authenticate") {
		t.Errorf("doctor still blames the secret: %s", said)
	}
	c.Ctl("queue", "retry").OK(t)
	accepts(t, provider, 1)
}

func TestSecretThatEndsInSpaces(t *testing.T) {
	provider, settings, passwordFile := startMicrosoft(t, 0)
	harness.WriteFile(t, passwordFile, "secret  \r\n")
	c := harness.Up(t, oneRelay+connector(settings))
	harness.Must(t, c.Send("relay", mailbox, "spaces@example.test", "", pat))
	for _, command := range []string{"queue list", "doctor --check smart-host-login", "doctor --check provider-hold", "doctor --check password-file"} {
		shows(t, c, command, "spaces at the end")
	}

	harness.WriteFile(t, passwordFile, "secret\r\n")
	c.Ctl("queue", "retry").OK(t)
	accepts(t, provider, 1)
}

// The relay was set up before relay.only existed.
func TestPrinterOutsideTheRelayNetworks(t *testing.T) {
	provider, settings, _ := startMicrosoft(t, 0)
	rule := func(to string) string {
		return "- {kind: MailRule, name: one-sender, spec: {match: connector = internet, action: rewrite, addresses: [{to: " + to + "}]}}\n"
	}
	c := harness.Up(t, oneRelay+connector(settings)+rule(mailbox))
	conn, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 7)}}).Dial("tcp", c.Node("relay").SMTP)
	harness.Must(t, err)
	outside := smtp.NewClient(conn)
	defer outside.Close()
	const colleague = "colleague@example.test"
	harness.Must(t, outside.SendMail(printer, []string{colleague}, strings.NewReader(harness.Letter(printer, colleague, "outside@mfp3.local", ""))))

	said := shows(t, c, "doctor --check provider-hold", "127.0.0.7 is not in the relay networks", "device allow NAME 127.0.0.7 --virtual-server mx", "relay.only")
	if strings.Contains(said, "with a MailRule at departure") {
		t.Errorf("doctor prescribes the rule that exists: %s", said)
	}
	var paste string
	harness.Must(t, json.Unmarshal(regexp.MustCompile(`"printf .*apply -f -"`).Find([]byte(c.Ctl("doctor", "--check", "provider-hold", "-o",
		"json").Stdout)), &paste))
	harness.Command(t, "", "sh", "-c", strings.Replace(paste, "postroadctl", harness.Binary(t, "postroadctl")+" --data "+c.Data, 1)).OK(t)
	shows(t, c, "route explain "+colleague+" --client 127.0.0.7 --sender "+printer, "rule untrusted-127-0-0-7")
	c.Ctl("queue", "retry").OK(t)
	accepts(t, provider, 1)

	// The rule applies, but gives an address that the provider refuses.
	c.Apply(rule("typo@example.test")).OK(t)
	shows(t, c, "route explain "+pat+" --sender "+printer, "typo@example.test")
	harness.Must(t, c.Send("relay", printer, "inside@mfp3.local", "", pat))
	shows(t, c, "doctor --check provider-hold", "one-sender already rewrites the sender to typo@example.test")
}
