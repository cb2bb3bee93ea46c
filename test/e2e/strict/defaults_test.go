//go:build integration

package strict

import (
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"net"
	"net/textproto"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/emersion/go-smtp"

	"github.com/postroad/postroad/test/e2e/harness"
)

// bare sets no protection. Besides the required fields, it has only the addresses that the test needs.
const bare = `
{kind: Organization, name: example}
---
{kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test}]}}
---
{kind: RoutingGroup, name: paris}
---
{kind: Server, name: a, spec: {routingGroup: paris, fqdn: a.example.test, smtpAddress: "127.0.0.1:2501", gossipAddress: "127.0.0.1:6901", adminAddress: "127.0.0.1:6951"}}
---
{kind: Server, name: b, spec: {routingGroup: paris, fqdn: b.example.test, smtpAddress: "127.0.0.1:2502", gossipAddress: "127.0.0.1:6902", adminAddress: "127.0.0.1:6952"}}
---
{kind: VirtualServer, name: a, spec: {server: a, bindings: ["127.0.0.1:2501"], relay: {networks: [127.0.0.1]}}}
---
{kind: VirtualServer, name: b, spec: {server: b, bindings: ["127.0.0.1:2502"], protocol: {proxyNetworks: [127.0.0.2]},
  blockLists: {lists: [{zone: secretkey.list.test}]}}}
---
{kind: Recipient, name: ada, spec: {addresses: [ada@example.test], mailbox: {homeServer: a}}}
---
{kind: Recipient, name: ceo, spec: {addresses: [ceo@example.test], contact: {targetAddress: private@outside.test}}}
---
{kind: Account, name: ada, spec: {password: ` + goodPassword + `}}
---
{kind: SMTPConnector, name: internet, spec: {addressSpaces: ["*"], smartHosts: [%q]}}
---
{kind: SMTPConnector, name: partner, spec: {addressSpaces: [partner.test], smartHosts: [%q], credentials: {user: us, passwordFile: %q}}}
`

const bareZone = `
bank.test. TXT "v=spf1 -all"
_dmarc.bank.test. TXT "v=DMARC1; p=reject"
2.0.0.127.secretkey.list.test. A 127.0.0.2
66.113.0.203.secretkey.list.test. A 127.0.0.2
`

// dialFrom opens a session as a client behind a proxy, and returns it after the greeting.
func dialFrom(t *testing.T, server, client, greeting string) *textproto.Conn {
	t.Helper()
	conn, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}).Dial("tcp", server)
	harness.Must(t, err)
	t.Cleanup(func() { conn.Close() })
	c := textproto.NewConn(conn)
	harness.Has(t, say(t, c, "PROXY TCP4 "+client+" 192.0.2.25 1024 25"), greeting)
	return c
}

// say sends lines until one is refused, and returns the last reply.
func say(t *testing.T, c *textproto.Conn, lines ...string) string {
	t.Helper()
	var code int
	var text string
	for _, line := range lines {
		harness.Must(t, c.PrintfLine("%s", line))
		if code, text, _ = c.ReadResponse(0); code >= 400 {
			break
		}
	}
	return fmt.Sprint(code, " ", text)
}

