//go:build integration

package accounts

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/standin"
)

// All mail of this relay leaves through the provider, including the bounces for the printer.
const relayOrganization = `
- {kind: Organization, name: example, spec: {postmaster: olav@example.test, failedMail: {keep: true}}}
- {kind: RoutingGroup, name: oslo}
- {kind: Server, name: oslo-1, spec: {routingGroup: oslo, fqdn: oslo-1.example.test, smtpAddress: "127.0.0.1:2501", gossipAddress: "127.0.0.1:6901", adminAddress: "127.0.0.1:6951"}}
- {kind: VirtualServer, name: oslo-1-smtp, spec: {server: oslo-1, bindings: ["127.0.0.1:2501"], relay: {networks: [127.0.0.0/8]}, outbound: {dnsServers: ["%s"]}}}
- kind: SMTPConnector
  name: internet
  spec: {routingGroup: oslo, localBridgeheads: [oslo-1], addressSpaces: ["SMTP:*"], smartHosts: ["[127.0.0.1]:%d"], tls: required, credentials: {user: %s, passwordFile: %s}}
`

// relay is one node that sends the scans of a printer through a provider.
type relay struct {
	*harness.Cluster
	t        *testing.T
	provider *standin.Provider
	// sent has the recipients of all scans that got 250. Each address gets one scan.
	sent []string
}

func newRelay(t *testing.T) *relay {
	port := harness.Ports(t, 1)
	password := harness.TempFile(t, "secret")
	l := harness.Listen(t, fmt.Sprint("127.0.0.1:", port))
	p := standin.Gmail()
	p.Passwords = map[string]string{mailbox: "secret"}
	p.Messages = standin.Limit{}
	p.Recipients = standin.Limit{}
	p.Serve(t, l, standin.NewAuthority(t))
	return &relay{t: t, provider: p, Cluster: harness.Up(t, fmt.Sprintf(relayOrganization, harness.StartDNS(t, "").Address, port, mailbox, password))}
}

func (r *relay) scan(recipients int) {
	var to []string
	for i := range recipients {
		to = append(to, fmt.Sprintf("r%d@d%d.test", len(r.sent)+i, (len(r.sent)+i)%3))
	}
	harness.Eventually(r.t, patience, func() error { // the node may be starting again
		return r.Send("oslo-1", mailbox, "Scan", "A page.", to...)
	})
	r.sent = append(r.sent, to...)
}

// copies counts the scans that each recipient has got.
func (r *relay) copies() map[string]int {
	n := map[string]int{}
	for _, m := range r.provider.Accepted() {
		for _, to := range m.To {
			if m.From == mailbox && strings.Contains(m.Content, "A page.") {
				n[to]++
			}
		}
	}
	return n
}

// missing lists the recipients who have not got their scan.
func (r *relay) missing() []string {
	got := r.copies()
	return slices.DeleteFunc(slices.Clone(r.sent), func(to string) bool { return got[to] > 0 })
}

func (r *relay) waitMissing(n int) {
	r.t.Helper()
	harness.Eventually(r.t, patience, func() error {
		if m := r.missing(); len(m) != n {
			return fmt.Errorf("want %d missing scans, and these are: %q", n, m)
		}
		return nil
	})
}

func TestNoScanIsLostToARefusal(t *testing.T) {
	r := newRelay(t)
	doctor := r.Prints("doctor", "--check", "provider-hold", "--check", "mail-failed", "--check", "badmail")

	// Microsoft's block is known, so all five scans are held.
	r.provider.Refuse(standin.AtData, standin.MicrosoftThrottled)
	for range 5 {
		r.scan(1)
	}
	shows(t, doctor, "All mail for the smart host is deferred, because Microsoft 365 has blocked the mailbox", "No message bounced when this error began, and Postroad treats it as temporary.", "5.2.251")
	shows(t, func() string { return fmt.Sprint(r.provider.Refusals()) }, standin.MicrosoftThrottled+":5]")
	r.provider.Refuse(standin.AtData, "")
	r.scan(1)
	r.waitMissing(0)

	// Nobody knows this reply. The first scan and its bounce fail. The notice to the postmaster and the later scans are held.
	refused := 0
	r.provider.Follow(func(at standin.Stage, _ string, to []string) string {
		if at != standin.AtData {
			return ""
		}
		refused++
		return fmt.Sprintf("550 5.2.999 Tomorrow's reason, for %v [id %d]", to, refused)
	})
	r.scan(1)
	shows(t, doctor, "1 message has failed and can be sent again", "could be neither delivered nor bounced")
	for range 4 {
		r.scan(1)
	}
	const why = "because several messages in a row were refused"
	shows(t, doctor, "5 messages are deferred, "+why, "2 messages bounced on oslo-1 before Postroad began to defer the mail.", "Tomorrow's reason")
	shows(t, r.Prints("queue", "list"), why, "Tomorrow's reason")
	shows(t, r.Prints("track", "find", "-o", "json", "--recipient", r.sent[len(r.sent)-1]), "(deferred, "+why)

	saved := filepath.Join(filepath.Dir(r.Node("oslo-1").Maildir), "providers")
	shows(t, harness.File(saved), `"Cause":"refuses-all"`)
	r.Kill("oslo-1")
	r.scan(1)
	shows(t, doctor, "deferred, "+why, "2 messages bounced", "1 message has failed")
	shows(t, r.Prints("track", "find", "-o", "json", "--recipient", r.sent[len(r.sent)-1]), "(deferred, "+why)

	r.provider.Follow(nil)
	r.scan(1)
	r.waitMissing(1)
	r.Ctl("message", "resend", "--all", "--yes").OK(t)
	r.waitMissing(0)
	shows(t, doctor, "0 failed")
}
