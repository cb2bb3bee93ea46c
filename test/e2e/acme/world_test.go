//go:build integration

// Package acme proves public certificates against Let's Encrypt's test authority pebble and bind9.
package acme

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/smtp"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/postroad/postroad/test/e2e/harness"
)

// TestMain runs the tests again in namespaces of their own. There the ports 53 and 80 are free, and
// no packet can leave for a real authority.
func TestMain(m *testing.M) {
	harness.Isolate(m, "nameserver "+primary+"\n", primary, secondary, public)
}

const (
	primary   = "127.0.0.53"
	secondary = "127.0.0.54" // the authority asks this one
	public    = "192.0.2.1"
	patience  = 60 * time.Second
)

const rootZone = `$TTL 1
@ SOA ns1.test. root.test. 1 3600 3600 3600 1
@ NS ns1.test.
$ORIGIN test.
shop.hoster A 192.0.2.80
ns1 A ` + primary + `
ns2 A ` + secondary + `
challenges NS ns1
challenges NS ns2
wild NS ns1
$ORIGIN example.test.
mail A ` + public + `
both A 127.0.1.1
second A 127.0.1.3
short A 127.0.2.2
proxied A 127.0.3.1
_acme-challenge.relay CNAME relay.challenges.test.
`

const challengeZone = `$TTL 1
@ SOA ns1.test. root.test. 1 3600 3600 3600 1
@ NS ns1.test.
@ NS ns2.test.
`

// wildZone gives all other names to a web hoster in the root zone, where the key may change nothing.
const wildZone = `$TTL 1
@ SOA ns1.test. root.test. 1 3600 3600 3600 1
@ NS ns1.test.
* CNAME shop.hoster.test.
_acme-challenge CNAME apex.acme
*.acme CNAME other.hoster.test.
`

// process is a peer that runs until the test ends.
type process struct{ log string }

func start(t *testing.T, cmd *exec.Cmd) process {
	t.Helper()
	p := harness.Start(t, cmd)
	t.Cleanup(func() { p.Stop() })
	return process{p.Log}
}

func (p process) count(text string) int { return strings.Count(harness.File(p.log)(), text) }

func (p process) await(t *testing.T, text string, times int) {
	t.Helper()
	harness.Eventually(t, patience, func() error {
		if n := p.count(text); n < times {
			return fmt.Errorf("%s has %q %d times, want %d", p.log, text, n, times)
		}
		return nil
	})
}

func run(t *testing.T, program string, args ...string) string {
	t.Helper()
	return harness.Command(t, "", harness.Program(t, program), args...).OK(t).Stdout
}

// nameServers has a primary that takes updates of one record and notifies nobody, and a secondary
// that therefore lags until the test notifies it.
type nameServers struct {
	secondary process
	key       string // as tsig-keygen wrote it
}

func startNameServers(t *testing.T) nameServers {
	key := run(t, "/usr/sbin/tsig-keygen", "postroad-acme")
	named := func(address, challenges, wild string) process {
		dir := t.TempDir()
		harness.WriteFile(t, filepath.Join(dir, "root"), rootZone)
		harness.WriteFile(t, filepath.Join(dir, "challenges"), challengeZone)
		harness.WriteFile(t, filepath.Join(dir, "wild"), wildZone)
		p := start(t, exec.Command(harness.Program(t, "/usr/sbin/named"), "-g", "-4", "-n", "1", "-c",
			harness.WriteFile(t, filepath.Join(dir, "named.conf"), fmt.Sprintf(`
options { directory %q; pid-file none; session-keyfile none; listen-on { %s; }; notify no; dnssec-validation no; querylog yes; };
controls { };
%s
zone "." { type primary; file "root"; };
zone "challenges.test" { %s };
zone "wild.test" { %s };
`, dir, address, key, challenges, wild))))
		harness.Eventually(t, patience, func() error {
			m, err := dns.Exchange(new(dns.Msg).SetQuestion("challenges.test.", dns.TypeSOA), address+":53")
			if err == nil && len(m.Answer) == 0 {
				return fmt.Errorf("%s has not loaded its zones: %v", address, m)
			}
			return err
		})
		return p
	}
	named(primary, `type primary; file "challenges"; allow-transfer { any; }; update-policy { grant postroad-acme name relay.challenges.test. TXT; };`,
		`type primary; file "wild"; update-policy { grant postroad-acme zonesub TXT; };`)
	return nameServers{named(secondary, `type secondary; primaries { `+primary+`; }; allow-notify { any; };`, `type primary; file "wild";`), key}
}

