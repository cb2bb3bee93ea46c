package deliver

import (
	"crypto/tls"
	"net"
	"net/netip"
	"testing"

	"github.com/postroad/postroad/node/mail"
)

// expectTLS checks that so many recipients were delivered, all with the same TLS.
func (f *listFeed) expectTLS(recipients int, want mail.TLS) {
	f.t.Helper()
	if len(f.got) != recipients {
		f.t.Errorf("%d outcomes, want %d", len(f.got), recipients)
	}
	for to, o := range f.got {
		if o.Result != mail.Delivered || o.TLS != want {
			f.t.Errorf("%s: %s (%s) with the TLS %q, want %q", to, o.Result, o.Text, o.TLS, want)
		}
	}
}

// expectTLS sends three messages over each of two connections. The second resumes the session, and knows the host's faults.
func (s *provingSite) expectTLS(t *testing.T, want mail.TLS) {
	t.Helper()
	for range 2 {
		list := many(3)
		for _, m := range list {
			m.Envelope.RequireTLS = s.hop.Options.RequireTLS
		}
		feed := newFeed(t, list...)
		if err := s.agent.Serve(t.Context(), s.hop, feed); err != nil {
			t.Fatal(err)
		}
		s.dialer.wg.Wait()
		feed.expectTLS(3, want)
		if s.secure != (want != mail.ClearText) {
			t.Errorf("the host has seen TLS: %t, and the outcomes should say %q", s.secure, want)
		}
	}
}

func TestOnlyAPassedCheckCountsAsVerified(t *testing.T) {
	const encrypted, byCA = "encrypted 1.3", "verified 1.3 ca mx.x.example"
	const byDANE, byPolicy = "verified 1.3 dane mx.x.example", "verified 1.3 mta-sts mx.x.example"
	for words, want := range map[string]mail.TLS{
		"stripped": "none", "refuses": "none", "broken": "none", "none tlsa": "none", "testing broken": "none", "testing stripped": "none",

		"":                          encrypted,
		"public":                    encrypted, // nobody has looked at the certificate
		"unusable public":           encrypted,
		"tlsa unsigned-mx":          encrypted,
		"testing":                   encrypted,
		"testing public unlisted":   encrypted,
		"unusable testing public":   encrypted,
		"withdrawn public":          encrypted,
		"smart tlsa enforce public": encrypted,

		"tlsa":                     byDANE,
		"tlsa enforce unlisted":    byDANE,
		"tlsa unsigned-mx enforce": byDANE,
		"requiretls tlsa":          byDANE,
		"verified tlsa public":     byDANE,

		"enforce public":                        byPolicy,
		"testing public":                        byPolicy,
		"unusable enforce public":               byPolicy,
		"requiretls unsigned-mx enforce public": byPolicy,

		"verified public":                  byCA,
		"requiretls public":                byCA,
		"verified unusable public":         byCA,
		"verified tlsa unsigned-mx public": byCA,
		"verified testing public unlisted": byCA,
	} {
		t.Run(words, func(t *testing.T) { newProvingSite(t, words).expectTLS(t, want) })
	}
}

func TestTheVerifiedNameIsTheOneThatMatched(t *testing.T) {
	s := newProvingSite(t, "verified public")
	s.hop.Options.CertificateNames = []string{"other.example", "dot-nexthop"}
	s.conf.MaxVersion = tls.VersionTLS12
	s.expectTLS(t, "verified 1.2 ca mx.x.example")

	passwordSite(t, "smart public unsigned-mx", "x.example").expectTLS(t, "verified 1.3 ca mx.x.example")
}

func TestLMTPIsClearTextOnlyOverANetwork(t *testing.T) {
	for host, want := range map[string]mail.TLS{"192.0.2.1:24": "none", "unix:/run/lmtp": "local"} {
		feed := newFeed(t, many(2)...)
		f := &fake{}
		if err := serve(t, mail.Hop{Kind: mail.HopLMTP, Hosts: []string{host}}, feed, f.serve); err != nil {
			t.Fatal(err)
		}
		feed.expectTLS(2, want)
	}
}

// The mail comes back from the scanner, and only its next hop leaves the host.
func TestAScannerOnThisHostIsLocal(t *testing.T) {
	for host, want := range map[string]mail.TLS{"127.0.0.1:10024": "local", "192.0.2.1:10024": "none", "127.0.0.2:25": "none"} {
		feed, hop := newFeed(t, many(1)...), smartHost()
		hop.Hosts = []string{host}
		isScanner := func(ip netip.Addr) bool { return ip.String() != "127.0.0.2" }
		err := serve(t, hop, feed, new(fake).serve, func(o *Options) {
			o.Settings = func(mail.Hop) Settings { return Settings{Scanner: isScanner} }
		})
		if err != nil {
			t.Fatal(err)
		}
		feed.expectTLS(1, want)
	}
}

func TestATurnedConnectionKeepsItsTLS(t *testing.T) {
	for _, want := range []mail.TLS{"none", "encrypted 1.3"} {
		ours, theirs := net.Pipe()
		if want != mail.ClearText {
			server := tls.Server(ours, &tls.Config{Certificates: []tls.Certificate{certificate(t, "me.example")}, SessionTicketsDisabled: true})
			client := tls.Client(theirs, &tls.Config{InsecureSkipVerify: true})
			go client.Handshake()
			if err := server.Handshake(); err != nil {
				t.Fatal(err)
			}
			ours, theirs = server, client
		}
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			defer theirs.Close()
			new(fake).serve(0, theirs)
		}()
		feed := newFeed(t, many(2)...)
		if err := New(Options{Hostname: "me.example"}).ServeConn(t.Context(), ours, smartHost(), feed); err != nil {
			t.Fatal(err)
		}
		<-ended
		feed.expectTLS(2, want)
	}
}