func TestSafeValuesAreTheDefaults(t *testing.T) {
	harness.StartDNSAt(t, 53, bareZone)
	outside := harness.StartRefusingOutside(t, func(to string) error {
		return map[string]error{
			"private@outside.test": &smtp.SMTPError{Code: 550, EnhancedCode: smtp.EnhancedCode{5, 1, 1}, Message: "<private@outside.test> is unknown"},
			"slow@outside.test":    &smtp.SMTPError{Code: 450, EnhancedCode: smtp.EnhancedCode{4, 2, 0}, Message: "Later"},
		}[to]
	})
	cert, key := filepath.Join(t.TempDir(), "cert"), filepath.Join(t.TempDir(), "key")
	harness.Certificate(t, "partner.test", cert, key)
	pair, err := tls.LoadX509KeyPair(cert, key)
	harness.Must(t, err)
	partner := (&harness.Outside{TLS: &tls.Config{Certificates: []tls.Certificate{pair}}}).Serve(t, harness.Listen(t, "127.0.0.1:0"))
	c := harness.UpNotStrict(t, "the defaults are the subject", fmt.Sprintf(bare, outside.Host, partner.Host, harness.TempFile(t, goodPassword)))
	public := func(t *testing.T, client, from, author, to string) string {
		return say(t, dialFrom(t, c.Node("b").SMTP, client, "220"), "EHLO client.test", "MAIL FROM:<"+from+">", "RCPT TO:<"+to+">", "DATA",
			harness.Letter(author, to, "public@client.test", "Hello.")+".")
	}

	t.Run("forged senders", func(t *testing.T) {
		harness.Has(t, public(t, "203.0.113.1", "ada@example.test", "ada@example.test", "ada@example.test"), "550 5.7.1")
		harness.Has(t, public(t, "203.0.113.1", "x@other.test", "boss@bank.test", "ada@example.test"), "550 5.7.26")
		harness.Has(t, public(t, "10.0.0.1", "x@other.test", "boss@bank.test", "ada@example.test"), "250")
	})
	t.Run("a block list", func(t *testing.T) {
		harness.Has(t, public(t, "203.0.113.66", "x@other.test", "x@other.test", "ada@example.test"), "is listed", "!secretkey")
	})
	t.Run("an account", func(t *testing.T) {
		d := harness.Dial(t, c.Node("b").SMTP)
		d.StartTLS(&tls.Config{InsecureSkipVerify: true})
		d.Say("AUTH PLAIN "+base64.StdEncoding.EncodeToString([]byte("\x00ada\x00"+goodPassword)), "235")
		d.Say("MAIL FROM:<ceo@example.test>", "550 5.7.1")
		d.Say("MAIL FROM:<ada@example.test>", "250")
	})
	t.Run("connections of one client", func(t *testing.T) {
		for range 50 {
			dialFrom(t, c.Node("b").SMTP, "203.0.113.2", "220")
		}
		dialFrom(t, c.Node("b").SMTP, "203.0.113.2", "421")
	})
	t.Run("forwarded mail that fails", func(t *testing.T) {
		harness.Has(t, public(t, "203.0.113.3", "pat@other.test", "pat@other.test", "ceo@example.test"), "250")
		harness.Has(t, outside.Wait("pat@other.test", "5.1.1").Text, "ceo@example.test", "!private@")
		harness.Shows(t, time.Minute, c.For(t).Prints("queue", "messages", "failed"), "pat@other.test")
	})
	t.Run("a password", func(t *testing.T) {
		harness.Must(t, c.Send("a", "ada@example.test", "secret@example.test", "Hello.", "pat@partner.test"))
		harness.Shows(t, time.Minute, c.For(t).Prints("queue", "messages", "-o", "json"), "a password needs a verified host")
		harness.Must(t, c.For(t).Ctl("doctor", "--all", "--check", "smart-host-tls").Says(0, "postroadctl patch SMTPConnector partner tls=opportunistic"))
	})
	t.Run("a second copy, and a forgotten unit", func(t *testing.T) {
		c := c.For(t)
		harness.Must(t, c.Send("a", "ada@example.test", "scan@example.test", strings.Repeat("A page.\r\n", 100), "slow@outside.test"))
		waiting := c.Prints("queue", "messages", "--filter", "recipient = slow@outside.test", "-o", "json")
		harness.Shows(t, time.Minute, waiting, "Later")
		harness.ShowsMatch(t, time.Minute, c.Metrics("b"), `(?m)^postroad_second_copy_kept_messages\S* [1-9]`)
		harness.Must(t, c.Change("patch", "SMTPConnector", "internet", "restrictions.maxMessageSize=35").Says(0, "holds 1 queued message"))
		harness.Shows(t, time.Minute, waiting, "currently unreachable")
		c.Change("patch", "SMTPConnector", "internet", "restrictions.maxMessageSize=35MiB").OK(t)
		harness.Shows(t, time.Minute, waiting, "smart host", "!currently unreachable")
	})
}
