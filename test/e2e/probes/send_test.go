//go:build integration

package probes

import (
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/emersion/go-smtp"

	"github.com/postroad/postroad/test/e2e/harness"
)

func TestATestMessageUsesOnlyItsConnector(t *testing.T) {
	t.Parallel()
	const pat = "pat@partner.test"
	usual := harness.StartOutside(t)
	backup := (&harness.Outside{Data: func(to []string, read func() error) error {
		if to[0] == "refused@partner.test" {
			return &smtp.SMTPError{Code: 554, Message: "Message rejected: Email address is not verified."}
		}
		return read()
	}}).Serve(t, harness.Listen(t, "127.0.0.1:0"))
	silent := fmt.Sprintf("[127.0.0.1]:%d", harness.Listen(t, "127.0.0.1:0").Addr().(*net.TCPAddr).Port)
	const connector = `{kind: SMTPConnector, name: %s, spec: {routingGroup: %s, addressSpaces: [{pattern: %q, cost: %d}], smartHosts: [%q]}}`
	c := harness.Up(t, organization(
		fmt.Sprintf(connector, "usual", "a", "*", 1, usual.Host),
		fmt.Sprintf(connector, "backup", "c", "*", 90, backup.Host),
		fmt.Sprintf(connector, "silent", "c", "*", 95, silent),
		fmt.Sprintf(connector, "narrow", "b", "narrow.test", 1, backup.Host),
		`{kind: SMTPConnector, name: direct, spec: {routingGroup: a, addressSpaces: [direct.test]}}`,
		`{kind: MailRule, name: reroute, spec: {match: "connector = backup", action: redirect, to: "connector:usual"}}`,
		`{kind: MailRule, name: sender, spec: {match: "connector = backup", action: rewrite, addresses: [{to: devices@example.test}]}}`))
	send := func(args ...string) harness.Result { return c.Ctl(append([]string{"probe", "send"}, args...)...) }

	harness.Eventually(t, time.Minute, func() error {
		return send("backup", pat, "--sender", "scan@mfp3.local").Says(0, "OK: c-1 has sent", "MAIL FROM:<devices@example.test>", "!Warning")
	})
	harness.Has(t, backup.Wait(pat, "through the connector backup").Text, "From: <devices@example.test>", "Date: ", "Message-ID: ")
	c.Ctl("patch", "SMTPConnector", "narrow", "senderPolicy.replaceWith=narrow@example.test").OK(t)
	c.Settle()
	harness.Must(t, send("narrow", pat).Says(0, "OK: b-1", "MAIL FROM:<narrow@example.test>", "cannot use the connector now"))
	harness.Must(t, send("backup", "refused@partner.test").Says(1, "FAILED", "not verified", "senderPolicy.replaceWith"))
	harness.Must(t, send("silent", pat, "--timeout", "8s").Says(1, "FAILED", "timed out"))
	harness.Shows(t, time.Minute, c.Prints("track", "find", "--recipient", "refused@partner.test"), "FAIL")

	harness.Must(t, send("gone", pat).Says(3, "no SMTPConnector"))
	harness.Must(t, send("direct", pat).Says(4, "has no smart host"))
	harness.Must(t, send("backup", pat, "--from", "a-1").Says(4, "not a bridgehead", "choose c-1"))
	harness.Must(t, send("backup", pat, "--sender", "a@b.test\r\nBcc: c@d.test").Says(2, "not one mail address"))
	c.Ctl("node", "outbound", "disable", "c-1", "--yes", "--reason", "maintenance").OK(t)
	harness.Must(t, send("backup", pat).Says(4, "outbound mail is disabled on c-1"))

	harness.Has(t, c.Ctl("queue", "messages").Stdout, "!partner.test")
	if n := len(usual.Mailbox(pat)) + len(usual.Mailbox("refused@partner.test")); n > 0 {
		t.Errorf("%d test messages have left through another connector", n)
	}
}
