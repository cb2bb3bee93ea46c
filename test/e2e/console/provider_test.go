//go:build integration

package console

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"net/smtp"
	"path/filepath"
	"strings"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

// relayOfInit adds what `postroad init` gives a relay, and the HTTP API.
const relayOfInit = `
---
{kind: VirtualServer, name: submission, spec: {routingGroup: paris, preset: submission, bindings: [":2587"], api: {bindings: [":8587"]}}}
---
{kind: MailRule, name: one-sender, spec: {match: "connector = internet and submitter != user", action: rewrite, addresses: [{to: devices@example.test}]}}
`

func TestTheProviderAndANewApplication(t *testing.T) {
	provider := harness.StartOutside(t)
	organization := strings.Replace(fmt.Sprintf(relayOrganization, provider.Host), `["SMTP:*"]`, `["SMTP:*"], limits: {maxMessagesPerDay: 10}`, 1)
	d := demo{harness.Up(t, organization+relayOfInit, "--console", "mail"), harness.Chromium(t)}
	k := d.desk(t)
	k.Press("Provider")
	k.See("Smart host "+provider.Host, "devices@example.test", "None found in message tracking", "No mail was sent to this provider", "0 of 10 messages")

	k.Press("Send a test message")
	k.Fill("main [name=to]", "pat@partner.example")
	k.Press("Send the message")
	if from := provider.Wait("pat@partner.example", "Subject: Test message").From; from != "devices@example.test" {
		t.Errorf("the test message came from %s, and the page names devices@example.test", from)
	}
	k.Press("Track the message")
	k.See("pat@partner.example")

	k.begin("Add an application")
	k.review("name", "shop", "sender", "shop@example.test")
	k.Press("Apply")
	k.See("The Account shop was added", "STARTTLS")
	k.picture()
	var shown map[string]string
	k.Eval(`Object.fromEntries([...document.querySelectorAll(".settings [id]")].map(e => [e.id, e.textContent]))`, &shown)
	d.Settle()
	sendBySMTP(t, shown)
	if from := provider.Wait("you@example.net", "By SMTP").From; from != "shop@example.test" {
		t.Errorf("the application's message came from %s", from)
	}
	sendByAPI(t, shown)
	provider.Wait("you@example.net", "It works.")
	log := harness.File(filepath.Join(d.Data, "log", "mail.log"))()
	harness.Has(t, log+d.Ctl("directory", "log", "-o", "json").OK(t).Stdout, "console_test_message", "!"+shown["api-key"])

	viewer := d.as(t, "viewer", "vera")
	viewer.Press("Provider")
	viewer.See("accepting mail", "3 of 10 messages", "Account shop", "20%")
	viewer.Wait(`document.querySelector(".last-mail a") && !document.querySelector("a[href='/provider/test']")`)
	desk{viewer, t, k.pictures}.picture()
	viewer.ExpectStatus(http.StatusForbidden)
	for _, page := range []string{"/provider/test", "/tasks/application"} {
		viewer.Open(page)
		viewer.See("This needs the role admin")
	}
}

// trusting verifies a host by the certificate that the page has shown.
func trusting(shown map[string]string, host string) *tls.Config {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(shown["authority"]))
	return &tls.Config{RootCAs: roots, ServerName: host}
}

// sendBySMTP uses only the settings of the page.
func sendBySMTP(t *testing.T, shown map[string]string) {
	conn, err := net.Dial("tcp", net.JoinHostPort(shown["smtp-host"], shown["smtp-port"]))
	harness.Must(t, err)
	defer conn.Close()
	host := shown["smtp-host"]
	c, err := smtp.NewClient(conn, host)
	harness.Must(t, err)
	harness.Must(t, c.StartTLS(trusting(shown, host)))
	harness.Must(t, c.Auth(smtp.PlainAuth("", shown["smtp-user"], shown["api-key"], host)))
	harness.Must(t, c.Mail(shown["sender"]))
	harness.Must(t, c.Rcpt("you@example.net"))
	w, err := c.Data()
	harness.Must(t, err)
	fmt.Fprintf(w, "From: %s\r\nSubject: By SMTP\r\n\r\nHello\r\n", shown["sender"])
	harness.Must(t, w.Close())
}

func sendByAPI(t *testing.T, shown map[string]string) {
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, shown["api-url"], strings.NewReader(shown["api-body"]))
	harness.Must(t, err)
	transport := &http.Transport{TLSClientConfig: trusting(shown, req.URL.Hostname()), DisableKeepAlives: true}
	name, value, _ := strings.Cut(shown["api-header"], ": ")
	req.Header.Set(name, value)
	req.Header.Set("Content-Type", "application/json")
	answer, err := transport.RoundTrip(req)
	harness.Must(t, err)
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusAccepted {
		t.Fatalf("the API answers %s", answer.Status)
	}
}
