//go:build integration

package bench

import (
	"bytes"
	"crypto"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/emersion/go-msgauth/dkim"

	"github.com/postroad/postroad/test/e2e/harness"
)

// submitting is single with a user in place of the relay network, and a domain to sign for.
const submitting = `
  authentication: {required: true}
  tls: {required: true, certificateFile: %s, keyFile: %s}
  outbound: {tls: required, dnsServers: ["%s"]}
---
kind: RecipientPolicy
name: default
spec: {domains: [{domain: bench.test}]}
---
kind: Account
name: sender
spec: {password: secret, sendAs: [sender@bench.test]}
`

// BenchmarkSigned is mail as the Internet wants it: AUTH over STARTTLS, an RSA-2048 DKIM
// signature, delivery over TLS. Postfix signs with OpenDKIM and runs twice: as it comes, and
// tuned to keep TLS sessions and connections.
func BenchmarkSigned(b *testing.B) {
	s := newSigned(b)
	relays := []relay{s.postroad(b), s.postfix(b, "postfix"), s.postfix(b, "tuned", tunedPostfix()...)}
	rate, cost := make(map[string][]float64), make(map[string][]float64)
	var bare []float64
	for b.Loop() {
		for range rounds {
			bare = append(bare, s.bare(b))
			for _, r := range relays {
				n := messages
				if r.name != "postroad" {
					n /= 2 // which take half a minute
				}
				f := s.round(b, r, n)
				rate[r.name] = append(rate[r.name], f.relayed)
				cost[r.name] = append(cost[r.name], f.cpu)
			}
		}
	}
	compare(b, "signs and relays", "messages", rate)
	compareCPU(b, cost)
	fmt.Printf("ratio: to the tuned Postfix %.1f (%.0f a second), and %.1f in CPU (%.0f µs)\n", median(rate["postroad"])/median(rate["tuned"]),
		median(rate["tuned"]), median(cost["tuned"])/median(cost["postroad"]), median(cost["tuned"]))
	beyond := median(cost["postroad"]) - median(bare)
	fmt.Printf("a message costs Postroad %.0f µs beyond the bare signature of %.0f µs\n", beyond, median(bare))
	b.ReportMetric(beyond, "beyond-signature-µs")
}

// tunedPostfix keeps its TLS sessions and connections to the next hop, and never slows its clients down.
func tunedPostfix() []string {
	return []string{"smtp_tls_connection_reuse = yes", "smtp_connection_cache_destinations = static:all", "in_flow_delay = 0",
		"smtp_tls_session_cache_database = btree:${data_directory}/smtp_scache"}
}

// The row's set-up works, so that it does not rot between two runs of the benchmarks.
func TestSignedMailIsVerified(t *testing.T) {
	s := newSigned(t)
	s.round(t, s.postroad(t), 5)
	s.round(t, s.postfix(t, "postfix"), 5)
}

// signed is what all relays of the row share. One RSA key serves for DKIM and the sink's TLS.
type signed struct {
	certFile, keyFile string
	key               *rsa.PrivateKey
	record            string
	sink              *Sink
}

func newSigned(t testing.TB) *signed {
	s := &signed{certFile: filepath.Join(t.TempDir(), "cert.pem"), keyFile: filepath.Join(t.TempDir(), "key.pem")}
	harness.Certificate(t, "relay.bench.test", s.certFile, s.keyFile)
	pair, err := tls.LoadX509KeyPair(s.certFile, s.keyFile)
	if err != nil {
		t.Fatal(err)
	}
	s.key = pair.PrivateKey.(*rsa.PrivateKey)
	public, err := x509.MarshalPKIXPublicKey(s.key.Public())
	if err != nil {
		t.Fatal(err)
	}
	s.record = "v=DKIM1; k=rsa; p=" + base64.StdEncoding.EncodeToString(public)
	if s.sink, err = NewTLSSink(0, &tls.Config{Certificates: []tls.Certificate{pair}}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.sink.Close)
	return s
}

