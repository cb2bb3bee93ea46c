//go:build integration

// Package signing proves that others accept our DKIM signatures: dkimpy, OpenDKIM, and the border
// of another organisation. Mail enters at one node and leaves at another.
package signing

import (
	"fmt"
	"net"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/emersion/go-smtp"

	"github.com/postroad/postroad/test/e2e/harness"
)

// Loopback may relay at inner, and is a stranger at edge.
const organization = `
kind: Organization
name: example
---
kind: RecipientPolicy
name: default
spec: {domains: [{domain: example.test}, {domain: hidden.test}]}
---
kind: RoutingGroup
name: office
---
kind: Server
name: inner
spec: {routingGroup: office, fqdn: inner.example.test}
---
kind: Server
name: edge
spec: {routingGroup: office, fqdn: edge.example.test}
---
kind: VirtualServer
name: inner
spec:
  server: inner
  relay: {networks: [127.0.0.0/8]}
  outbound: {dnsServers: ["%[1]s"]}
---
kind: VirtualServer
name: edge
spec:
  server: edge
  recipientFilter: {acceptUnknown: true}
  outbound: {dnsServers: ["%[1]s"], port: %[2]s, masqueradeDomain: example.test}
---
kind: SMTPConnector
name: internet
spec: {routingGroup: office, localBridgeheads: [edge], addressSpaces: ["SMTP:*"]}
---
kind: Recipient
name: ada
spec: {addresses: [ada@example.test], mailbox: {homeServer: edge}}
---
kind: Recipient
name: away
spec: {addresses: [away@example.test], mailbox: {homeServer: inner, forwardTo: known@partner.test}}
`

const zone = `
partner.test.        MX  10 mx.partner.test.
mx.partner.test.     A   127.0.0.1
example.test.        MX  10 edge.example.test.
edge.example.test.   A   127.0.0.1
example.test.        TXT "v=spf1 mx -all"
_dmarc.example.test. TXT "v=DMARC1; p=reject"
`

// up starts the organisation with keys that sign, and gives a file with their records.
func up(t *testing.T, dns *harness.DNS, port, more string, flags ...string) (c *harness.Cluster, records string) {
	c = harness.Up(t, fmt.Sprintf(organization, dns.Address, port))
	if more != "" {
		c.Apply(more).OK(t)
	}
	printed := c.Ctl(append([]string{"dkim", "create", "example.test"}, flags...)...).OK(t).Stdout
	var file strings.Builder
	for _, m := range regexp.MustCompile(`(?m)(\S+\._domainkey\.example\.test)\. .*TXT[ (]+"(.*)".*$`).FindAllStringSubmatch(printed, -1) {
		dns.Add(m[0] + "\n")
		fmt.Fprintln(&file, m[1], strings.ReplaceAll(m[2], `" "`, ""))
	}
	c.Change("dkim", "publish", "example.test").OK(t)
	return c, harness.TempFile(t, file.String())
}

const dkimpy = `
import dkim, sys
records = dict(line.strip().split(b" ", 1) for line in open(sys.argv[1], "rb"))
message = sys.stdin.buffer.read()
print([dkim.DKIM(message).verify(i, lambda name, timeout=0: records[name.rstrip(b".")]) for i in range(len(records))])
`

