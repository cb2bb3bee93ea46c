//go:build integration

package resend

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

// The message fails on edge. Its bounce is refused on inner.
func TestBounceRefusedOnAnotherNodeSkipsBadmail(t *testing.T) {
	const inside = `{kind: SMTPConnector, name: inside, spec: {routingGroup: office, localBridgeheads: [inner], addressSpaces: ["SMTP:app.test"],
  smartHosts: ["[127.0.0.1]:%[2]d"]}}`
	postfix := harness.StartPostfix(t, "partner.test", nil, "smtpd_recipient_restrictions = reject")
	objects := strings.Replace(organization, "security: strict", "security: strict, postmaster: ada@example.test", 1) + inside
	c := harness.Up(t, fmt.Sprintf(objects, harness.StartDNS(t, "").Address, postfix.Port))
	harness.Must(t, harness.SendLetter(t, c.Node("inner").SMTP, "noreply@app.test", "invoice@id.test", "Please pay.", "gone@partner.test"))

	notice := harness.Arrives(t, within, func() []string { return c.Mailbox("edge", "ada@example.test") }, "Undeliverable mail")
	listed := shows(t, c, "gone@partner.test", "queue", "messages", "failed")
	id := strings.Fields(listed[strings.Index(listed, "\n"):])[0]
	harness.Has(t, harness.OneLine(notice), "mail server inner.example.test", "The server edge has kept the original message as failed mail, with the ID "+id)
	harness.Has(t, shows(t, c, "WARN  badmail", "doctor", "--check", "badmail"), "refused-bounces", "noreply@app.test")
	if files, _ := filepath.Glob(filepath.Join(c.Node("inner").Maildir, "..", "badmail", "*")); len(files) > 0 {
		t.Errorf("badmail has %q", files)
	}
}