// zone publishes the DKIM key.
func (s *signed) zone() string {
	return fmt.Sprintf("s1._domainkey.bench.test. TXT %q %q\n", s.record[:255], s.record[255:])
}

func (s *signed) postroad(t testing.TB) relay {
	dns := harness.StartDNS(t, s.zone())
	_, port, _ := strings.Cut(s.sink.Address(), ":")
	c := harness.UpNotStrict(t, oneClient, strings.Replace(fmt.Sprintf(single, port), "\n  relay: {networks: [127.0.0.0/8]}\n",
		fmt.Sprintf(submitting, s.certFile, s.keyFile, dns.Address), 1), upFlags()...)
	c.Ctl("dkim", "create", "bench.test", "--selector", "s1", "--key-file", s.keyFile).OK(t)
	c.Ctl("dkim", "publish", "bench.test").OK(t)
	n := c.Node("relay")
	return relay{name: "postroad", address: n.SMTP, pids: func() []int { return []int{n.PID} }, metrics: n.Metrics}
}

// postfix has its passwords checked by Dovecot, whose CPU is not counted.
func (s *signed) postfix(t testing.TB, name string, settings ...string) relay {
	return s.postfixWith(t, harness.StartDovecotAuth(t, map[string]string{"sender": "secret"}), name, settings...)
}

func (s *signed) postfixWith(t testing.TB, dovecot *harness.DovecotAuth, name string, settings ...string) relay {
	signer := harness.StartOpenDKIM(t, "bench.test", "s1", s.keyFile, "OversignHeaders From")
	p := startPostfix(t, "unused.test", map[string]string{"sink.test": s.sink.Address()}, append(settings,
		"smtpd_milters = "+signer.Address, "smtpd_tls_security_level = encrypt", "smtp_tls_security_level = encrypt",
		"smtpd_sasl_auth_enable = yes", "smtpd_sasl_type = dovecot", "smtpd_relay_restrictions = permit_sasl_authenticated, reject",
		"smtpd_sasl_path = "+dovecot.AuthSocket())...)
	return relay{name: name, address: p.Address(), pids: func() []int { return append(p.Processes(), signer.PID) }}
}

// round verifies when the clock has stopped: the sink shares the cores with the relay.
func (s *signed) round(t testing.TB, r relay, n int) figures {
	f := r.round(t, s.sink, Load{Messages: n, Size: 16 << 10, Sessions: min(32, n), PerConn: 50, To: "someone@sink.test", User: "sender", Password: "secret",
		TLS: &tls.Config{ServerName: r.name, InsecureSkipVerify: true, ClientSessionCache: tls.NewLRUClientSessionCache(1)}})
	s.verify(t, r, n)
	return f
}

// verify checks that the sink has n messages, which came over TLS and are signed.
func (s *signed) verify(t testing.TB, r relay, n int) {
	kept := s.sink.Kept()
	if len(kept) != n {
		t.Fatalf("%s sent %d of %d messages over TLS", r.name, len(kept), n)
	}
	for _, m := range kept {
		v, err := dkim.VerifyWithOptions(bytes.NewReader(m), &dkim.VerifyOptions{LookupTXT: func(string) ([]string, error) { return []string{s.record}, nil }})
		if err != nil || len(v) != 1 || v[0].Err != nil {
			t.Fatalf("%s sent a message without one valid signature (%v):\n%.2000s", r.name, err, m)
		}
	}
}

// bare is what a signature costs alone, in microseconds.
func (s *signed) bare(t testing.TB) float64 {
	const n = 500
	start := time.Now()
	for range n {
		if _, err := rsa.SignPKCS1v15(nil, s.key, crypto.SHA256, make([]byte, crypto.SHA256.Size())); err != nil {
			t.Fatal(err)
		}
	}
	return float64(time.Since(start).Microseconds()) / n
}
