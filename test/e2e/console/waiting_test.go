//go:build integration

package console

import (
	"fmt"
	"net/http"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/emersion/go-smtp"

	"github.com/postroad/postroad/test/e2e/harness"
)

// twoNodes has the console on inner and all mail on edge, so that each call crosses from one node to another under strict.
const twoNodes = `
{kind: Organization, name: example, spec: {security: strict, postmaster: ann@example.test, failedMail: {keep: true}}}
---
{kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test}]}}
---
{kind: RoutingGroup, name: office}
---
{kind: Server, name: inner, spec: {routingGroup: office, fqdn: inner.example.test}}
---
{kind: Server, name: edge, spec: {routingGroup: office, fqdn: edge.example.test}}
---
{kind: VirtualServer, name: inner, spec: {server: inner}}
---
{kind: VirtualServer, name: mx, spec: {server: edge, relay: {networks: [127.0.0.1/32]}, tls: {certificateFile: %q, keyFile: %q}}}
---
{kind: SMTPConnector, name: provider, spec: {routingGroup: office, localBridgeheads: [edge], addressSpaces: ["SMTP:*"], smartHosts: [%q],
  limits: {maxConnections: 3, maxRecipientsPerDay: 2}}}
---
{kind: MailRule, name: suspect, spec: {match: "sender = bank@example.net", action: hold}}
---
{kind: Recipient, name: ann, spec: {addresses: [ann@example.test], mailbox: {homeServer: edge}}}
`

const phishing = "From: Your Bank <bank@example.net>\r\nReply-To: x@evil.test\r\nTo: ann@example.test\r\nSubject: =?utf-8?q?Gesperrt=E2=80=AE?= <b>now</b>\r\n" +
	"Message-ID: <phish@example.net>\r\nMIME-Version: 1.0\r\nContent-Type: multipart/mixed; boundary=b\r\n\r\n--b\r\nContent-Type: text/html\r\n\r\n" +
	"<p>Dear customer,</p><p>sign in at <a href=\"https://evil.test/\">bank.example</a><img src=\"https://evil.test/seen\"><script>alert(1)</script>\r\n" +
	"--b\r\nContent-Type: application/zip; name=invoice.zip\r\nContent-Transfer-Encoding: base64\r\n\r\nUEsDBA==\r\n--b--\r\n"

// withProvider is an organisation that sends through a provider with limits.
type withProvider struct {
	demo
	provider *harness.Outside
	refuses  *atomic.Bool
}

func TestWaitingMail(t *testing.T) {
	d := withProvider{refuses: new(atomic.Bool)}
	d.provider = harness.StartRefusingOutside(t, func(string) error {
		if d.refuses.Load() {
			return &smtp.SMTPError{Code: 550, EnhancedCode: smtp.EnhancedCode{5, 1, 1}, Message: "No such user"}
		}
		return nil
	})
	cert := filepath.Join(t.TempDir(), "mx.crt")
	key := filepath.Join(t.TempDir(), "mx.key")
	harness.Certificate(t, "edge.example.test", cert, key)
	d.browser = harness.Chromium(t)
	d.Cluster = harness.Up(t, fmt.Sprintf(twoNodes, cert, key, d.provider.Host), "--console", "inner", "--no-restart")
	t.Run("held mail", d.judgeHeldMail)
	t.Run("failed mail", d.sendAgain)
	t.Run("numbers", d.numbersAgree)
}

