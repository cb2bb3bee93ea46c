//go:build integration

package graph

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/standin"
)

// smartHost returns another way out, and a connector that leads there.
func smartHost(t *testing.T, name, space string) (*harness.Outside, string) {
	o := harness.StartOutside(t)
	return o, fmt.Sprintf(`- {kind: SMTPConnector, name: %s, spec: {routingGroup: oslo, addressSpaces: [%s], smartHosts: ["%s"]}}`+"\n", name, space, o.Host)
}

func TestOnlyTheRecipientsOfAnAttemptGetTheMail(t *testing.T) {
	w := newWorld(t)
	branch, toBranch := smartHost(t, "branch", `"SMTP:branch.test"`)
	c := harness.Up(t, oneRelay+w.connector()+toBranch+`
- {kind: Recipient, name: ann, spec: {addresses: [ann@example.test], contact: {targetAddress: ann@a.test}}}
- {kind: Recipient, name: bob, spec: {addresses: [bob@example.test], contact: {targetAddress: bob@b.test}}}
- {kind: Recipient, name: team, spec: {addresses: [team@example.test], group: {members: [ann, bob, olav]}}}
- {kind: MailRule, name: staging, spec: {match: "recipient ~ *@customer.test", action: redirect, to: tester@a.test}}
`)

	send(t, c, "domains", "To: Pat <"+pat+">, sam@b.test\nCc: kim@c.test\nBcc: blind@d.test\n", pat, "sam@b.test", "kim@c.test", "blind@d.test")
	harness.Has(t, w.takes(t, "domains", pat, "sam@b.test", "kim@c.test", "blind@d.test"), `To: "Pat" <`+pat+">,\r\n <sam@b.test>\r\nCc: <kim@c.test>", "!blind@", "!Original")
	shows(t, c, "track follow domains@example.test", "handed over", "request-id", "verified 1.3 (ca: ")

	send(t, c, "redirect", "To: ceo@customer.test\n", "ceo@customer.test")
	harness.Has(t, w.takes(t, "redirect", "tester@a.test"), "X-Postroad-Original-To: ceo@customer.test")

	send(t, c, "group", "To: team@example.test\n", "team@example.test")
	harness.Has(t, w.takes(t, "group", "ann@a.test", "bob@b.test"), "!ann@", "!bob@")

	send(t, c, "split", "To: "+pat+", eva@branch.test\n", pat, "eva@branch.test")
	w.takes(t, "split", pat)
	branch.Wait("eva@branch.test", "To: "+pat+", eva@branch.test")

	// Graph refuses the whole call and the first half of it, so Pat's copy bounces and Sam's leaves.
	invalid := standin.GraphError{Status: 400, Code: "ErrorInvalidRecipients"}
	w.Fail(invalid, invalid)
	send(t, c, "resend", "To: "+pat+", sam@partner.test\n", pat, "sam@partner.test")
	w.takes(t, "resend", "sam@partner.test")
	shows(t, c, "message resend --all --all-nodes --dry-run", "1 message for 1 recipient")
	c.Ctl("message", "resend", "--all", "--all-nodes", "--yes").OK(t)
	harness.Eventually(t, patience, func() error {
		if all := w.messages("resend"); len(all) != 2 || !slices.Equal(all[1].To, []string{pat}) {
			return fmt.Errorf("the copies are %+v", all)
		}
		return nil
	})

	shows(t, c, "route explain "+pat, standin.GraphHost, "by HTTPS", "OAuth token", "no DKIM signature")
	shows(t, c, "probe smtp "+pat, "GET https://graph.microsoft.com/v1.0/", "Only a message shows", "!accepts the sender")
	shows(t, c, "doctor --check smart-host,smart-host-name,smart-host-tls,smart-host-login,resolver", "!FAIL", "!"+standin.GraphHost)
}

