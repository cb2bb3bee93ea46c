package deliver

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/node/border/dane"
	"github.com/postroad/postroad/node/border/mtasts"
	"github.com/postroad/postroad/node/mail"
)

// provingSite is the domain x.example with its host mx.x.example.
type provingSite struct {
	tlsFake
	Resolver
	agent    *Agent
	dialer   pipeDialer
	hop      mail.Hop
	roots    *x509.CertPool
	signedMX bool
	records  []dane.Record
	reason   string // of the last failure
	state    tls.ConnectionState
}

func (s *provingSite) MX(context.Context, string) ([]mail.Host, error) {
	return []mail.Host{{Name: "mx.x.example", Addrs: []netip.Addr{netip.MustParseAddr("192.0.2.1")}, Secure: s.signedMX}}, nil
}

func (s *provingSite) SmartHost(ctx context.Context, name string, _ bool) ([]mail.Host, error) {
	return s.MX(ctx, name)
}

// newProvingSite makes one as the words say.
func newProvingSite(t *testing.T, words string) *provingSite {
	cert := certificate(t, "mx.x.example")
	s := &provingSite{hop: mail.Hop{Kind: mail.HopMX, Domain: "x.example"}, signedMX: true, roots: x509.NewCertPool()}
	s.conf = &tls.Config{Certificates: []tls.Certificate{cert}, VerifyConnection: func(c tls.ConnectionState) error { s.state = c; return nil }}
	s.auth = "REQUIRETLS"
	s.dialer.server = s.serve
	s.dialer.tcp = true
	policy := mtasts.Policy{MX: []string{"*.x.example"}}
	var tlsaErr, policyErr error
	answer := func(to, with string) {
		s.script = func(verb, line string) string {
			if verb == to || line == to {
				return with
			}
			return ""
		}
	}
	meaning := map[string]func(){
		"tlsa":        func() { s.records = []dane.Record{dane.RecordFor(cert.Leaf)} },
		"wrong-tlsa":  func() { s.records = []dane.Record{dane.RecordFor(certificate(t, "mx.x.example").Leaf)} },
		"unusable":    func() { s.records = []dane.Record{{Usage: 1}} },
		"servfail":    func() { tlsaErr = errors.New("SERVFAIL") },
		"unsigned-mx": func() { s.signedMX = false },
		"enforce":     func() { policy.Mode = mtasts.Enforce },
		"testing":     func() { policy.Mode = mtasts.Testing },
		"withdrawn":   func() { policy.Mode = mtasts.None },
		"unlisted":    func() { policy.MX = []string{"other.example"} },
		"no-web":      func() { policyErr = errors.New("404") },
		"public":      func() { s.roots.AddCert(cert.Leaf) },
		"stripped":    func() { s.dialer.server = s.fake.serve },
		"refuses":     func() { answer("STARTTLS", "454 4.7.0 no") },
		"521":         func() { answer("CONNECT", "521 never") },
		"broken":      func() { s.conf.Certificates = nil },
		"requiretls":  func() { s.hop.Options.RequireTLS = true },
		"none":        func() { s.hop.Options.TLS = mail.TLSNone },
		"verified":    func() { s.hop.Options.TLS = mail.TLSVerified },
		"smart": func() {
			s.hop.Kind = mail.HopSmartHost
			s.hop.Hosts = []string{"x.example"}
		},
		"direct-first": func() { s.hop.Options.Smart = []string{"[192.0.2.2]"} },
	}
	for word := range strings.FieldsSeq(words) {
		meaning[word]()
	}
	set := Settings{Resolver: s, Proofs: Proofs{
		TLSA: func(context.Context, string, int) (string, []dane.Record, error) {
			return "base.example", s.records, tlsaErr
		},
		Policy: func(context.Context, string) (mtasts.Policy, error) { return policy, policyErr },
		Failed: func(_, _ string, e *ProofError) { s.reason = e.Reason },
	}}
	s.agent = New(Options{Hostname: "me.example", Dialer: &s.dialer, TLS: &tls.Config{RootCAs: s.roots}, Settings: func(mail.Hop) Settings { return set }})
	return s
}

