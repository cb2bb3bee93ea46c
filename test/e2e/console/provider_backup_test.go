//go:build integration

package console

import (
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/emersion/go-smtp"

	"github.com/postroad/postroad/test/e2e/harness"
)

// backupElsewhere has another bridgehead than the console's node, so the test needs the session's signature.
const backupElsewhere = `
---
{kind: Server, name: mail-2, spec: {routingGroup: paris, fqdn: mail-2.example.test}}
---
{kind: VirtualServer, name: mx-2, spec: {server: mail-2}}
---
{kind: SMTPConnector, name: backup, spec: {routingGroup: paris, localBridgeheads: [mail-2], smartHosts: [%q], addressSpaces: [{pattern: "*", cost: 50}],
  senderPolicy: {replaceWith: devices@example.test}}}
`

func TestABackupIsTestedBeforeTheOutage(t *testing.T) {
	const pat = "pat@partner.example"
	var works atomic.Bool
	provider := harness.StartOutside(t)
	backup := harness.StartRefusingOutside(t, func(string) error {
		if works.Load() {
			return nil
		}
		return &smtp.SMTPError{Code: 530, Message: "Authentication required"}
	})
	d := demo{harness.Up(t, fmt.Sprintf(relayOrganization+backupElsewhere, provider.Host, backup.Host), "--console", "mail"), harness.Chromium(t)}
	k := d.desk(t)
	k.Press("Provider")
	k.See("Smart host "+provider.Host, "Smart host "+backup.Host)
	k.picture()
	k.Press("Test backup")
	k.Fill("main [name=to]", pat)
	k.Fill("main [name=sender]", "scan@mfp3.local")
	k.Press("Send the message")
	k.See("FAILED: mail-2", "Authentication required", "give the connector credentials")
	k.picture()

	works.Store(true)
	k.Press("Send the message")
	k.See("OK: mail-2 has sent the test message through the connector backup")
	harness.Has(t, backup.Wait(pat, "Reply-To").From, "devices@example.test")
	k.Press("See the message in tracking")
	k.See(pat, "an administrator tests the connector")
	k.Wait(`!document.body.innerText.includes("record is missing")`)
	k.picture()
	if len(provider.Mailbox(pat)) > 0 {
		t.Error("the test has failed over to the first provider")
	}
}