func TestOthersVerify(t *testing.T) {
	dns := harness.StartDNS(t, zone)
	partner := harness.StartPostfix(t, "partner.test", nil, "smtpd_discard_ehlo_keywords = 8bitmime, smtputf8, silent-discard")
	c, records := up(t, dns, strconv.Itoa(partner.Port), "", "--ed25519")
	conf := harness.TempFile(t, "Mode v\nTestPublicKeys "+records+"\nNameservers "+strings.Replace(dns.Address, ":", "@", 1)+"\n")
	const mime = "MIME-Version: 1.0\r\nContent-Type: text/plain; charset=utf-8\r\nContent-Transfer-Encoding: 8bit\r\n"
	for _, m := range []struct {
		name, node, from, to, fields, body string
		arrives                            string // a part of the message
		signed                             bool
	}{
		{"plain", "inner", "ada@example.test", "known@partner.test", "Cc: a@x.test,\r\n\t b@x.test\r\n", "two  blanks \r\n.\r\n\r\n\r\n", "two  blanks", true},
		{"large", "inner", "ada@example.test", "known@partner.test", "", strings.Repeat("a line\tof text \r\n", 40000), "of text", true},
		{"converted", "inner", "ada@example.test", "known@partner.test", mime, "Many greetings from Köln\r\n", "K=C3=B6ln", true},
		{"long-line", "inner", "ada@example.test", "known@partner.test", mime, strings.Repeat("word ", 1000) + "\r\n", "=\n", true},
		{"long-field", "inner", "ada@example.test", "known@partner.test", "References: " + strings.Repeat("<earlier@id.test>", 200) + "\r\n", "text\r\n",
			">\n <earlier", true},
		{"masqueraded", "inner", "bo@hidden.test", "known@partner.test", "", "text\r\n", "bo@example.test", true},
		{"report", "edge", "known@partner.test", "nobody@example.test", "", "text\r\n", "Status: 5.1.1", true},
		{"forged", "edge", "ada@example.test", "away@example.test", "", "pay\r\n", "pay", false},
		{"foreign", "inner", "pat@other.test", "known@partner.test", "", "text\r\n", "text", false},
	} {
		t.Run(m.name, func(t *testing.T) {
			id := m.name + "@id.test"
			harness.Must(t, harness.Send(t, c.Node(m.node).SMTP, m.from, m.fields+harness.Letter(m.from, m.to, id, m.body), m.to))
			got := harness.Arrives(t, time.Minute, partner.Known, id)
			if !strings.Contains(got, m.arrives) || strings.Contains(got, "DKIM-Signature:") != m.signed {
				t.Fatalf("want %q, signed: %v\n%.4000s", m.arrives, m.signed, got)
			}
			if !m.signed {
				return
			}
			if said := harness.Command(t, got, "/usr/bin/python3", "-c", dkimpy, records).OK(t).Stdout; said != "[True, True]\n" {
				t.Errorf("dkimpy says %s\n%.4000s", said, got)
			}
			if r := harness.Command(t, "", "/usr/sbin/opendkim", "-x", conf, "-t", harness.TempFile(t, got)); !strings.Contains(r.Stdout, "2048-bit key) succeeded") {
				t.Errorf("OpenDKIM says %s%s\n%.4000s", r.Stdout, r.Stderr, got)
			}
		})
	}

	harness.Eventually(t, time.Minute, func() error {
		if log, err := os.ReadFile(c.Node("edge").Log); err != nil || strings.Count(string(log), "dkim_not_signed") != 1 {
			return fmt.Errorf("want one line about the foreign domain (%v):\n%s", err, log)
		}
		return nil
	})

	t.Run("rich-text", func(t *testing.T) { richText(t, c, partner, records) })

	harness.Must(t, c.Send("inner", "ada@example.test", "inside@id.test", "", "ada@example.test"))
	if got := c.WaitMail(time.Minute, "edge", "ada@example.test", "inside@id.test"); strings.Contains(got, "DKIM-Signature:") {
		t.Errorf("mail between nodes is signed:\n%s", got)
	}
}

const scanning = `
kind: VirtualServer
name: scanned
spec: {server: edge, bindings: [%q], preset: relay, relay: {networks: [127.0.0.1], scanner: outbound}}
---
kind: MailRule
name: scan
spec: {match: submitter = relay, servers: [edge], action: redirect, to: %q}
`

func TestScannerIsNotTheOutside(t *testing.T) {
	back := fmt.Sprint("127.0.0.1:", harness.Ports(t, 1))
	scanner := harness.StartPostfix(t, "scanner.test", map[string]string{"example.test": back, "partner.test": back})
	partner := harness.StartPostfix(t, "partner.test", nil)
	c, _ := up(t, harness.StartDNS(t, zone), strconv.Itoa(partner.Port), fmt.Sprintf(scanning, back, scanner.Address()))
	letter := harness.Letter("bo@hidden.test", "all@example.test", "scanned@id.test", "")
	harness.Must(t, harness.Send(t, c.Node("inner").SMTP, "bo@hidden.test", letter, "ada@example.test", "known@partner.test"))
	if got := c.WaitMail(time.Minute, "edge", "ada@example.test", "mx.scanner.test"); !strings.Contains(got, "From: <bo@hidden.test>") {
		t.Errorf("masqueraded inside:\n%s", got)
	}
	if got := harness.Arrives(t, time.Minute, partner.Known, "mx.scanner.test"); strings.Count(got, "DKIM-Signature:") != 1 ||
		!strings.Contains(got, "From: <bo@example.test>") {
		t.Errorf("want one signature, and the masquerade:\n%s", got)
	}
}

