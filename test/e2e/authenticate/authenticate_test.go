//go:build integration

// Package authenticate sends mail that dkimpy and OpenDKIM have signed, and forged mail, through a
// border node to a mailbox on another.
package authenticate

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// The virtual server "edge" records, and its DNS server is the one for "quarantine" too. "refuse" has
// its own.
const organization = `
{kind: Organization, name: example, spec: {postmaster: bob@example.test, authservId: example.test}}
---
{kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test}]}}
---
{kind: RoutingGroup, name: oslo}
---
{kind: Server, name: edge, spec: {routingGroup: oslo, fqdn: edge.example.test, smtpAddress: "127.0.0.1:2501", gossipAddress: "127.0.0.1:6901", adminAddress: "127.0.0.1:6951"}}
---
{kind: Server, name: home, spec: {routingGroup: oslo, fqdn: home.example.test, smtpAddress: "127.0.0.1:2502", gossipAddress: "127.0.0.1:6902", adminAddress: "127.0.0.1:6952"}}
---
{kind: VirtualServer, name: edge, spec: {server: edge, bindings: ["127.0.0.1:2501"], defaultSender: true, outbound: {dnsServers: [%[1]q]}, senderAuthentication: {}}}
---
{kind: VirtualServer, name: home, spec: {server: home, bindings: ["127.0.0.1:2502"], outbound: {dnsServers: [%[1]q]}, senderAuthentication: {onFailure: refuse}}}
---
{kind: Recipient, name: bob, spec: {addresses: [bob@example.test], mailbox: {homeServer: home}}}
`

const zone = `
bank.test. TXT "v=spf1 include:_spf.bank.test -all"
_spf.bank.test. TXT "v=spf1 mx:bank.test"
bank.test. MX 10 mx.bank.test.
mx.bank.test. A 127.0.0.1
_dmarc.bank.test. TXT "v=DMARC1; p=reject"
forwarder.test. TXT "v=spf1 -all"
`

const dkimpy = `
import dkim, sys
kind, key, form = sys.argv[1].encode(), open(sys.argv[2], "rb").read(), sys.argv[3].encode().split(b"/")
sys.stdout.buffer.write(dkim.sign(sys.stdin.buffer.read(), kind, b"bank.test", key, canonicalize=form, signature_algorithm=kind + b"-sha256"))
`

const (
	bob      = "bob@example.test"
	patience = time.Minute
)

// publishKeys gives the files of private keys by their kind, which is their selector too.
func publishKeys(t *testing.T, dns *harness.DNS) map[string]string {
	r, err := rsa.GenerateKey(rand.Reader, 2048)
	harness.Must(t, err)
	der, err := x509.MarshalPKIXPublicKey(&r.PublicKey)
	harness.Must(t, err)
	public, private, err := ed25519.GenerateKey(nil)
	harness.Must(t, err)
	encode := base64.StdEncoding.EncodeToString
	dns.Add(fmt.Sprintf(`rsa._domainkey.bank.test. TXT "v=DKIM1; p=%s" "%s"`, encode(der)[:200], encode(der)[200:]))
	dns.Add(fmt.Sprintf(`ed25519._domainkey.bank.test. TXT "v=DKIM1; k=ed25519; p=%s"`, encode(public)))
	return map[string]string{
		"rsa":     harness.TempFile(t, string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(r)}))),
		"ed25519": harness.TempFile(t, encode(private.Seed())),
	}
}

// letter has a forged result, and white space that tells the canonical forms apart.
func letter(domain, id string, lines int) string {
	return "Authentication-Results: (a;b) \"Example.test\" 1; forged=pass\r\nFrom: Ada <ada@" + domain + ">\r\nTo: " + bob +
		"\r\nSUBJECT:  two \r\n\t lines\r\nDate: Thu, 24 Dec 2026 10:00:00 +0000\r\nMessage-ID: <" + id + "@bank.test>\r\n\r\n" +
		strings.Repeat(".Grüße,  and a\t line that goes on for some time and ends in a blank \r\n\r\n", lines)
}

type site struct{ *harness.Cluster }

// delivered waits for a message with one field of results, right above the border's Received.
func (s site) delivered(t *testing.T, id, results string) string {
	t.Helper()
	m := s.WaitMail(patience, "home", bob, "<"+id+"@bank.test>")
	m = m[:min(len(m), 4000)]
	harness.Must(t, harness.Matches(m, `(?s)by home\.example\.test.*\nAuthentication-Results: example.test;\s+`+results+`\r?\nReceived: .*by edge\.example\.test`))
	if strings.Count(m, "\nAuthentication-Results:") != 1 {
		t.Error(m)
	}
	return m
}

func (s site) says(t *testing.T, pattern string, args ...string) {
	t.Helper()
	harness.ShowsMatch(t, patience, s.Prints(args...), "(?s)"+pattern)
}

