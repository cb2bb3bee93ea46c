//go:build integration

package dane

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

const organization = `
{kind: Organization, name: example, spec: {postmaster: olav@example.test}}
---
{kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test}]}}
---
{kind: RoutingGroup, name: oslo}
---
{kind: Server, name: oslo-1, spec: {routingGroup: oslo, fqdn: oslo-1.example.test, smtpAddress: "127.0.0.1:2501", gossipAddress: "127.0.0.1:6901", adminAddress: "127.0.0.1:6951"}}
---
{kind: VirtualServer, name: inside, spec: {server: oslo-1, bindings: ["127.0.0.1:2501"], relay: {networks: [127.0.0.0/8]}}}
---
{kind: SMTPConnector, name: internet, spec: {routingGroup: oslo, addressSpaces: ["SMTP:*"]}}
---
{kind: Recipient, name: olav, spec: {addresses: [olav@example.test], mailbox: {homeServer: oslo-1}}}
`

// All hosts but ours are the one Postfix.
const signedZone = `
example MX 10 mx.example
mx.example A 127.0.0.25

good MX 10 mx.good
mx.good A 127.0.0.1
_PORT._tcp.mx.good TLSA 3 1 1 RIGHT

wrong MX 10 mx.wrong
mx.wrong A 127.0.0.1
_PORT._tcp.mx.wrong TLSA 3 1 1 OTHER
_mta-sts.wrong TXT "v=STSv1; id=1"
mta-sts.wrong A 127.0.0.1

second MX 10 mx.wrong
second MX 20 mx.good

bogus MX 10 mx.bogus
mx.bogus A 127.0.0.1
_PORT._tcp.mx.bogus TLSA 2 1 1 RIGHT

alias MX 10 mx.alias
mx.alias CNAME mx.good
_PORT._tcp.mx.alias TLSA 3 1 1 OTHER

hosted MX 10 mx.hosted
mx.hosted CNAME mx.unsigned
_PORT._tcp.mx.hosted TLSA 3 1 1 RIGHT

issuer MX 10 mx.issuer
mx.issuer A 127.0.0.1
_PORT._tcp.mx.issuer TLSA 2 1 1 ISSUER

misnamed A 127.0.0.1
_PORT._tcp.misnamed TLSA 2 1 1 ISSUER

unusable A 127.0.0.1
_PORT._tcp.unusable TLSA 1 1 1 OTHER
`

const unsignedZone = `
@ MX 10 mx
mx A 127.0.0.1
_PORT._tcp.mx TLSA 3 1 1 OTHER

testing MX 10 testing
testing A 127.0.0.1
_mta-sts.testing TXT "v=STSv1; id=1"
mta-sts.testing A 127.0.0.1
`

const withPolicy = `
sts MX 10 mx
_mta-sts.sts TXT "v=STSv1; id=1"
mta-sts.sts A 127.0.0.1
`

// servePolicies runs the web server of all domains, and counts the requests.
func servePolicies(w *world) *atomic.Int32 {
	cert, key := w.certificate("web", "mta-sts.wrong.test", "mta-sts.sts.unsigned.test", "mta-sts.testing.unsigned.test")
	l, err := net.Listen("tcp", "127.0.0.1:443")
	harness.Must(w.t, err)
	var requests atomic.Int32
	s := &http.Server{Handler: http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		mode := "enforce"
		if strings.Contains(r.Host, "testing") {
			mode = "testing"
		}
		fmt.Fprintf(out, "version: STSv1\r\nmode: %s\r\nmx: *.unsigned.test\r\nmx: mx.wrong.test\r\nmax_age: 86400\r\n", mode)
	})}
	go func() { _ = s.ServeTLS(l, cert, key) }()
	w.t.Cleanup(func() { s.Close() })
	return &requests
}

