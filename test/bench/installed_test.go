//go:build integration

package bench

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

const (
	installedPassword = "kT7vq2Lx9RwZ4mHc8bNe"
	installedRounds   = 5
	diskSize          = 16 << 30
)

// installedLoad is one row of the published comparison.
type installedLoad struct {
	name string
	// ours and theirs are the messages of a round, for Postroad and for Postfix. They are whole mixes.
	ours, theirs int
	starttls     bool // Each message of the office mix has its own connection, and TLS in and out.
	signed       bool // The client authenticates, and the relay signs with DKIM.
}

func installedLoads() []installedLoad {
	return []installedLoad{
		{name: "Plain", ours: 20000, theirs: 2000},
		{name: "STARTTLS", ours: 4000, theirs: 1000, starttls: true},
		{name: "Signed", ours: 1900, theirs: 600, starttls: true, signed: true},
	}
}

// BenchmarkInstalled loads a host as `postroad init` makes it, and a tuned Postfix. Each has its own ext4 disk with a journal.
func BenchmarkInstalled(b *testing.B) {
	for _, load := range installedLoads() {
		b.Run(load.name, func(b *testing.B) {
			s := newInstalled(b, load)
			postroad, postfixes := s.postroad(b), s.tunedPostfixes(b)
			rate, cost := make(map[string][]float64), make(map[string][]float64)
			measure := func(r relay, round, n int) {
				f := s.round(b, r, round, n)
				rate[r.name] = append(rate[r.name], f.relayed)
				cost[r.name] = append(cost[r.name], f.cpu)
			}
			takeTurns := func(round int) {
				measure(postroad, round, load.ours)
				for _, r := range postfixes {
					measure(r, round, load.theirs)
				}
			}
			fmt.Println("warming up, which is not counted:")
			takeTurns(installedRounds)
			clear(rate)
			clear(cost)
			fmt.Println("measuring:")
			for b.Loop() {
				for round := range installedRounds {
					takeTurns(round)
				}
			}
			by := func(measured map[string][]float64) func(x, y relay) int {
				return func(x, y relay) int { return cmp.Compare(median(measured[x.name]), median(measured[y.name])) }
			}
			rate["postfix"] = rate[slices.MaxFunc(postfixes, by(rate)).name]
			cost["postfix"] = cost[slices.MinFunc(postfixes, by(cost)).name]
			compare(b, "as installed relays", "messages", rate)
			compareCPU(b, cost)
		})
	}
}

// BenchmarkAlone has the same loads without Postfix. Two builds that run it at the same time meet the same noise, so that
// their CPU times can be compared to a few per cent.
func BenchmarkAlone(b *testing.B) {
	for _, load := range installedLoads() {
		b.Run(load.name, func(b *testing.B) {
			s := newInstalled(b, load)
			postroad := s.postroad(b)
			n := load.ours / 2 / len(s.mix) * len(s.mix)
			s.round(b, postroad, installedRounds, n) // to warm up
			var cost float64
			for b.Loop() {
				for round := range installedRounds {
					cost += s.round(b, postroad, round, n).cpu
				}
			}
			b.ReportMetric(cost/float64(b.N*installedRounds), "µs/message")
		})
	}
}

// The benchmark's set-up works, so that it does not rot between two runs.
func TestInstalledMailIsVerified(t *testing.T) {
	for _, load := range installedLoads() {
		t.Run(load.name, func(t *testing.T) {
			s := newInstalled(t, load)
			for _, r := range append(s.tunedPostfixes(t), s.postroad(t)) {
				s.round(t, r, 0, len(s.mix))
			}
		})
	}
}

func TestOfficeMixHasItsMeanSize(t *testing.T) {
	mix := OfficeMix()
	if mean := len(strings.Join(mix, "")) / len(mix); mean < 92_000 || mean > 92_100 {
		t.Errorf("the mean size is %d", mean)
	}
}

// installed is what all relays of a load share.
type installed struct {
	load installedLoad
	key  dkimKey
	sink *Sink
	host *host
	mix  []string
}

// accountOf names an account for each round, because init limits an account to 2,000 recipients an hour.
func accountOf(round int) string { return fmt.Sprint("sender", round) }

func newInstalled(t testing.TB, load installedLoad) *installed {
	s := &installed{load: load, key: newDKIMKey(t), mix: OfficeMix()}
	var secure *tls.Config
	if load.starttls {
		secure = &tls.Config{Certificates: []tls.Certificate{s.key.certificate}}
	}
	var err error
	s.sink, err = sinkAt("127.0.0.1:0", 0, secure)
	harness.Must(t, err)
	t.Cleanup(s.sink.Close)
	if load.signed {
		s.sink.Keep()
	}
	harness.StartDNSAt(t, 53, s.key.zone())
	s.host = initHost(t, harness.NewDisk(t, diskSize).Dir, s.sink.Address())
	s.host.awaitSetup()
	return s
}

// postroad adds nothing to the host but accounts and a DKIM key, and those only if the load needs them.
func (s *installed) postroad(t testing.TB) relay {
	r := relay{name: "postroad", address: hostAddress + ":25", pids: s.host.pids}
	if s.load.signed {
		var accounts strings.Builder
		for i := range installedRounds + 1 {
			fmt.Fprintf(&accounts, "---\nkind: Account\nname: %s\nspec: {password: %s, sendAs: [sender@bench.test]}\n", accountOf(i), installedPassword)
		}
		harness.Must(t, s.host.ctl(accounts.String(), "apply", "-f", "-"))
		harness.Must(t, s.host.ctl(harness.ReadFile(t, s.key.file), "dkim", "create", "bench.test", "--selector", "s1", "--key-file", "-"))
		harness.Must(t, s.host.ctl("", "dkim", "publish", "s1._domainkey.bench.test"))
		r.address = hostAddress + ":587"
	}
	if *profiles != "" {
		r.metrics = s.host.serveProfiles()
	}
	return r
}

// round verifies the signatures when the clock has stopped, because the sink shares the cores with the relay.
func (s *installed) round(t testing.TB, r relay, round, n int) figures {
	l := Load{Messages: n, Size: 10 << 10, Sessions: 32, PerConn: 50, To: "someone@sink.test"}
	if s.load.starttls {
		l.Mix, l.PerConn = s.mix, 1
		// The client offers only X25519, because Postroad would otherwise choose ML-KEM, which this Postfix lacks.
		l.TLS = &tls.Config{InsecureSkipVerify: true, CurvePreferences: []tls.CurveID{tls.X25519}, VerifyConnection: sameHandshake}
	}
	if s.load.signed {
		l.User, l.Password = accountOf(round), installedPassword
	}
	f := r.round(t, s.sink, l)
	if s.load.signed {
		s.key.verify(t, r.name, s.sink.Kept(), n)
	}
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