func peakMemory(t *testing.T, pid int) (octets int) {
	kib, err := strconv.Atoi(regexp.MustCompile(`VmHWM:\s*(\d+)`).FindStringSubmatch(harness.ReadFile(t, fmt.Sprintf("/proc/%d/status", pid)))[1])
	harness.Must(t, err)
	return kib << 10
}

func TestAScanIsStreamedThroughAProxy(t *testing.T) {
	w := newWorld(t)
	c := harness.Up(t, oneRelay+w.connector())
	send(t, c, "small", "", pat)
	w.takes(t, "small", pat)
	before := peakMemory(t, c.Node("relay").PID)

	var scan strings.Builder
	for line := 0; scan.Len() < 30e6; line++ {
		fmt.Fprintf(&scan, "%076d\r\n", line)
	}
	w.Tokens.Revoke() // The first call is refused before its body.
	harness.Must(t, c.Send("relay", mailbox, "scan@example.test", scan.String(), pat))
	if !strings.HasSuffix(w.takes(t, "scan@example.test", pat), "\r\n\r\n"+scan.String()+"\r\n") {
		t.Error("the scan has changed")
	}
	grown := peakMemory(t, c.Node("relay").PID) - before
	t.Logf("the node's memory has grown by %d KiB", grown>>10)
	if grown > scan.Len()*2/3 {
		t.Errorf("the node's memory has grown by %d octets, so it has held the scan", grown)
	}

	harness.Must(t, harness.Send(t, c.Node("relay").SMTP, "olav@example.test",
		harness.Letter(mailbox, pat, "huge@example.test", scan.String()+scan.String()[:18e6]), pat))
	harness.Has(t, c.WaitMail(patience, "relay", "olav@example.test", "Graph HTTP 413"), "Status: 5.3.4")
	shows(t, c, "doctor --check smart-host-size", "WARN", "413", "maxMessageSize")
}

func TestTheBandwidthCountsTheEncodedCall(t *testing.T) {
	w := newWorld(t)
	c := harness.Up(t, oneRelay+strings.Replace(w.connector(), "preset:", "bandwidth: 800kbit/s, preset:", 1))
	harness.Must(t, c.Send("relay", mailbox, "paced@example.test", strings.Repeat(strings.Repeat("x", 73)+"\r\n", 6000), pat))
	w.takes(t, "paced@example.test", pat)
	// The call has 600 kB, which need six seconds. A busy machine only makes it slower.
	if took := w.Accepted()[0].At.Sub(w.Calls()[0]); took < 3*time.Second {
		t.Errorf("the call has taken only %v", took)
	}
}

func TestEachCureEndsItsHold(t *testing.T) {
	w := newWorld(t)
	c := harness.Up(t, oneRelay+w.connector())
	cured := func(subject string) {
		t.Helper()
		harness.Eventually(t, patience, func() error {
			c.Ctl("queue", "retry")
			return harness.Contains(fmt.Sprint(w.messages(subject)), subject)
		})
		w.takes(t, subject, pat)
		shows(t, c, "doctor --check provider-hold", "!FAIL")
	}
	patch := func(field string) { c.Change("patch", "SMTPConnector", "internet", field).OK(t) }

	w.AssignRole(false)
	send(t, c, "role", "", pat)
	shows(t, c, "doctor --check provider-hold", "ErrorAccessDenied", "Application Mail.Send", "No message bounced")
	w.AssignRole(true)
	cured("role")

	patch("credentials.user=alias@example.test")
	send(t, c, "user", "", pat)
	shows(t, c, "doctor --check provider-hold", "HTTP 404", "user principal name")
	patch("credentials.user=" + mailbox)
	cured("user")

	patch("credentials.oauth.scope=https://outlook.office365.com/.default")
	send(t, c, "scope", "", pat)
	shows(t, c, "doctor --check provider-hold", "HTTP 401", "credentials.oauth.scope out")
	patch("credentials.oauth.scope=")
	cured("scope")

	harness.Must(t, c.Send("relay", "scan@mfp3.local", "sender@mfp3.local", "A page.", pat))
	shows(t, c, "doctor --check provider-hold", "ErrorSendAsDenied", "MailRule")
	c.Apply("{kind: MailRule, name: one-sender, spec: {match: connector = internet, action: rewrite, addresses: [{to: " + mailbox + "}]}}").OK(t)
	cured("sender@mfp3.local")
}