// Or anybody could have us send his virus, signed, to the sender whom he names.
func TestRefusedContentIsNotReturnedToStrangers(t *testing.T) {
	partner := harness.StartPostfix(t, "partner.test", nil)
	c, _ := up(t, harness.StartDNS(t, zone), strconv.Itoa(partner.Port), `{kind: SMTPConnector, name: internet, spec: {routingGroup: office,
  localBridgeheads: [edge], addressSpaces: ["SMTP:*"], milters: [{address: "unix:`+t.TempDir()+`/none", onFailure: refuse}]}}`)
	send := func(node, from string) {
		harness.Must(t, c.Send(node, from, node+"@id.test", "pills", "away@example.test"))
	}
	send("edge", "known@partner.test")
	if got := harness.Arrives(t, time.Minute, partner.Known, "Status: 5.7.1"); strings.Contains(got, "pills") {
		t.Errorf("the stranger got:\n%s", got)
	}
	send("inner", "ada@example.test")
	c.WaitMail(time.Minute, "edge", "ada@example.test", "pills")
}

const partnerOrganization = `
kind: Organization
name: partner
---
kind: RecipientPolicy
name: default
spec: {domains: [{domain: partner.test}]}
---
kind: RoutingGroup
name: office
---
kind: Server
name: mx
spec: {routingGroup: office, fqdn: mx.partner.test}
---
kind: VirtualServer
name: mx
spec:
  server: mx
  senderAuthentication: {onFailure: refuse}
  outbound: {dnsServers: ["%s"]}
---
kind: Recipient
name: pat
spec: {addresses: [pat@partner.test], mailbox: {homeServer: mx}}
`

// The end of docs/internet-mail.md, with its records.
func TestPassThreeTimes(t *testing.T) {
	dns := harness.StartDNS(t, zone)
	partner := harness.Up(t, fmt.Sprintf(partnerOrganization, dns.Address))
	_, port, _ := net.SplitHostPort(partner.Node("mx").SMTP)
	c, _ := up(t, dns, port, "")
	harness.Must(t, c.Send("inner", "ada@example.test", "first@id.test", "Hello", "pat@partner.test"))
	got := partner.WaitMail(time.Minute, "mx", "pat@partner.test", "first@id.test")
	t.Log(got)
	harness.Has(t, got, "spf=pass", "dkim=pass", "dmarc=pass")
}

const forwarding = `
kind: SRS
name: srs
spec: {domain: example.test}
---
kind: VirtualServer
name: edge
spec:
  server: edge
  senderAuthentication: {}
  outbound: {dnsServers: ["%s"], port: %s, masqueradeDomain: example.test}
---
kind: Recipient
name: away
spec: {addresses: [away@example.test], mailbox: {homeServer: inner, forwardTo: pat@partner.test}}
`

// The SPF record of example.test names 127.0.0.1, from where our node sends. The forger is at 127.0.0.2.
func TestForgedMailIsNotVouchedFor(t *testing.T) {
	dns := harness.StartDNS(t, zone)
	partner := harness.Up(t, strings.Replace(fmt.Sprintf(partnerOrganization, dns.Address), "{onFailure: refuse}", "{}", 1))
	_, port, _ := net.SplitHostPort(partner.Node("mx").SMTP)
	c, _ := up(t, dns, port, fmt.Sprintf(forwarding, dns.Address, port))
	const failed = "Authentication-Results: example; spf=none; dkim=none; dmarc=fail header.from=example.test\r\n"
	for name, m := range map[string]struct{ node, sender, fields, from, want string }{
		"honest":      {"edge", "ann@far.test", "", "ann@far.test", "spf=pass smtp.mailfrom=example.test"},
		"rewritten":   {"edge", "eve@far.test", "", "ada@example.test", "dmarc=fail"},
		"own-sender":  {"edge", "ada@example.test", "", "ada@example.test", "dmarc=fail"},
		"masqueraded": {"edge", "bo@hidden.test", "", "bo@hidden.test", "dmarc=none header.from=hidden.test"},
		"came-back":   {"inner", "eve@far.test", failed, "ada@example.test", "dmarc=fail"},
	} {
		id := name + "@id.test"
		conn, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}).Dial("tcp", c.Node(m.node).SMTP)
		harness.Must(t, err)
		client := smtp.NewClient(conn)
		err = client.SendMail(m.sender, []string{"away@example.test"}, strings.NewReader(m.fields+harness.Letter(m.from, "away@example.test", id, "pay")))
		client.Close()
		if err != nil {
			t.Fatal(err)
		}
		got := partner.WaitMail(time.Minute, "mx", "pat@partner.test", id)
		if theirs, _, _ := strings.Cut(got, "Received:"); !strings.Contains(theirs, m.want) || strings.Contains(got, "DKIM-Signature:") {
			t.Errorf("%s: want %q and no signature:\n%s", name, m.want, theirs)
		}
	}
}