func (d withProvider) judgeHeldMail(t *testing.T) {
	harness.Must(t, harness.Send(t, d.Node("edge").SMTP, "bank@example.net", phishing, "ann@example.test"))
	tab := d.person(t, "admin", "astrid")
	tab.Open("/queues/messages")
	tab.Press("Read it")
	tab.See(`Gesperrt\u202e <b>now</b>`, "x@evil.test", "bank.example <https://evil.test/>", "invoice.zip", "the mail rule suspect", "127.0.0.1")
	tab.Wait(`!document.querySelector("main img, main script, main a[href*=evil]")`)
	harness.Shows(t, time.Minute, harness.File(d.Node("edge").Log), "message_content_read", "preview")
	harness.Has(t, d.Ctl("message", "preview", "<phish@example.net>").OK(t).Stdout, "| Dear customer,", "Not shown: invoice.zip (application/zip, 4 B)")

	var page string
	tab.Eval("location.href", &page)
	operator := d.person(t, "operator", "otto")
	operator.ExpectStatus(http.StatusForbidden)
	operator.Open(page)
	operator.See("This needs the role admin")

	tab.Press("Delete")
	tab.See("Gesperrt", "From bank@example.net to ann@example.test")
	tab.Click("[name=bounce][value=no]")
	tab.Fill("[name=reason]", "phishing")
	tab.Press("Delete")
	tab.See("You have deleted 1 message")
	tab.Press("Block further mail from bank@example.net")
	tab.Wait(`document.querySelector("[name=sender]")?.value == "bank@example.net" && document.querySelector("[name=action]").value == "block"`)
}

func (d withProvider) sendAgain(t *testing.T) {
	d.refuses.Store(true)
	harness.Must(t, harness.SendLetter(t, d.Node("edge").SMTP, "ann@example.test", "scan@example.test", "Pages.", "pat@partner.test"))
	harness.Shows(t, time.Minute, func() string { return d.Ctl("queue", "messages", "failed").Stdout }, "pat@partner.test")
	d.refuses.Store(false)
	tab := d.person(t, "helpdesk", "dana")
	reloadUntil(t, tab, "/queues/messages?queue=failed", "pat@partner.test")
	tab.Wait(`[...document.querySelectorAll("[name=verb]")].map(b => b.value).join() == "resend"`)
	reloadUntil(t, tab, "/find/scan@example.test", "The failed message is kept on edge")
	tab.Press("Send again")
	tab.See("From ann@example.test to pat@partner.test")
	tab.Press("Resend")
	tab.See("You have resent 1 message")
	d.provider.Wait("pat@partner.test", "Pages.")
	tab.Open("/find/scan@example.test")
	tab.Wait(`!document.querySelector("[value=resend]")`)
}

func (d withProvider) numbersAgree(t *testing.T) {
	// The second recipient of the day uses the provider's limit up, so the mail after it waits.
	harness.Must(t, harness.SendLetter(t, d.Node("edge").SMTP, "ann@example.test", "last@example.test", "Last.", "pat@partner.test"))
	d.provider.Wait("pat@partner.test", "Last.")
	var to []string
	for i := range 50 {
		to = append(to, fmt.Sprintf("pat@d%d.partner.test", i))
	}
	for i := range 60 {
		harness.Must(t, harness.SendLetter(t, d.Node("edge").SMTP, "ann@example.test", fmt.Sprintf("news-%d@example.test", i), "News.", to...))
	}
	tab := d.admin(t)
	tab.Open("/queues")
	tab.See("3,000 deliveries", "2 of 2")
	for _, page := range []string{"/queues", "/", "/nodes"} {
		tab.Open(page)
		tab.Wait(`[...document.querySelectorAll(".figures b")].some(b => b.innerText == "60") && !/3,?000 (messages|waiting)/.test(document.body.textContent)`)
	}
	tab.See("h left (mx)")
	harness.Has(t, harness.OneLine(d.Ctl("queue", "limits").OK(t).Stdout), "connector provider edge 2, no limit 2 of 2")
	harness.Has(t, d.Ctl("queue", "freeze", "--filter", "messages > 0", "--node", "edge", "--reason", "count", "--dry-run").OK(t).Stdout, "50 queues with 60 messages")
	harness.Has(t, harness.OneLine(d.Ctl("status").Stdout), "Queued 60 messages")

	tab.Open("/")
	d.Signal(d.Endpoints().Etcd.PID, syscall.SIGKILL)
	tab.Press("Check again")
	tab.See("etcd has lost its quorum")
}