func TestProofs(t *testing.T) {
	w := newWorld(t)
	t.Setenv("SSL_CERT_FILE", w.path("ca.crt"))
	requests := servePolicies(w)
	cert, key := w.certificate("postfix", "mx.issuer.test", "mx.wrong.test", "mx.unsigned.test")
	postfix := harness.StartPostfix(t, "outside.test", nil,
		"smtpd_tls_cert_file = "+cert, "smtpd_tls_key_file = "+key, "virtual_mailbox_domains = !example.test, static:all",
		"smtpd_peername_lookup = no", "disable_dns_lookups = no", "smtp_host_lookup = dns", "smtp_dns_support_level = dnssec",
		"smtp_tls_security_level = dane-only", "smtp_tls_loglevel = 1", "smtpd_tls_loglevel = 2")
	fill := strings.NewReplacer("PORT", fmt.Sprint(postfix.Port), "RIGHT", w.digest("postfix"), "OTHER", w.digest("web"), "ISSUER", w.digest("ca")).Replace
	w.serve(fill(signedZone), fill(unsignedZone+withPolicy))

	c := harness.Up(t, organization)
	otherCert, otherKey := w.certificate("other", "submission.example.test")
	cert, key = w.certificate("ours", "mx.example.test")
	configure := func(t *testing.T, outbound string) {
		c.Change("apply", "-f", w.write("border.yaml", fmt.Sprintf(`{kind: VirtualServer, name: border, spec: {server: oslo-1, bindings: ["127.0.0.25:25"], defaultSender: true,
  tls: {certificateFile: %s, keyFile: %s, certificates: [{certificateFile: %s, keyFile: %s}]},
  outbound: {port: %d, idleTimeout: 100ms, dane: true, %s}}}`, otherCert, otherKey, cert, key, postfix.Port, outbound))).OK(t)
	}
	send := func(t *testing.T, domain, id, fields string) {
		harness.Eventually(t, patience, func() error {
			return harness.Send(t, c.Node("oslo-1").SMTP, "olav@example.test", fields+harness.Letter("olav@example.test", "known@"+domain, id+"@"+domain, ""),
				"known@"+domain)
		})
	}
	arrived := func() string { return strings.Join(postfix.Known(), "") }
	waits := func(t *testing.T, domain, id, why string) {
		t.Helper()
		harness.ShowsMatch(t, patience, c.Prints("queue", "list"), domain+".*"+why)
		if strings.Contains(arrived(), id+"@"+domain) {
			t.Error("the message was delivered")
		}
	}
	configure(t, "")
	harness.ShowsMatch(t, patience, c.Prints("virtualserver", "list"), `border +oslo-1 +running`)

	for _, k := range []struct{ domain, resolved, waits string }{
		{"good.test", `needs: dane  has: dane\n`, ""},
		{"second.test", `(?s)mx.wrong.test.*has: failed.*mx.good.test.*has: dane\n`, ""},
		{"alias.test", `has: dane\n`, ""},
		{"hosted.test", `has: dane\n`, ""},
		{"issuer.test", `has: dane\n`, ""},
		{"unusable.test", `has: dane-encrypt\n`, ""},
		{"unsigned.test", `needs: none  has: tls\n`, ""},
		{"sts.unsigned.test", `needs: mta-sts  has: mta-sts\n`, ""},
		{"testing.unsigned.test", `needs: mta-sts-testing  has: failed  MTA-STS`, ""},
		{"wrong.test", `needs: dane  has: failed  gets no mail \(4.7.5\)`, "DANE: no TLSA record matches"}, // it would meet its policy
		{"bogus.test", `has: failed.*SERVFAIL`, "DANE: the TLSA records cannot be looked up"},
		{"misnamed.test", `has: failed.*not misnamed.test`, "DANE: x509: certificate is valid for"},
	} {
		t.Run(k.domain, func(t *testing.T) {
			harness.ShowsMatch(t, patience, c.Prints("route", "resolve", k.domain), k.resolved)
			if r := c.Ctl("route", "resolve", k.domain); (r.Code == 0) != (k.waits == "") {
				t.Errorf("route resolve: %+v", r)
			}
			send(t, k.domain, "first", "")
			if k.waits != "" {
				waits(t, k.domain, "first", k.waits)
			} else {
				harness.ShowsMatch(t, patience, arrived, `using TLS(.*\n\s)*.*for <known@`+k.domain)
			}
		})
	}

	t.Run("tracked", func(t *testing.T) {
		for domain, tls := range map[string]string{
			"good.test":             `verified 1\.3 \(dane: mx\.good\.test\)`,
			"second.test":           `verified 1\.3 \(dane: mx\.good\.test\)`,
			"sts.unsigned.test":     `verified 1\.3 \(mta-sts: mx\.unsigned\.test\)`,
			"testing.unsigned.test": `encrypted 1\.3`,
			"unusable.test":         `encrypted 1\.3`,
			"unsigned.test":         `encrypted 1\.3`,
		} {
			harness.ShowsMatch(t, patience, c.Prints("track", "follow", "first@"+domain), "SEND .* "+tls)
		}
		harness.Has(t, c.Ctl("track", "find", "--tls", "none").OK(t).Stdout, "!known@")
		harness.ShowsMatch(t, patience, c.Metrics("oslo-1"), `postroad_deliveries_total\{connector="[^"]+",tls="verified"\} [1-9]`)
	})
	t.Run("counted", func(t *testing.T) {
		for _, labels := range []string{
			`proof="dane",reason="tlsa-invalid",site="second.test"`,
			`proof="dane",reason="dnssec-invalid",site="bogus.test"`,
			`proof="mta-sts-testing",reason="certificate-host-mismatch",site="testing.unsigned.test"`,
		} {
			harness.ShowsMatch(t, patience, c.Metrics("oslo-1"), labels)
		}
		harness.ShowsMatch(t, patience, c.Prints("track", "follow", "first@wrong.test"), `4\.7\.5`)
		if log, _ := os.ReadFile(c.Node("oslo-1").Log); !strings.Contains(string(log), "tls_proof_failed") || strings.Contains(string(log), "link_failed") {
			t.Errorf("want tls_proof_failed and no link_failed:\n%s", log)
		}
		if n := requests.Load(); n != 2 {
			t.Errorf("%d requests for two policies", n)
		}
	})
	t.Run("resumed", func(t *testing.T) { harness.ShowsMatch(t, patience, postfix.Log, "Reusing old session") })
	t.Run("TLS-Required", func(t *testing.T) {
		send(t, "wrong.test", "optional", "TLS-Required: No\r\n")
		harness.ShowsMatch(t, patience, arrived, "optional@wrong.test")
		waits(t, "wrong.test", "first", "DANE")
	})
	t.Run("exempt", func(t *testing.T) {
		configure(t, "exemptDomains: [Wrong.Test.]")
		harness.ShowsMatch(t, patience, c.Prints("route", "resolve", "wrong.test"), "exemptDomains")
		id := regexp.MustCompile(`(\w+) .*SMTP:wrong.test`).FindStringSubmatch(c.Prints("queue", "list")())
		if id == nil {
			t.Fatal("no mail waits")
		}
		c.Ctl("queue", "retry", id[1]).OK(t)
		harness.ShowsMatch(t, patience, arrived, "first@wrong.test")
		waits(t, "misnamed.test", "first", "DANE")
	})

	published := c.Ctl("tls", "publish", "example.test").OK(t).Stdout
	records := regexp.MustCompile(`_25\._tcp.*\n`).FindAllString(published, -1)
	if len(records) != 1 || !strings.Contains(published, "mx: mx.example.test\n") {
		t.Fatalf("tls publish:\n%s", published)
	}
	// A forger hides the policy, and names a host of his, which has a certificate and TLSA records.
	w.serve(fill(signedZone)+records[0], fill(unsignedZone)+"sts MX 10 mx.issuer.test.\n")

	t.Run("Postfix verifies us", func(t *testing.T) {
		harness.Must(t, harness.SendLetter(t, postfix.Address(), "known@good.test", "in@good.test", "", "olav@example.test"))
		harness.ShowsMatch(t, patience, postfix.Log, "Verified TLS connection established to mx.example.test")
		c.WaitMail(patience, "oslo-1", "olav@example.test", "in@good.test")
	})
	t.Run("policy outlives the node and its record", func(t *testing.T) {
		c.Kill("oslo-1")
		harness.ShowsMatch(t, patience, c.Prints("virtualserver", "list"), `border +oslo-1 +running`)
		send(t, "sts.unsigned.test", "second", "")
		waits(t, "sts.unsigned.test", "second", "MTA-STS: the policy of sts.unsigned.test does not list")
	})
	t.Run("resolvers", func(t *testing.T) {
		for _, k := range []struct{ outbound, state, resolved string }{
			{"dnsServers: ['" + remoteResolver + ":53']", "degraded.*not on loopback", `(?s)needs: none.*dane has no effect`},
			{"dnsServers: ['" + remoteResolver + ":53'], trustDnsServers: true", "running", "has: dane"},
			{"dnsServers: ['" + authoritative + ":53']", "degraded.*does not validate", `(?s)needs: none.*dane has no effect`},
		} {
			configure(t, k.outbound)
			harness.ShowsMatch(t, patience, c.Prints("virtualserver", "list"), "border +oslo-1 +"+k.state)
			harness.ShowsMatch(t, patience, c.Prints("route", "resolve", "good.test"), k.resolved)
		}
	})
}
