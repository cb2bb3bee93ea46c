package console

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/postroad/postroad/deploy/e2e/harness"
)

const relayOrganization = `
{kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test, shared: true}]}}
---
{kind: RoutingGroup, name: paris}
---
{kind: Server, name: mail, spec: {routingGroup: paris, fqdn: mail.example.test, smtpAddress: "127.0.0.1:2501", gossipAddress: "127.0.0.1:6901", adminAddress: "127.0.0.1:6951"}}
---
{kind: VirtualServer, name: mx, spec: {server: mail, bindings: ["127.0.0.1:2501"], relay: {networks: [127.0.0.1], only: true}}}
---
{kind: SMTPConnector, name: internet, spec: {routingGroup: paris, smartHosts: [%q], addressSpaces: ["SMTP:*"]}}
`

func TestARelayKeepsAddressesAtTheProvider(t *testing.T) {
	const taken = "is taken away from the provider"
	provider := harness.StartOutside(t)
	cluster := harness.Up(t, fmt.Sprintf(relayOrganization, provider.Host), "--console", "mail")
	d := demo{cluster, harness.Chromium(t)}
	k := d.desk(t)

	k.do("Add a person", "address", "carla@example.test", "password", "plum tree 4711")
	k.do("Add a domain", "domain", "second.test")
	harness.Shows(t, time.Minute, d.Prints("route", "explain", "dora@second.test"), "its domain is shared")
	harness.Must(t, harness.SendLetter(t, d.Node("mail").SMTP, "scan@example.test", "scan", "a scan", "carla@example.test", "dora@second.test"))
	provider.Wait("carla@example.test", "a scan")
	provider.Wait("dora@second.test", "a scan")

	k.begin("Add a person")
	k.review("address", "emil@example.test", "server", "mail")
	k.See("emil@example.test: " + taken)
	k.begin("Add an alias")
	k.review("recipient", "carla", "alias", "info")
	k.See("info@example.test: " + taken)

	says := func(r harness.Result, code int, text string) {
		t.Helper()
		harness.Must(t, r.Says(code, text+": "+taken))
	}
	mailbox := harness.TempFile(t, "{kind: Recipient, name: emil, spec: {addresses: [emil@example.test], mailbox: {homeServer: mail}}}")
	says(d.Ctl("diff", "-f", mailbox), 1, "emil@example.test")
	says(d.Ctl(append(d.user(t, "viewer", "ci").flags(), "diff", "-f", mailbox)...), 1, "emil@example.test")
	says(d.Ctl("apply", "-f", mailbox), 0, "emil@example.test")
	people := filepath.Join(t.TempDir(), "people.csv")
	harness.WriteFile(t, people, "name,email\nfinn,finn@example.test\n")
	says(d.Ctl("import-recipients", people, "--source", "hr", "--home-server", "mail", "--dry-run"), 0, "finn@example.test")
	says(d.Ctl("delete", "SMTPConnector", "internet", "--dry-run"), 0, "carla@example.test")
}
