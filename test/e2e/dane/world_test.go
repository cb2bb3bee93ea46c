//go:build integration

// Package dane proves DANE and MTA-STS in a small Internet of its own: a signed root zone in
// bind9, read through unbound, Postfix as the other side, and a web server for policies.
package dane

import (
	"crypto/sha256"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/postroad/postroad/test/e2e/harness"
)

// TestMain runs the tests again in namespaces of their own. There the ports 25, 53 and 443 are
// free, no packet can leave, and resolv.conf can name the test's resolver.
func TestMain(m *testing.M) {
	harness.Isolate(m, "nameserver 127.0.0.1\noptions trust-ad\n", remoteResolver)
}

const (
	authoritative  = "127.0.0.53"
	remoteResolver = "192.0.2.53" // unbound too, at an address that is not loopback
	patience       = 30 * time.Second
)

// world is the folder with the keys and zones.
type world struct {
	t       *testing.T
	dir     string
	anchor  string   // file with the key of the root zone
	running []func() // stop the name servers
}

func newWorld(t *testing.T) *world {
	w := &world{t: t, dir: t.TempDir()}
	w.anchor = w.path(strings.TrimSpace(w.run("dnssec-keygen", "-K", w.dir, "-a", "ECDSAP256SHA256", "-f", "KSK", ".")) + ".key")
	w.certificate("ca")
	return w
}

func (w *world) path(name string) string { return filepath.Join(w.dir, name) }

func (w *world) run(program string, args ...string) string {
	w.t.Helper()
	return harness.Command(w.t, "", harness.Program(w.t, program), args...).OK(w.t).Stdout
}

func (w *world) write(name, text string) string {
	w.t.Helper()
	return harness.WriteFile(w.t, w.path(name), text)
}

// certificate makes NAME.key and NAME.crt: the authority's, or with hosts a chain from it.
func (w *world) certificate(name string, hosts ...string) (cert, key string) {
	key = w.path(name + ".key")
	args := []string{"req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=" + name, "-keyout", key}
	issuer := ""
	if len(hosts) > 0 {
		args = append(args, "-CA", w.path("ca.crt"), "-CAkey", w.path("ca.key"),
			"-addext", "basicConstraints=CA:FALSE", "-addext", "subjectAltName=DNS:"+strings.Join(hosts, ",DNS:"))
		issuer = w.run("openssl", "x509", "-in", w.path("ca.crt"))
	}
	return w.write(name+".crt", w.run("openssl", args...)+issuer), key
}

// digest is that of a public key, as OpenSSL encodes it.
func (w *world) digest(name string) string {
	return fmt.Sprintf("%x", sha256.Sum256([]byte(w.run("openssl", "pkey", "-in", w.path(name+".key"), "-pubout", "-outform", "DER"))))
}

// serve starts the name servers anew, with records for the signed root zone and for the zone
// unsigned.test. The TLSA record of mx.bogus.test is changed after it was signed.
func (w *world) serve(signed, unsigned string) {
	for _, stop := range w.running {
		stop()
	}
	const head = "$TTL 5\n@ SOA ns.test. root.test. 1 60 60 60 5\n@ NS ns.test.\n"
	zone := w.write("root", head+"$ORIGIN test.\nns A "+authoritative+"\nunsigned NS ns\n"+signed)
	text := w.run("dnssec-signzone", "-S", "-z", "-K", w.dir, "-d", w.dir, "-O", "full", "-o", ".", "-f", "-", zone)
	w.write("root.signed", regexp.MustCompile(`(mx\.bogus\.test\.\s.*TLSA\s+)2 1 1`).ReplaceAllString(text, "${1}3 1 1"))
	w.write("unsigned", head+unsigned)
	w.run("ip", "address", "replace", authoritative, "dev", "lo") // named listens on no other
	w.start(authoritative, "/usr/sbin/named", "-g", "-4", "-n", "1", "-c", w.write("named.conf", fmt.Sprintf(`
options { directory %q; pid-file none; session-keyfile none; listen-on { %s; }; recursion no; notify no; dnssec-validation no; };
controls { };
zone "." { type primary; file "root.signed"; };
zone "unsigned.test" { type primary; file "unsigned"; };
`, w.dir, authoritative)))
	w.start("127.0.0.1", "/usr/sbin/unbound", "-d", "-c", w.write("unbound.conf", fmt.Sprintf(`
server:
  interface: 127.0.0.1
  interface: %s
  access-control: 0.0.0.0/0 allow
  username: ""
  chroot: ""
  pidfile: ""
  use-syslog: no
  do-ip6: no
  do-not-query-localhost: no
  infra-cache-min-rtt: 3000
  local-zone: "test." nodefault
  trust-anchor-file: %q
stub-zone:
  name: "."
  stub-addr: %s
`, remoteResolver, w.anchor, authoritative)))
}

// start runs a name server, and waits until it answers for both zones.
func (w *world) start(address, program string, args ...string) {
	w.running = append(w.running, harness.Start(w.t, exec.Command(harness.Program(w.t, program), args...)).Kill)
	for _, zone := range []string{".", "unsigned.test."} {
		harness.Eventually(w.t, patience, func() error {
			m, err := dns.Exchange(new(dns.Msg).SetQuestion(zone, dns.TypeSOA), address+":53")
			if err == nil && len(m.Answer) == 0 {
				err = fmt.Errorf("%s answers %v", program, m)
			}
			return err
		})
	}
}
