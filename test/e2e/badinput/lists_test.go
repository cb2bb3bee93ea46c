//go:build integration

package badinput

import (
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

const withDefaults = `
{kind: Organization, name: example}
---
{kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test}]}}
---
{kind: RoutingGroup, name: paris}
---
{kind: Server, name: mail, spec: {routingGroup: paris, fqdn: mail.example.test}}
---
{kind: VirtualServer, name: mx, spec: {server: mail}}
---
{kind: Recipient, name: ada, spec: {addresses: [ada@example.test, postmaster@example.test], mailbox: {homeServer: mail}}}
---
{kind: Account, name: ada, spec: {password: four-unrelated-words-8472}}
`

func TestListsWithADefaultAndSizesWithoutAUnit(t *testing.T) {
	c := harness.Up(t, withDefaults)
	says := func(code int, line string, parts ...string) {
		t.Helper()
		if err := c.Ctl(strings.Fields(line)...).Says(code, parts...); err != nil {
			t.Errorf("%s: %v", line, err)
		}
		c.Settle()
	}
	const lab = "{kind: VirtualServer, name: lab, spec: {server: mail, preset: submission, clients: [127.0.0.9]}}"
	c.Apply(lab).OK(t)
	says(0, "patch VirtualServer lab bindings+=127.0.0.1:2587", "lets 127.0.0.9 connect to 127.0.0.1:2587")
	harness.Shows(t, time.Minute, c.Prints("virtualserver", "list"), ":587", ":2587")
	if err := c.Pipe(lab, "diff", "-f", "-").Says(1, "closes the listener 127.0.0.1:2587"); err != nil {
		t.Error(err)
	}
	says(1, "patch VirtualServer lab clients-=127.0.0.9", "write clients= instead")
	says(0, "get VirtualServer lab -o yaml", "127.0.0.9")
	says(0, "patch VirtualServer lab clients=", "lets all clients connect to :587")
	says(0, "delete VirtualServer lab", "closes the listener :587")

	says(0, "patch Account ada sendAs+=info@example.test", "ada@example.test", "info@example.test")
	says(0, "patch Account ada sendAs=", "empties the list")

	const cure = "patch Organization example maxMessageSize=2048KB"
	says(0, "patch Organization maxMessageSize=2048", "only 2048 bytes", cure)
	says(0, "doctor --check small-size-limit", "WARN", cure)
	says(0, cure)
	says(0, "doctor --check small-size-limit", "0 warnings")
	says(0, "patch Recipient ada restrictions.maxReceiveSize=2048", "such as 2048KB")
}
