//go:build integration

package acme

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/postroad/postroad/test/e2e/harness"
)

const (
	quarter = 90 * 24 * time.Hour
	issued  = "Issued certificate"
	ordered = "Added order"
)

func TestACME(t *testing.T) {
	ns := startNameServers(t)
	for name, test := range map[string]func(*testing.T){
		"shared names": sharedNames,
		"renewal":      renewal,
		"failure":      failure,
		"dynamic DNS":  ns.dynamicUpdate,
		"wildcard":     ns.wildcardAlias,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t)
		})
	}
}

func tlsa(name string, leaf *x509.Certificate) string {
	return fmt.Sprintf("_25._tcp.%s. IN TLSA 3 1 1 %x", name, sha256.Sum256(leaf.RawSubjectPublicKeyInfo))
}

// The nodes a and b race for the name "both". The name "second" leads to c, which cannot order it.
func sharedNames(t *testing.T) {
	ca := startAuthority(t, quarter)
	names := func(list, address, caFile string) string {
		return fmt.Sprintf(`%s, names: [%s], httpBinding: "%s:80", caFile: %s`, ca.settings, list, address, caFile)
	}
	c := harness.Up(t, organization(t, names("both.example.test, second.example.test", "127.0.1.1", ca.caFile),
		names("both.example.test", "127.0.1.2", ca.caFile), names("second.example.test", "127.0.1.3", "/missing.crt")))
	if a, b := ca.shown(t, c, "a", "both.example.test", nil), ca.shown(t, c, "b", "both.example.test", nil); !a.Equal(b) {
		t.Error("the nodes show different certificates")
	}
	ca.shown(t, c, "c", "second.example.test", nil)
	ca.shown(t, c, "a", "second.example.test", nil)
	if n := ca.count(issued); n != 2 {
		t.Errorf("the authority issued %d certificates for two names", n)
	}
	diagnosed(t, c, "second.example.test", "cannot be renewed", "/missing.crt")
	presents(t, c, "b", "both.example.test")

	fetch := func(cert, key string) harness.Result {
		return harness.Command(t, "", harness.Binary(t, "tools/grpcurl"), "-insecure", "-cert", cert, "-key", key,
			"-import-path", filepath.Join(harness.Root(t), "proto"), "-proto", "postroad/acme/v1/acme.proto",
			"-d", `{"name": "both.example.test"}`, c.Node("a").Admin, "postroad.acme.v1.ACMEService/Fetch")
	}
	asNode := func(name string) harness.Result {
		field := func(key string) string {
			path := regexp.MustCompile(`(?m)^\s+` + key + `: (.*)$`).FindStringSubmatch(harness.ReadFile(t, c.Node(name).Config))[1]
			if !filepath.IsAbs(path) {
				path = filepath.Join(filepath.Dir(c.Node(name).Config), path)
			}
			return path
		}
		return fetch(field("cert"), field("key"))
	}
	if r := asNode("b"); !strings.Contains(r.Stdout, "PRIVATE KEY") {
		t.Errorf("a node of the name gets no key: %s", r.Stderr)
	}
	admin := c.Endpoints().Admin
	for who, r := range map[string]harness.Result{"a node without the name": asNode("c"), "an administrator": fetch(admin.Cert, admin.Key)} {
		if r.Stdout != "" || !strings.Contains(r.Stderr, "PermissionDenied") {
			t.Errorf("%s is not refused: %s", who, r.Stderr)
		}
	}
}

// The name leads to b, which can order only after a has stopped.
func renewal(t *testing.T) {
	const name = "short.example.test"
	ca := startAuthority(t, 8*time.Second)
	later := filepath.Join(t.TempDir(), "later.crt")
	settings := ca.settings + `, names: [` + name + `], httpBinding: "%s:80", caFile: %s`
	c := harness.Up(t, organization(t, fmt.Sprintf(settings, "127.0.2.1", ca.caFile), fmt.Sprintf(settings, "127.0.2.2", later)))
	first := ca.shown(t, c, "a", name, nil)
	published := c.Ctl("tls", "publish", "example.test", "--mx", name)
	renewed := ca.shown(t, c, "b", name, first)
	ca.await(t, "is a replacement of", 1)

	c.Signal(c.Node("a").PID, syscall.SIGTERM) // `postroad up` would restart a killed node
	process{c.Node("a").Log}.await(t, `"event":"stopped"`, 1)
	harness.WriteFile(t, later, harness.ReadFile(t, ca.caFile))
	process{c.Node("b").Log}.await(t, "acme_certificate_issued", 1)
	last := ca.shown(t, c, "b", name, renewed)
	again := c.Ctl("tls", "publish", "example.test", "--mx", name)
	if want := tlsa(name, first); tlsa(name, renewed) != want || tlsa(name, last) != want {
		t.Error("a renewal has changed the key")
	}
	for _, r := range []harness.Result{published, again} {
		if !strings.Contains(r.Stdout, tlsa(name, first)) || strings.Count(r.Stdout, "IN TLSA") != 1 || strings.Contains(r.Stderr, "--reuse-key") {
			t.Errorf("tls publish does not show just the record %s:\n%s%s", tlsa(name, first), r.Stdout, r.Stderr)
		}
	}
}

