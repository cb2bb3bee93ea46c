package vserver

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/postroad/postroad/node/mail"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// refusalsUntilTheEnd plays one client to the end of its connection, and returns the rows of
// `top devices` and the events of tracking.
func refusalsUntilTheEnd(t *testing.T, settings string, play func(*typist)) (rows, events string) {
	s := newSite(t, settings, "", func(d *Deps) {
		d.Top = func(_ trackingv1.TopTableKind, name string, _ *trackingv1.TopCounts) { rows += name + "\n" }
		d.Refused = func(e mail.Event) { events += e.Command + " <" + e.Sender + "> " + e.Detail + "\n" }
	})
	conn, err := net.Dial("tcp", s.set.Addresses()[0].Addr.String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	p := &typist{t, conn, newReader(conn)}
	if !strings.Contains(settings, "implicit") {
		p.expect("220")
	}
	play(p)
	conn.(*net.TCPConn).CloseWrite()
	io.Copy(io.Discard, conn)
	if err := s.set.Shutdown(context.Background()); err != nil {
		t.Fatal(err)
	}
	return rows, events
}

func TestEveryRefusalOfADeviceIsShownOnce(t *testing.T) {
	types := func(text string) func(*typist) { return func(p *typist) { io.WriteString(p.conn, text) } }
	startTLS := func(p *typist) { p.begin(); p.say("STARTTLS", "220") }
	distrusts := func(p *typist) { tls.Client(p.conn, &tls.Config{ServerName: "other.test"}).Handshake() }
	const implicit, rest = ", tls: {implicit: true}", "RCPT TO:<bob@example.test>\r\nDATA\r\n"
	for name, c := range map[string]struct {
		settings   string
		play       func(*typist)
		row, event string
	}{
		"no greeting":       {"", types("MAIL FROM:<a@b.test>\r\n" + rest), "no EHLO", "MAIL <a@b.test> 503 5.5.1 Send EHLO or HELO first; if this"},
		"AUTH after HELO":   {"", types("HELO c\r\nAUTH LOGIN\r\n"), "no EHLO", "AUTH <> 503"},
		"display name":      {"", types("HELO c\r\nMAIL FROM:<Core <a@b.test>>\r\n" + rest), "brackets", "MAIL <a@b.test> 501"},
		"bare LF":           {"", types("HELO c\n"), "bareLineFeeds", "UNKNOWN <> 500"},
		"bare CR":           {"", types("HELO c\rNOOP\r\n"), "500 5.5.2 at UNKNOWN", "UNKNOWN <> 500"},
		"long line":         {"", types(strings.Repeat("x", 20000) + "\r\n"), "500 5.5.2 at UNKNOWN", "UNKNOWN <> 500"},
		"no MAIL":           {"", types("HELO c\r\n" + rest), "503 5.5.1 at RCPT", "RCPT <> 503"},
		"relaying":          {"", types("HELO c\r\nMAIL FROM:<>\r\nRCPT TO:<x@y.test>\r\nDATA\r\n"), "550 5.7.1 at RCPT", "RCPT <> 550"},
		"HELO before TLS":   {", tls: {required: true}", types("HELO c\r\n"), "530 5.7.0 at HELO", "HELO <> 530"},
		"password":          {", authentication: {basicInClear: true}", types("EHLO c\r\nAUTH PLAIN " + plain("a", "b") + "\r\n"), "535 5.7.8 at AUTH", "AUTH <> 535"},
		"CR ends no line":   {", limits: {timeout: 1s}", func(p *typist) { types("HELO c\r")(p); p.expect("421") }, "421 4.4.2 at UNKNOWN", "UNKNOWN <> 421"},
		"distrust":          {"", func(p *typist) { startTLS(p); distrusts(p) }, "failed TLS handshake", "STARTTLS <> the TLS handshake failed: "},
		"no handshake":      {"", startTLS, "failed TLS handshake", "STARTTLS <> the TLS handshake failed: the client has not begun it"},
		"distrust on 465":   {implicit, distrusts, "failed TLS handshake", "CONNECT <> the TLS handshake failed: "},
		"plain text on 465": {implicit, types("EHLO c\r\n"), "failed TLS handshake", "CONNECT <> the TLS handshake failed: "},
		"silence on 465":    {implicit + ", limits: {handshakeTimeout: 50ms}", func(p *typist) { p.reply() }, "failed TLS handshake", "CONNECT <> the TLS"},
		"public address":    {", protocol: {xclientNetworks: [127.0.0.1]}", types("XCLIENT ADDR=192.0.2.1\r\nNONSENSE\r\n"), "", "UNKNOWN <> 500"},
	} {
		t.Run(name, func(t *testing.T) {
			rows, events := refusalsUntilTheEnd(t, c.settings, c.play)
			if c.row != "" {
				c.row = "127.0.0.1: " + c.row + "\n"
			}
			if rows != c.row || !strings.HasPrefix(events, c.event) || strings.Count(events, "\n") != 1 {
				t.Errorf("rows %q, want %q; events %q, want %q", rows, c.row, events, c.event)
			}
		})
	}
}

func TestRecipientWithoutADomainNamesItsAllowance(t *testing.T) {
	rows, events := refusalsUntilTheEnd(t, "", func(p *typist) {
		p.say("EHLO mfp", "250")
		p.say("MAIL FROM:<a@outside.test>", "250")
		p.say("RCPT TO:<root>", "501")
		p.say("RCPT TO:<root@>", "501")
	})
	if rows != "127.0.0.1: recipientDomain\n127.0.0.1: 501 5.1.3 at RCPT\n" || strings.Count(events, "recipientDomain: DOMAIN") != 1 {
		t.Errorf("rows:\n%sevents:\n%s", rows, events)
	}
}