func TestASpareConnectorTakesOverWhileGraphFails(t *testing.T) {
	w := newWorld(t)
	spare, toSpare := smartHost(t, "spare", `"SMTP:*;50"`)
	c := harness.Up(t, oneRelay+w.connector()+toSpare)
	w.Fail(slices.Repeat([]standin.GraphError{{Status: 503, Code: "ServiceUnavailable"}}, 10_000)...)
	for n := range 5 {
		send(t, c, fmt.Sprint("outage", n), "", fmt.Sprintf("pat%d@partner%[1]d.test", n))
	}
	for n := range 5 {
		spare.Wait(fmt.Sprintf("pat%d@partner%[1]d.test", n), "outage")
	}

	w.Fail()
	sent := 0
	harness.Eventually(t, 2*patience, func() error {
		if len(w.Accepted()) > 0 {
			return nil
		}
		sent++
		send(t, c, fmt.Sprint("afterwards", sent), "", pat)
		return fmt.Errorf("Graph has got none of %d later messages", sent)
	})
}

// Graph sends each message although it answers 504, or closes the connection.
func TestBridgeheadsDoNotPassOnMailThatMayHaveLeft(t *testing.T) {
	const messages = 8
	w := newWorld(t)
	c := harness.Up(t, oneRelay+secondServer+w.connector())
	w.Fail(append(slices.Repeat([]standin.GraphError{{Status: 504, Sends: true}}, messages-1), standin.GraphError{Sends: true})...)
	for n := range messages {
		send(t, c, fmt.Sprint("doubt", n), "", fmt.Sprintf("pat%d@partner%[1]d.test", n))
	}
	w.takes(t, "doubt0", "pat0@partner0.test")
	time.Sleep(10 * time.Second) // A degraded link would have moved its mail by now.
	for n := range messages {
		w.takes(t, fmt.Sprint("doubt", n), fmt.Sprintf("pat%d@partner%[1]d.test", n))
	}
}

func TestDoctorNamesAProxyThatRefuses(t *testing.T) {
	w := newWorld(t)
	t.Setenv("HTTPS_PROXY", strings.Replace(os.Getenv("HTTPS_PROXY"), "sesame", "mistyped", 1))
	c := harness.Up(t, oneRelay+w.connector())
	shows(t, c, "doctor --check smart-host", "FAIL", "through the proxy 127.0.0.1", "password in HTTPS_PROXY", "!mistyped")
}

// A node of the previous release sends through Graph, and knows sender policies, so apply does not warn of it.
func TestThePreviousReleaseKnowsGraphAndSenderPolicies(t *testing.T) {
	w := newWorld(t)
	c := harness.Up(t, oneRelay+secondServer)
	c.Terminate(c.Node("second").PID)
	c.StartNodeAsPrevious("second")
	applied := c.AtNode("relay", strings.Replace(w.connector(), "preset:", "localBridgeheads: [second], preset:", 1), "apply", "-f", "-").OK(t)
	harness.Has(t, harness.OneLine(applied.Stdout+applied.Stderr), "!does not know it")

	c.Settle()
	harness.Must(t, c.Send("relay", mailbox, "relayed@example.test", "A page.", pat))
	w.takes(t, "relayed@example.test", pat)

	withPolicy := strings.Replace(w.connector(), "preset:", "senderPolicy: {replaceWith: "+mailbox+"}, preset:", 1)
	applied = c.AtNode("relay", withPolicy, "apply", "-f", "-").OK(t)
	harness.Has(t, harness.OneLine(applied.Stdout+applied.Stderr), "changed", "!does not know it")
}