// send gives the status of one message, and the failure that was counted.
func (s *provingSite) send(t *testing.T) string {
	m := message(body, "u@x.example")
	m.Envelope.RequireTLS = s.hop.Options.RequireTLS
	s.reason = ""
	feed := newFeed(t, m)
	err := s.agent.Serve(t.Context(), s.hop, feed)
	s.dialer.wg.Wait()
	feed.check()
	o := feed.got["u@x.example"]
	if err != nil {
		o = connectError(t, err).Outcome
	}
	return strings.TrimSpace(o.Status.String() + " " + s.reason)
}

func TestProofs(t *testing.T) {
	for words, want := range map[string]string{
		"stripped":          "2.0.0",
		"tlsa":              "2.0.0",
		"wrong-tlsa":        "4.7.5 tlsa-invalid",
		"servfail":          "4.7.5 dnssec-invalid",
		"tlsa stripped":     "4.7.10 starttls-not-supported",
		"tlsa refuses":      "4.7.10 starttls-not-supported",
		"tlsa 521":          "4.7.10 starttls-not-supported",
		"tlsa broken":       "4.7.5 validation-failure",
		"unusable":          "2.0.0",
		"unusable stripped": "4.7.10 starttls-not-supported",

		"enforce public":          "2.0.0",
		"enforce":                 "4.7.5 certificate-not-trusted",
		"enforce public unlisted": "4.7.5 mx-mismatch",
		"enforce stripped":        "4.7.10 starttls-not-supported",
		"testing public":          "2.0.0",
		"testing":                 "2.0.0 certificate-not-trusted",
		"testing public unlisted": "2.0.0 mx-mismatch",
		"testing stripped":        "2.0.0 starttls-not-supported",
		"testing broken":          "2.0.0 starttls-not-supported",
		"withdrawn unlisted":      "2.0.0",
		"no-web":                  "2.0.0",

		"wrong-tlsa enforce public":             "4.7.5 tlsa-invalid",
		"wrong-tlsa unsigned-mx enforce public": "4.7.5 tlsa-invalid",
		"servfail enforce public":               "4.7.5 dnssec-invalid",
		"tlsa enforce unlisted":                 "2.0.0",
		"tlsa unsigned-mx enforce unlisted":     "4.7.5 mx-mismatch",
		"unusable enforce":                      "4.7.5 certificate-not-trusted",
		"unusable testing stripped":             "4.7.10 starttls-not-supported",

		"requiretls tlsa":                       "2.0.0",
		"requiretls public":                     "2.0.0",
		"requiretls unsigned-mx enforce public": "2.0.0",
		"requiretls unsigned-mx public":         "5.7.30",
		"requiretls unsigned-mx tlsa":           "5.7.30",
		"requiretls unusable":                   "5.7.30",
		"requiretls testing":                    "5.7.30",
		"requiretls wrong-tlsa public none":     "4.7.5 tlsa-invalid",
		"requiretls unsigned-mx no-web":         "4.7.5 sts-policy-fetch-error",

		"verified tlsa":              "4.7.0",
		"verified tlsa public":       "2.0.0",
		"verified wrong-tlsa public": "4.7.5 tlsa-invalid",
		"none wrong-tlsa":            "2.0.0",
		"smart wrong-tlsa enforce":   "2.0.0",
		"direct-first wrong-tlsa":    "4.7.5 tlsa-invalid",
	} {
		t.Run(words, func(t *testing.T) {
			s := newProvingSite(t, words)
			newProvingSite(t, words).checkForetells(t, want)
			for attempt := range 2 { // the second with what was learnt of the host, and its session
				if got := s.send(t); got != want || want[0] != '2' && len(s.bodies) > 0 {
					t.Errorf("attempt %d: %s with %d messages sent, want %s", attempt, got, len(s.bodies), want)
				}
			}
		})
	}
}

