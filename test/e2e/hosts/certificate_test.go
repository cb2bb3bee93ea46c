//go:build integration

package hosts

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"flag"
	"fmt"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/e2e/wan"
)

// longCertificates is set by `make test-all PART=certificates`.
var longCertificates = flag.Bool("certificates", false,
	"wait until mail ports count as closed, and change the authority of three members of etcd instead of one")

// expire signs the certificate of a holder again with the authority in a folder, so that it
// ends after this time, and returns the day on which it does.
func (w *world) expire(authority, holder string, after time.Duration) (day string) {
	w.t.Helper()
	load := func(folder, name string) tls.Certificate {
		c, err := tls.LoadX509KeyPair(w.path(folder, name+".crt"), w.path(folder, name+".key"))
		harness.Must(w.t, err)
		return c
	}
	ca := load(authority, "ca")
	leaf := load("ca", holder).Leaf
	leaf.NotAfter = time.Now().Add(after)
	der, err := x509.CreateCertificate(rand.Reader, leaf, ca.Leaf, leaf.PublicKey, ca.PrivateKey)
	harness.Must(w.t, err)
	w.write(filepath.Join("ca", holder+".crt"), string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})))
	return leaf.NotAfter.UTC().Format(time.DateOnly)
}

// shows waits until a command ends with the exit code and its output matches all patterns. A
// pattern that begins with "!" must not match.
func (w *world) shows(node string, command []string, code int, patterns ...string) {
	w.t.Helper()
	harness.Eventually(w.t, 2*time.Minute, func() error {
		r := w.ctl(node, command...)
		output := r.Stdout + r.Stderr
		if r.Code != code {
			return fmt.Errorf("%v at %s ends with %d, want %d:\n%s", command, node, r.Code, code, output)
		}
		for _, p := range patterns {
			wanted := p[0] != '!'
			expr := p
			if !wanted {
				expr = p[1:]
			}
			if regexp.MustCompile(expr).MatchString(output) != wanted {
				return fmt.Errorf("%v at %s does not match %s:\n%s", command, node, p, output)
			}
		}
		return nil
	})
}

var nodeList, validate = []string{"node", "list"}, []string{"linkstate", "validate"}

// A node's certificate expires while it runs. It is warned of before, and named afterwards,
// whichever node is asked, with connections that are still open and with new ones.
func TestCertificateExpires(t *testing.T) {
	t.Parallel()
	pair := atlas{servers: []string{"paris-1", "berlin-1"}, links: []link{{a: "paris", b: "berlin", cost: 10}}}
	if *longCertificates {
		pair.servers = append(pair.servers, "berlin-2")
	}
	w := start(t, pair, func(*wan.Network) {})
	w.agree(30 * time.Second)

	t.Log("weeks before, commands warn and still succeed")
	day := w.expire("ca", "berlin-1", 20*24*time.Hour)
	etcdDay := w.expire("ca", "etcd", 21*24*time.Hour)
	warnings := []string{`berlin-1: its certificate \S+ expires on ` + day, `etcd postroad: its certificate expires on ` + etcdDay}
	w.shows("paris-1", nodeList, 0, warnings...)
	w.shows("paris-1", validate, 0, append(warnings, "WARN  no certificate has expired")...)
	w.shows("paris-1", append([]string{"-o", "json"}, validate...), 0, `"warning":\s+true`, "!CHECK_RESULT_[^P]")

	t.Log("it expires, and connections stay open")
	w.shows("berlin-1", nodeList, 0)                  // opens those of berlin-1
	harness.Eventually(t, time.Minute, func() error { // a node refuses a file that has expired before it looks
		day = w.expire("ca", "berlin-1", 3*time.Second)
		<-time.After(3 * time.Second)
		if r := w.ctl("berlin-1", nodeList...); !regexp.MustCompile(`expired on ` + day).MatchString(r.Stderr) {
			return fmt.Errorf("node list:\n%s%s", r.Stdout, r.Stderr)
		}
		return nil
	})
	named := `berlin-1: its certificate \S+ expired on ` + day
	for _, asked := range []string{"paris-1", "berlin-1"} {
		w.shows(asked, validate, 1, "FAIL  no certificate has expired", named, "!nothing can be changed")
	}

	t.Log("the connections end")
	w.node["paris-1"].kill()
	w.node["paris-1"].start()
	w.node["paris-1"].ready()
	// The mail comes first. Once paris-1 has declared berlin-1 down, it would not try the connector at all.
	l := &load{w: w}
	l.submit("paris-1", "back@hosts.test", small, "berlin-1")
	l.submit("berlin-1", "out@hosts.test", small, "paris-1")
	w.shows("paris-1", nodeList, 6, "server berlin-1: peer certificate expired "+day+"; issue it again", "!open that port")
	w.shows("berlin-1", nodeList, 6, named, "no answer from paris-1: .*server berlin-1: own certificate expired "+day)
	if !*longCertificates { // with berlin-2 the link stays up
		w.shows("paris-1", []string{"linkstate", "list"}, 6, `paris-berlin .* peer certificate expired `+day)
	}
	if *longCertificates {
		l.submit("berlin-1", "beside@hosts.test", small, "berlin-2")
		l.submit("berlin-2", "in@hosts.test", small, "berlin-1")
		w.shows("berlin-1", append([]string{"-o", "json"}, nodeList...), 6, `"reason":\s+".*own certificate expired`)
		w.shows("berlin-1", nodeList, 6, `berlin-1 +berlin +CLOSED`, "from berlin-2: .*peer certificate expired "+day+"; issue it again",
			`!berlin-2 +berlin +CLOSED`, "!open that port")
	}

	t.Log("it is issued again, and the mail that waited arrives")
	w.ca("ca", "issue", "--server", "berlin-1")
	l.arrived(2 * time.Minute)
	w.agree(2 * time.Minute)
}