// open adds a virtual server to the running border, and gives its address.
func (s site) open(t *testing.T, onFailure, more string) string {
	address := fmt.Sprintf("127.0.0.1:%d", harness.Ports(t, 1))
	s.Apply(fmt.Sprintf("{kind: VirtualServer, name: %s, spec: {server: edge, bindings: [%q], senderAuthentication: {onFailure: %[1]s}%[3]s}}", onFailure,
		address, more)).OK(t)
	harness.Eventually(t, patience, func() error {
		return harness.Send(t, address, "ada@bank.test", letter("bank.test", onFailure, 1), bob)
	})
	s.delivered(t, onFailure, "spf=pass .*dkim=none;.*dmarc=pass header.from=bank.test")
	return address
}

func TestSenderAuthentication(t *testing.T) {
	dns := harness.StartDNS(t, zone)
	keys := publishKeys(t, dns)
	s := site{harness.Up(t, fmt.Sprintf(organization, dns.Address))}
	edge := s.Node("edge").SMTP
	sign := func(t *testing.T, kind, form, text string) string {
		return harness.Command(t, text, harness.Program(t, "/usr/bin/python3"), "-c", dkimpy, kind, keys[kind], form).OK(t).Stdout + text
	}
	for _, form := range []string{"simple/simple", "relaxed/relaxed"} {
		t.Run(form, func(t *testing.T) {
			milter := harness.StartOpenDKIM(t, "bank.test", "rsa", keys["rsa"], "Canonicalization "+form)
			postfix := harness.StartPostfix(t, "outside.test", map[string]string{"example.test": edge}, "smtpd_milters = "+milter.Address)
			for _, lines := range []int{0, 3, 30000} {
				for _, signer := range []string{"rsa", "ed25519", "opendkim"} {
					id := fmt.Sprint(signer, form, lines)
					server := postfix.Address()
					text := letter("bank.test", id, lines)
					if signer != "opendkim" {
						server, text = edge, sign(t, signer, form, text)
					}
					harness.Must(t, harness.Send(t, server, "ada@forwarder.test", text, bob))
					m := s.delivered(t, id, "spf=fail .*dkim=pass header.d=bank.test .*dmarc=pass header.from=bank.test")
					harness.Must(t, harness.Matches(m, "(?s)c="+form))
				}
			}
		})
	}
	t.Run("SHA-1", func(t *testing.T) { // with which opendkim-testmsg signs
		text := harness.Command(t, letter("bank.test", "weak", 1), harness.Program(t, "/usr/sbin/opendkim-testmsg"),
			"-C", "-d", "bank.test", "-s", "rsa", "-k", keys["rsa"], "-t", t.TempDir()).OK(t).Stdout
		harness.Must(t, harness.Send(t, edge, "ada@bank.test", text, bob))
		s.delivered(t, "weak", "spf=pass .*dkim=permerror .*too weak.*")
	})
	t.Run("tracked on both nodes", func(t *testing.T) {
		harness.Must(t, harness.Send(t, edge, "ada@bank.test", sign(t, "rsa", "relaxed/relaxed", letter("news.bank.test", "tracked", 1)), bob))
		s.says(t, "(spf=pass dkim=pass dmarc=pass header.from=news.bank.test.*){2}", "track", "follow", "tracked@bank.test")
	})
	const failed = "dmarc=fail header.from=bank.test policy.dmarc=reject"
	t.Run("record", func(t *testing.T) {
		harness.Must(t, harness.Send(t, edge, "ada@forwarder.test", sign(t, "rsa", "relaxed/relaxed", letter("bank.test", "changed", 1))+"Pay me.\r\n", bob))
		s.delivered(t, "changed", `spf=fail .*dkim=fail reason="body hash did not verify".*`+failed)
	})
	t.Run("quarantine", func(t *testing.T) {
		harness.Must(t, harness.Send(t, s.open(t, "quarantine", ""), "ada@forwarder.test", letter("bank.test", "held", 1), bob))
		s.says(t, "frozen.*DMARC policy of header.from=bank.test.*authentication +spf=fail dkim=none "+failed, "message", "show", "held@bank.test")
		s.says(t, `"authentication": *"spf=fail dkim=none `+failed, "message", "show", "held@bank.test", "-o", "json")
		s.Ctl("message", "thaw", "held@bank.test", "--yes").OK(t)
		s.delivered(t, "held", "spf=fail .*"+failed)
	})
	t.Run("refuse", func(t *testing.T) {
		own := harness.StartDNS(t, zone+`_dmarc.shop.test. TXT "v=DMARC1; p=none; np=reject"`)
		address := s.open(t, "refuse", fmt.Sprintf(", outbound: {dnsServers: [%q]}", own.Address))
		err := harness.Send(t, address, "", letter("made-up.shop.test", "refused", 1), bob)
		harness.Must(t, harness.Matches(fmt.Sprint(err), "(?s)550.*DMARC policy of header.from=made-up.shop.test"))

		harness.Has(t, s.Metrics("edge")(), `postroad_sender_authentication_total{method="dmarc",result="fail",virtual_server="refuse"} 1`+"\n")
		harness.ShowsMatch(t, patience, harness.File(s.Node("edge").Log), `sender_authentication_failed[^\n]*made-up.shop.test[^\n]*action\W+refuse`)
	})
}
