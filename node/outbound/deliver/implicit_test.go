package deliver

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/node/mail"
)

func TestImplicitTLS(t *testing.T) {
	cert := certificate(t, "smart.example")
	conf := &tls.Config{Certificates: []tls.Certificate{cert}}
	for name, c := range map[string]struct {
		host    string
		options mail.HopOptions
		speaks  string // "implicit", "starttls" or "clear"
		trusted bool
		fails   string // words of the error; "": delivered
	}{
		"port 465":             {host: "smart.example:465", speaks: "implicit"},
		"outbound.port":        {host: "[smart.example]", options: mail.HopOptions{Port: 465}, speaks: "implicit"},
		"another port":         {host: "smart.example:2465", options: mail.HopOptions{ImplicitTLS: true}, speaks: "implicit"},
		"verified":             {host: "smart.example:465", options: mail.HopOptions{TLS: mail.TLSVerified}, speaks: "implicit", trusted: true},
		"not verified":         {host: "smart.example:465", options: mail.HopOptions{TLS: mail.TLSVerified}, speaks: "implicit", fails: "unknown authority"},
		"STARTTLS on 465":      {host: "smart.example:465", speaks: "starttls"},
		"never in the clear":   {host: "smart.example:465", speaks: "clear", fails: "set `tls: none`"},
		"tls none":             {host: "smart.example:465", options: mail.HopOptions{TLS: mail.TLSNone}, speaks: "clear"},
		"the setting is wrong": {host: "smart.example:587", options: mail.HopOptions{ImplicitTLS: true}, speaks: "starttls", fails: "remove implicitTls"},
	} {
		t.Run(name, func(t *testing.T) {
			f := &tlsFake{conf: conf, auth: "AUTH PLAIN"}
			hop := mail.Hop{Kind: mail.HopSmartHost, Hosts: []string{c.host}, Options: c.options}
			server := f.serve
			switch c.speaks {
			case "implicit":
				f.ext, f.script = []string{"AUTH PLAIN", "STARTTLS"}, func(_, line string) string { return f.saslStep(line) }
				server = func(n int, c net.Conn) { f.fake.serve(n, tls.Server(c, conf)) }
				hop = withAccount(t, hop)
			case "clear":
				server = f.fake.serve
			}
			feed := newFeed(t, many(1)...)
			err := serveBy(t, &pipeDialer{server: server, tcp: true}, hop, feed, func(o *Options) {
				o.TLS = &tls.Config{RootCAs: x509.NewCertPool()}
				o.Timeouts.Greeting = 20 * time.Second
				if c.trusted {
					o.TLS.RootCAs.AddCert(cert.Leaf)
				}
			})
			if c.fails != "" {
				if e := connectError(t, err); !strings.Contains(e.Error(), c.fails) || !e.Temporary {
					t.Errorf("%v; want %q, temporary", e, c.fails)
				}
				return
			}
			feed.expect(map[string]string{"u0@x.example": "delivered 2.0.0"})
			switch {
			case c.speaks == "clear":
				feed.expectTLS(1, mail.ClearText)
			case c.trusted:
				feed.expectTLS(1, "verified 1.3 ca smart.example")
			default:
				feed.expectTLS(1, "encrypted 1.3")
			}
			if err != nil || slices.Contains(f.lines, "STARTTLS") != (c.speaks == "starttls") || c.speaks == "implicit" && len(f.sasl) != 1 {
				t.Errorf("%v, dialog %q", err, f.lines)
			}
		})
	}
}