// Nothing listens on port 80 until a web server forwards the challenges.
func failure(t *testing.T) {
	const name = "proxied.example.test"
	ca := startAuthority(t, quarter)
	key := filepath.Join(t.TempDir(), "own.key")
	run(t, "openssl", "ecparam", "-name", "prime256v1", "-genkey", "-out", key)
	c := harness.Up(t, organization(t, fmt.Sprintf(`%s, names: [%s], httpBinding: "127.0.3.1:8402", caFile: %s, keyFile: %s`, ca.settings, name, ca.caFile, key)))
	said := []string{"has no public certificate yet", "connection refused", "its port 80", "The next order is on"}
	diagnosed(t, c, said...)
	if leaf, err := handshake(c.Node("a").SMTP, &tls.Config{ServerName: name, InsecureSkipVerify: true}); err != nil || leaf.VerifyHostname(name) == nil {
		t.Errorf("the node does not show its own certificate meanwhile: %v", err)
	}
	if r := c.Ctl("tls", "publish", "example.test", "--mx", name); strings.Contains(r.Stdout, "IN TLSA") || !strings.Contains(r.Stderr, "still waits") {
		t.Errorf("tls publish does not hold the record back:\n%s%s", r.Stdout, r.Stderr)
	}
	if metrics := run(t, "curl", "-s", "http://"+c.Node("a").Metrics+"/metrics"); !strings.Contains(metrics, `postroad_acme_failing{name="`+name+`"} 1`) {
		t.Error("the metric does not show the failure")
	}

	c.Kill("a") // `postroad up` starts it again
	process{c.Node("a").Log}.await(t, "acme_failed", 2)
	output := diagnosed(t, c, said...)
	waitFile := regexp.MustCompile(`rm '?(/.*attempt\.json)`).FindStringSubmatch(output)[1]
	if record := harness.ReadFile(t, waitFile); ca.count(ordered) != 1 && !strings.Contains(record, `"failures": 2`) { // a slow machine outlasts the first wait
		t.Errorf("the restart has caused another order: %s", record)
	}

	l := harness.Listen(t, "127.0.3.1:80")
	go func() {
		_ = http.Serve(l, httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: "127.0.3.1:8402"}))
	}()
	harness.Must(t, os.Remove(waitFile))
	leaf := ca.shown(t, c, "a", name, nil)
	if run(t, "openssl", "pkey", "-in", key, "-pubout", "-outform", "DER") != string(leaf.RawSubjectPublicKeyInfo) {
		t.Error("the certificate is not for the key of keyFile")
	}
	diagnosed(t, c, "All certificates by ACME have arrived")
	stored := filepath.Join(filepath.Dir(waitFile), "certificate.pem")
	if run(t, "openssl", "pkey", "-in", stored, "-pubout") != run(t, "openssl", "x509", "-in", stored, "-pubkey", "-noout") {
		t.Error("OpenSSL does not find the key and its certificate in the stored file")
	}
}

// The challenge is an alias into another zone, whose secondary server lags.
func (ns nameServers) dynamicUpdate(t *testing.T) {
	const record = "relay.challenges.test"
	ca := startAuthority(t, quarter)
	key := harness.WriteFile(t, filepath.Join(t.TempDir(), "acme.tsig"), run(t, "/usr/sbin/tsig-keygen", "postroad-acme"))
	c := harness.Up(t, organization(t, fmt.Sprintf(`%s, names: ["*.relay.example.test"], caFile: %s, dnsUpdate: {tsigKeyFile: %s}`, ca.settings, ca.caFile, key)))
	output := diagnosed(t, c, "did not accept the update of "+record, "BADSIG", "the same TSIG key")

	harness.WriteFile(t, key, ns.key)
	harness.Must(t, os.Remove(regexp.MustCompile(`rm '?(/.*attempt\.json)`).FindStringSubmatch(output)[1]))
	ns.secondary.await(t, "query: "+record+" IN TXT", 2)
	if ca.count("Pulled a task") != 0 {
		t.Error("the node had the authority validate before the secondary server had the record")
	}
	if _, err := dns.Exchange(new(dns.Msg).SetNotify("challenges.test."), secondary+":53"); err != nil {
		t.Fatal(err)
	}
	ca.shown(t, c, "a", "any.relay.example.test", nil)
	if m, err := dns.Exchange(new(dns.Msg).SetQuestion(record+".", dns.TypeTXT), primary+":53"); err != nil || len(m.Answer) > 0 {
		t.Errorf("the record was not removed: %v %v", m, err)
	}
}

// A wildcard CNAME covers the challenge of one name. The challenge of the other is an alias on purpose,
// and a wildcard covers its target. The authority finds both records.
func (ns nameServers) wildcardAlias(t *testing.T) {
	ca := startAuthorityAsking(t, quarter, primary)
	key := harness.WriteFile(t, filepath.Join(t.TempDir(), "acme.tsig"), ns.key)
	c := harness.Up(t, organization(t, fmt.Sprintf(`%s, names: [relay.wild.test, wild.test], caFile: %s, dnsUpdate: {tsigKeyFile: %s}`, ca.settings,
		ca.caFile, key)))
	ca.shown(t, c, "a", "relay.wild.test", nil)
	ca.shown(t, c, "a", "wild.test", nil)
}