// authority is a running pebble.
type authority struct {
	process
	// settings are the fields of tls.acme that lead to url, and caFile has its HTTPS certificate.
	url, settings, caFile string
	roots                 *x509.CertPool
}

func startAuthority(t *testing.T, life time.Duration) authority {
	return startAuthorityAsking(t, life, secondary)
}

func startAuthorityAsking(t *testing.T, life time.Duration, nameServer string) authority {
	dir := t.TempDir()
	port := harness.Ports(t, 2)
	cert, key := filepath.Join(dir, "https.crt"), filepath.Join(dir, "https.key")
	harness.Certificate(t, "pebble.test", cert, key)
	cmd := exec.Command(harness.Binary(t, "tools/pebble"), "-dnsserver", nameServer+":53", "-config",
		harness.WriteFile(t, filepath.Join(dir, "config"), fmt.Sprintf(
			`{"pebble": {"listenAddress": "127.0.0.1:%d", "managementListenAddress": "127.0.0.1:%d", "certificate": %q, "privateKey": %q,
		"httpPort": 80, "tlsPort": 443, "keyAlgorithm": "ecdsa", "profiles": {"default": {"validityPeriod": %d}}}}`, port, port+1, cert, key, int(life.Seconds()))))
	cmd.Env = append(os.Environ(), "PEBBLE_VA_NOSLEEP=1")
	url := fmt.Sprintf("https://127.0.0.1:%d/dir", port)
	a := authority{start(t, cmd), url, fmt.Sprintf("agreeToTerms: true, url: %q", url), cert, x509.NewCertPool()}
	https := x509.NewCertPool()
	https.AppendCertsFromPEM([]byte(harness.ReadFile(t, cert)))
	client := http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: https}, DisableKeepAlives: true}}
	harness.Eventually(t, patience, func() error {
		resp, err := client.Get(fmt.Sprintf("https://127.0.0.1:%d/roots/0", port+1))
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		root, err := io.ReadAll(resp.Body)
		a.roots.AppendCertsFromPEM(root)
		return err
	})
	return a
}

// organization has one node for each tls.acme that is given.
func organization(t *testing.T, acme ...string) string {
	text := "{kind: Organization, name: example, spec: {postmaster: olav@example.test}}\n---\n" +
		"{kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test}]}}\n---\n{kind: RoutingGroup, name: oslo}\n---\n" +
		"{kind: Recipient, name: olav, spec: {addresses: [olav@example.test], mailbox: {homeServer: a}}}\n"
	for i, settings := range acme {
		name := string(rune('a' + i))
		port := harness.Ports(t, 3)
		text += fmt.Sprintf(`---
{kind: Server, name: %[1]s, spec: {routingGroup: oslo, fqdn: %[1]s.example.test, smtpAddress: "127.0.0.1:%[2]d", gossipAddress: "127.0.0.1:%[3]d", adminAddress: "127.0.0.1:%[4]d"}}
---
{kind: VirtualServer, name: %[1]s-smtp, spec: {server: %[1]s, bindings: ["127.0.0.1:%[2]d"], tls: {acme: {%[5]s}}}}
`, name, port, port+1, port+2, settings)
	}
	return text
}

// handshake returns the certificate that a node shows after STARTTLS.
func handshake(address string, config *tls.Config) (*x509.Certificate, error) {
	conn, err := net.Dial("tcp", address)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	c, err := smtp.NewClient(conn, "client.test")
	if err == nil {
		err = c.StartTLS(config)
	}
	if err != nil {
		return nil, err
	}
	state, _ := c.TLSConnectionState()
	return state.PeerCertificates[0], c.Quit()
}

// shown waits until a node shows a valid certificate of the authority for a name, other than old.
func (a authority) shown(t *testing.T, c *harness.Cluster, node, name string, old *x509.Certificate) (leaf *x509.Certificate) {
	t.Helper()
	harness.Eventually(t, patience, func() (err error) {
		if leaf, err = handshake(c.Node(node).SMTP, &tls.Config{ServerName: name, RootCAs: a.roots}); err == nil && old != nil &&
			!leaf.NotBefore.After(old.NotBefore) {
			err = fmt.Errorf("%s still shows the old certificate", node)
		}
		if err != nil {
			time.Sleep(100 * time.Millisecond) // handshakes cost more than most checks
		}
		return err
	})
	return leaf
}

// diagnosed waits until doctor's check of ACME says all these things.
func diagnosed(t *testing.T, c *harness.Cluster, texts ...string) (output string) {
	t.Helper()
	harness.Eventually(t, patience, func() error {
		output = c.Ctl("doctor", "--check", "acme-failing", "--all").Stdout
		return harness.Contains(harness.OneLine(output), texts...)
	})
	return output
}
