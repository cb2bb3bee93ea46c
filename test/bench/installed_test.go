//go:build integration

package bench

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/test/e2e/harness"
)

const installedPassword = "kT7vq2Lx9RwZ4mHc8bNe"

// BenchmarkInstalled loads a host as `postroad init` makes it. Each message has its own connection with STARTTLS
// and AUTH, gets a DKIM signature, and goes to a smart host over TLS. Postfix does the same with Dovecot and OpenDKIM.
// It runs with its defaults and tuned, and the faster of the two counts.
func BenchmarkInstalled(b *testing.B) {
	s := newInstalled(b)
	relays := []relay{s.postroad(b), s.postfix(b, "default"), s.postfix(b, "tuned", tunedPostfix()...)}
	count := map[string]int{"postroad": 1500, "default": 700, "tuned": 700} // whole mixes
	fmt.Println("warming up, which is not counted:")
	for _, r := range relays {
		s.round(b, r, rounds, len(s.mix))
	}
	fmt.Println("measuring:")
	rate, cost, dovecot := make(map[string][]float64), make(map[string][]float64), make(map[string][]float64)
	for b.Loop() {
		for i := range rounds {
			for _, r := range relays {
				before := cpuSeconds(withChildren(b, s.dovecot.PID()))
				f := s.round(b, r, i, count[r.name])
				used := cpuSeconds(withChildren(b, s.dovecot.PID())) - before
				rate[r.name] = append(rate[r.name], f.relayed)
				cost[r.name] = append(cost[r.name], f.cpu)
				dovecot[r.name] = append(dovecot[r.name], used*1e6/float64(count[r.name]))
			}
		}
	}
	faster := "default"
	if median(rate["tuned"]) > median(rate["default"]) {
		faster = "tuned"
	}
	rate["postfix"], cost["postfix"] = rate[faster], cost[faster]
	compare(b, "as installed relays", "messages", rate)
	compareCPU(b, cost)
	fmt.Printf("that is the %s Postfix; Dovecot takes %.0f µs of its CPU for a message, and %.0f %% of one core\n",
		faster, median(dovecot[faster]), median(dovecot[faster])*median(rate[faster])/1e4)
}

// The benchmark's set-up works, so that it does not rot between two runs.
func TestInstalledMailIsVerified(t *testing.T) {
	s := newInstalled(t)
	s.round(t, s.postroad(t), 0, len(s.mix))
	s.round(t, s.postfix(t, "postfix"), 0, len(s.mix))
}

func TestOfficeMixHasItsMeanSize(t *testing.T) {
	mix := OfficeMix()
	if mean := len(strings.Join(mix, "")) / len(mix); mean < 92_000 || mean > 92_100 {
		t.Errorf("the mean size is %d", mean)
	}
}

// installed is what all relays of the benchmark share.
type installed struct {
	signed  *signed
	host    *host
	dovecot *harness.DovecotAuth
	mix     []string
}

// accountOf names an account for each round, because init limits an account to 2,000 recipients an hour.
func accountOf(round int) string { return fmt.Sprint("sender", round) }

// newInstalled gives the host and Dovecot the same accounts, with Postroad's default password hash.
func newInstalled(t testing.TB) *installed {
	s := &installed{signed: newSigned(t), mix: OfficeMix()}
	harness.StartDNSAt(t, 53, s.signed.zone())
	s.host = initHost(t, t.TempDir(), s.signed.sink.Address())
	keys, err := directory.HashPassword(installedPassword)
	harness.Must(t, err)
	text := base64.StdEncoding.EncodeToString
	var accounts, passwd strings.Builder
	for i := range rounds + 1 {
		fmt.Fprintf(&accounts, "---\nkind: Account\nname: %s\nspec: {password: %s, sendAs: [sender@bench.test]}\n", accountOf(i), installedPassword)
		fmt.Fprintf(&passwd, "%s:{SCRAM-SHA-256}%d,%s,%s,%s\n", accountOf(i),
			keys.GetIterations(), text(keys.GetSalt()), text(keys.GetStoredKey()), text(keys.GetServerKey()))
	}
	s.dovecot = harness.StartDovecotPasswd(t, passwd.String())
	s.host.awaitSetup()
	harness.Must(t, s.host.ctl(accounts.String(), "apply", "-f", "-"))
	return s
}

func (s *installed) postroad(t testing.TB) relay {
	harness.Must(t, s.host.ctl(harness.ReadFile(t, s.signed.keyFile), "dkim", "create", "bench.test", "--selector", "s1", "--key-file", "-"))
	harness.Must(t, s.host.ctl("", "dkim", "publish", "s1._domainkey.bench.test"))
	r := relay{name: "postroad", address: hostAddress + ":587", pids: s.host.pids}
	if *profiles != "" {
		r.metrics = s.host.serveProfiles()
	}
	return r
}

// postfix uses the very certificate and key that init has made for the node.
func (s *installed) postfix(t testing.TB, name string, settings ...string) relay {
	r := s.signed.postfixWith(t, s.dovecot, name, append(settings,
		"smtpd_tls_cert_file = "+s.host.etc("node.crt"), "smtpd_tls_key_file = "+s.host.etc("node.key"))...)
	others := r.pids
	r.pids = func() []int { return append(others(), withChildren(t, s.dovecot.PID())...) }
	return r
}

// round offers only X25519, because Postroad would otherwise choose ML-KEM, which this Postfix lacks.
func (s *installed) round(t testing.TB, r relay, round, n int) figures {
	f := r.round(t, s.signed.sink, Load{Messages: n, Mix: s.mix, Sessions: 32, PerConn: 1, To: "someone@sink.test",
		User: accountOf(round), Password: installedPassword,
		TLS: &tls.Config{InsecureSkipVerify: true, CurvePreferences: []tls.CurveID{tls.X25519}, VerifyConnection: sameHandshake}})
	s.signed.verify(t, r, n)
	return f
}

// sameHandshake keeps a relay from doing less work for TLS than the other.
func sameHandshake(c tls.ConnectionState) error {
	key := c.PeerCertificates[0].PublicKeyAlgorithm
	if c.DidResume || c.Version != tls.VersionTLS13 || key != x509.ECDSA {
		return fmt.Errorf("want a full handshake of TLS 1.3 with ECDSA, got %s with %s (resumed: %t)", tls.VersionName(c.Version), key, c.DidResume)
	}
	return nil
}