func TestSessionsSkipNoProof(t *testing.T) {
	s := newProvingSite(t, "tlsa")
	for _, resumed := range []bool{false, true} {
		if got := s.send(t); got != "2.0.0" || s.state.DidResume != resumed || s.state.ServerName != "base.example" {
			t.Errorf("%s, resumed %t, SNI %q", got, s.state.DidResume, s.state.ServerName)
		}
	}
	s.records[0].Data[0]++
	if got := s.send(t); got != "4.7.5 tlsa-invalid" {
		t.Errorf("after the key was withdrawn: %s", got)
	}

	s = newProvingSite(t, "enforce public")
	s.send(t)
	*s.roots = *x509.NewCertPool()
	if got := s.send(t); got != "4.7.5 certificate-not-trusted" {
		t.Errorf("after the authority was withdrawn: %s", got)
	}
}

// That other mail went to an address in the clear means nothing where a proof is due.
func TestProofAfterPlainText(t *testing.T) {
	s := newProvingSite(t, "broken")
	if got := s.send(t); got != "2.0.0" || s.secure {
		t.Fatalf("without records: %s, TLS %t", got, s.secure)
	}
	s.records = []dane.Record{{Usage: 1}}
	if got := s.send(t); got != "4.7.5 validation-failure" {
		t.Errorf("with records: %s", got)
	}
}

func TestTLSRequiredNo(t *testing.T) {
	const field = "tls-required:  NO\r\n"
	s := newProvingSite(t, "wrong-tlsa")
	strict := message(field+body, "requiretls@x.example")
	strict.Envelope.RequireTLS = true
	feed := newFeed(t, message(body, "before@x.example"), message(field+body, "one@x.example"),
		message(body+field, "body@x.example"), strict, message(field+body, "two@x.example"))
	if err := s.agent.Serve(t.Context(), s.hop, feed); err != nil {
		t.Error(err)
	}
	s.dialer.wg.Wait()
	feed.expect(map[string]string{
		"one@x.example": "delivered 2.0.0", "two@x.example": "delivered 2.0.0",
		"before@x.example": "deferred 4.7.5", "body@x.example": "deferred 4.7.5", "requiretls@x.example": "deferred 4.7.5",
	})
}

func TestOneFailureDefersFew(t *testing.T) {
	s := newProvingSite(t, "tlsa refuses")
	feed := newFeed(t, many(10*maxPostponement)...)
	if err := s.agent.Serve(t.Context(), s.hop, feed); err != nil || len(feed.check()) != maxPostponement {
		t.Errorf("%d deferred, error %v", len(feed.check()), err)
	}
	s.dialer.wg.Wait()
}

func TestInspectSilentHost(t *testing.T) {
	s := newProvingSite(t, "tlsa")
	s.dialer.server = func(_ int, c net.Conn) { _, _ = c.Read(make([]byte, 1)) }
	ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	hosts, _ := s.MX(ctx, "")
	if got := s.agent.Inspect(ctx, s.hop, hosts); len(got) != 1 || got[0].Needs != ProofDANE || got[0].Has != "unknown" || s.reason != "" {
		t.Errorf("%+v, counted as %q", got, s.reason)
	}
	s.dialer.wg.Wait()
}

func TestADomainWithoutAPolicyIsNotInspected(t *testing.T) {
	hosts := []mail.Host{{Name: "mx.x.example", Addrs: []netip.Addr{netip.MustParseAddr("192.0.2.1")}}}
	for words, want := range map[string]int{"": 0, "enforce": 1, "no-web": 1} {
		s := newProvingSite(t, words)
		set := s.agent.opts.Settings(s.hop)
		set.Proofs.TLSA = nil
		s.agent.opts.Settings = func(mail.Hop) Settings { return set }
		if got := s.agent.Inspect(t.Context(), s.hop, hosts); len(got) != want {
			t.Errorf("%q: %+v", words, got)
		}
		s.dialer.wg.Wait()
	}
}
