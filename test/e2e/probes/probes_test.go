//go:build integration

// Package probes tests `postroadctl probe` on running organisations.
package probes

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// line belongs to three routing groups in a row. The virtual server of b-1 refuses short
// deadlines, and alice has a catch-all address.
const line = `
{kind: Organization, name: example, spec: {postmaster: alice@example.test, probeInterval: 10s}}
---
{kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test}]}}
---
{kind: Recipient, name: alice, spec: {addresses: [alice@example.test, "*@example.test"], mailbox: {homeServer: c-1}}}
---
{kind: VirtualServer, name: a-smtp, spec: {server: a-1}}
---
{kind: VirtualServer, name: b-smtp, spec: {server: b-1, protocol: {minDeliverBy: 10m}}}
---
{kind: VirtualServer, name: c-smtp, spec: {server: c-1}}
`

func organization(more ...string) string {
	docs := append([]string{line}, more...)
	for _, g := range []string{"a", "b", "c"} {
		docs = append(docs, "{kind: RoutingGroup, name: "+g+"}",
			fmt.Sprintf("{kind: Server, name: %[1]s-1, spec: {routingGroup: %[1]s, fqdn: %[1]s-1.example.test}}", g))
	}
	for _, way := range []string{"ab", "ba", "bc", "cb"} {
		docs = append(docs, fmt.Sprintf("{kind: RoutingGroupConnector, name: %s, spec: {sourceGroup: %c, targetGroup: %c, cost: 10}}", way, way[0], way[1]))
	}
	return strings.Join(docs, "\n---\n")
}

func TestProbesBetweenRoutingGroups(t *testing.T) {
	t.Parallel()
	c := harness.Up(t, organization(
		`{kind: MailRule, name: archive, spec: {action: journal, to: alice@example.test}}`,
		`{kind: MailRule, name: hold-all, spec: {match: "size > 1", action: hold}}`))
	harness.Eventually(t, time.Minute, func() error {
		return c.Ctl("probe").Says(0, "a c a-1 > b-1 > c-1", "c a c-1 > b-1 > a-1", "b b b-1")
	})
	harness.Must(t, c.Ctl("track", "find", "--sender", "postroad-probe@postroad.invalid").Says(0, "DELIVER", "no mailbox"))
	harness.Must(t, c.Ctl("probe", "--to", "mars").Says(3, `"mars" is neither`))

	const forged = "postroad-probe@postroad.invalid"
	err := c.Send("a-1", forged, "forged@x.test", "", "alice@example.test")
	if err == nil || !strings.Contains(err.Error(), "reserved") {
		t.Errorf("a client that uses the sender of probes gets %v", err)
	}

	harness.Shows(t, time.Minute, c.Metrics("c-1"), `postroad_probe_up{from="a",size="large",to="c"} 1`)

	c.Ctl("--node", "b-1", "queue", "freeze", "--connector", "bc", "--reason", "maintenance", "--yes").OK(t)
	harness.Eventually(t, time.Minute, func() error {
		return c.Ctl("probe", "--from", "a", "--to", "c", "--wait", "1s").Says(1, "WAITS", "a-1 > b-1 > ?", "waits on b-1", "maintenance")
	})

	// An administrator sends the waiting probes to a host outside.
	outside := harness.StartOutside(t)
	harness.Eventually(t, time.Minute, func() error {
		c.Ctl("--node", "b-1", "queue", "redirect", "--filter", "connector = bc", "--to", outside.Host, "--reason", "a mistake", "--yes")
		return c.Ctl("track", "find", "--sender", forged, "-o", "json").Says(0, "probes go only to nodes")
	})

	if all := c.Ctl("track", "find", "--recipient", forged).Stdout +
		c.Ctl("track", "find", "--recipient", "alice@example.test").Stdout; strings.Contains(all, "RECEIVE") {
		t.Errorf("probes have caused bounces or journal reports:\n%s", all)
	}
	if got := c.Mailbox("c-1", "alice@example.test"); len(got) > 0 {
		t.Errorf("the catch-all mailbox has %q", got)
	}
	c.Ctl("node", "ledger").OK(t)
}

func TestDialogueWithPostfix(t *testing.T) {
	t.Parallel()
	const secret = "correct horse"
	dovecot := harness.StartDovecotAuth(t, map[string]string{"carol@provider.test": secret})
	provider := harness.StartPostfix(t, "outside.test", nil,
		"mynetworks =", "smtpd_sasl_auth_enable = yes", "smtpd_sasl_type = dovecot", "smtpd_sasl_path = "+dovecot.AuthSocket(), "smtpd_tls_auth_only = yes",
		"smtpd_relay_restrictions = permit_sasl_authenticated, reject",
		"smtpd_recipient_restrictions = check_recipient_access inline:{{gone@outside.test = 550 5.1.1 gone}}, permit_sasl_authenticated, reject")
	password := harness.TempFile(t, secret+"\n")
	connector := `{kind: SMTPConnector, name: %[1]s, spec: {routingGroup: c, addressSpaces: [%[1]s.test], smartHosts: ["[127.0.0.1]:%[2]d"], tls: %[3]s,
  credentials: {user: carol@provider.test, passwordFile: %[4]s}}}`
	c := harness.Up(t, organization(fmt.Sprintf(connector, "outside", provider.Port, "required", password),
		fmt.Sprintf(connector, "strict", provider.Port, "verified", password)))
	try := func(address string) harness.Result { return c.Ctl("probe", "smtp", address, "--from", "a-1") }

	var r harness.Result
	harness.Eventually(t, time.Minute, func() error {
		r = try("known@outside.test")
		return r.Says(0, "a-1 > b-1 > c-1, so the test runs on c-1", "> STARTTLS", "* TLS 1.3", "> AUTH PLAIN [hidden]", "< 235 ",
			"> MAIL FROM:<alice@example.test>", "> RCPT TO:<known@outside.test>", "> QUIT", "OK: ")
	})
	if strings.Contains(r.Stdout, secret) || strings.Contains(r.Stdout, "DATA") {
		t.Errorf("the dialogue has the password or DATA:\n%s", r.Stdout)
	}
	harness.Shows(t, time.Minute, provider.Log, "starttls=1 auth=1 mail=1 rcpt=1 quit=1") // Postfix counts no DATA.
	harness.Must(t, try("gone@outside.test").Says(1, "REFUSED", "RCPT TO failed", "550 5.1.1"))
	harness.Must(t, try("known@strict.test").Says(1, "DEFERRED", "TLS failed", "x509"))
	harness.Must(t, try("alice@example.test").Says(0, "c-1 writes this mail to its own disk"))
	harness.Must(t, try("nobody@b-1.example.test").Says(1, "REFUSED", "Routing failed: 5."))
	harness.WriteFile(t, password, "wrong horse\n")
	harness.Must(t, try("known@outside.test").Says(1, "DEFERRED", "Authentication failed", "535 "))

	for _, args := range [][]string{{"queue", "list"}, {"track", "find", "--sender", "alice@example.test"}} {
		if out := c.Ctl(args...).Stdout; strings.Contains(out, "outside") {
			t.Errorf("%v shows a trace of the dialogues:\n%s", args, out)
		}
	}
}
