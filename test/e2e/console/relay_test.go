//go:build integration

package console

import (
	"fmt"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/emersion/go-smtp"

	"github.com/postroad/postroad/test/e2e/harness"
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

// The provider first refuses a message, so that the overview has a finding whose button sends it again.
func TestTheOverviewAndTheSearchOfARelay(t *testing.T) {
	var takes atomic.Bool
	provider := harness.StartRefusingOutside(t, func(string) error {
		if takes.Load() {
			return nil
		}
		return &smtp.SMTPError{Code: 554, EnhancedCode: smtp.EnhancedCode{5, 6, 0}, Message: "Content rejected"}
	})
	organization := strings.Replace(fmt.Sprintf(relayOrganization, provider.Host), `["SMTP:*"]`, `["SMTP:*"], limits: {maxMessagesPerDay: 5}`, 1) + `---
{kind: Organization, name: example, spec: {failedMail: {keep: true}}}
---
{kind: Device, name: hall-hp-m479, spec: {addresses: [127.0.9.11]}}
---
{kind: Recipient, name: ob, spec: {displayName: Oda Berg, addresses: [ob@example.test], contact: {targetAddress: ob@partner.example}}}`
	d := demo{harness.Up(t, organization, "--console", "mail"), harness.Chromium(t)}
	relay := d.Node("mail").SMTP
	s := &searcher{Tab: d.admin(t), t: t}
	s.See("No mail was sent to this provider in the last 24 hours", "0 of 5 messages", "No client on your networks was refused", "unknown whether 1 device still sends mail")
	s.picture("relay-new")

	harness.Must(t, scan(relay, "127.0.9.11", "first@scan", "ob@example.test"))
	refusedWith(t, "Unable to relay", func() error { return scan(relay, "127.0.9.40", "refused@scan", "pat@partner.example") })
	harness.Shows(t, time.Minute, d.Prints("queue", "messages", "failed"), "scan@mfp3.local")
	s.Press("Check again")
	s.See("accepted no mail in the last hour", "1 client was refused", "127.0.9.40", "Resend the mail")
	s.Wait(`![...document.querySelectorAll(".finding")].some(f => f.innerText.includes("mail-failed") && f.innerText.includes("postroadctl"))`)
	s.picture("relay-failed")

	takes.Store(true)
	s.Press("Resend the mail")
	s.Press("Resend")
	provider.Wait("ob@partner.example", "first@scan")
	for i := range 3 {
		harness.Must(t, scan(relay, "127.0.9.11", fmt.Sprint(i, "@scan"), "pat@partner.example"))
	}
	s.Open("/")
	s.Wait(`document.querySelector("#relay-provider .state.good") && document.querySelector("#relay-limits .state.warning")`)
	s.See("accepting mail", "4 of 5 messages", "Every named device has sent mail")
	s.picture("relay-well")
	s.Press("Allow…")
	s.Wait(`document.querySelector("main [name=address]").value == "127.0.9.40"`)

	for typed, want := range map[string]string{
		"hp-m479": "the device hall-hp-m479", "mfp3": "the sender scan@mfp3.local", "Berg": "Oda Berg (ob@example.test)", "127.0.9.": "the network 127.0.9.0/24",
	} {
		s.Open("/find")
		s.See("Recent mail", "scan@mfp3.local")
		s.Fill("main [name=q]", typed)
		s.Press("Search")
		s.See("Searched for "+want, "scan@mfp3.local")
		s.Wait(`document.querySelector("#found tbody tr")`)
		r := d.Ctl("track", "find", typed).OK(t)
		harness.Has(t, r.Stderr, "Searched for "+want)
		harness.Has(t, r.Stdout, "scan@mfp3.local")
	}
	s.Open("/find")
	s.picture("recent")
	s.Open("/find?q=mfp3")
	s.picture("completed")
}

func TestAFindingsButtonRetriesHeldMail(t *testing.T) {
	var takes atomic.Bool
	provider := harness.StartRefusingOutside(t, func(string) error {
		if takes.Load() {
			return nil
		}
		return &smtp.SMTPError{Code: 530, EnhancedCode: smtp.EnhancedCode{5, 7, 0}, Message: "Authentication required"}
	})
	d := demo{harness.Up(t, fmt.Sprintf(relayOrganization, provider.Host), "--console", "mail"), harness.Chromium(t)}
	harness.Must(t, scan(d.Node("mail").SMTP, "127.0.0.1", "held@scan", "pat@partner.example"))
	harness.Shows(t, time.Minute, d.Prints("doctor"), "provider-hold")
	s := &searcher{Tab: d.admin(t), t: t}
	s.See("Retry the mail")
	s.picture("relay-held")
	takes.Store(true)
	s.Press("Retry the mail")
	s.Press("Retry")
	provider.Wait("pat@partner.example", "held@scan")
}
