//go:build integration

package olddevices

import (
	"crypto/tls"
	"fmt"
	"net"
	"net/textproto"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

const gate = `
{kind: Organization, name: example}
---
{kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test}, {domain: shared.test, shared: true}]}}
---
{kind: RoutingGroup, name: here}
---
{kind: Server, name: gate, spec: {routingGroup: here, fqdn: gate.example.net}}
---
{kind: VirtualServer, name: mx, spec: {server: gate}}
---
{kind: VirtualServer, name: printers, spec: {server: gate, preset: relay, clients: [127.0.0.5], oldDevices: {}}}
---
{kind: SMTPConnector, name: inside, spec: {routingGroup: here, addressSpaces: [firm.test, shared.test], allowRelay: true, smartHosts: ["%s"]}}
---
{kind: SMTPConnector, name: out, spec: {routingGroup: here, addressSpaces: ["*"], smartHosts: ["%[1]s"]}}
`

// accepts says whether a server accepts the last command of a dialogue.
func accepts(t *testing.T, server, from string, commands ...string) bool {
	t.Helper()
	conn, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}).Dial("tcp", server)
	harness.Must(t, err)
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(time.Minute))
	text := textproto.NewConn(conn)
	code, _, err := text.ReadResponse(220)
	for _, command := range commands {
		if err != nil || code >= 400 {
			t.Fatalf("%s before %s: %d, %v", server, command, code, err)
		}
		text.PrintfLine("%s", command)
		code, _, err = text.ReadResponse(0)
		if command == "STARTTLS" {
			text = textproto.NewConn(tls.Client(conn, &tls.Config{InsecureSkipVerify: true}))
		}
	}
	return err == nil && code < 400
}

func TestSameAnswersAsPostfix(t *testing.T) {
	postfix := harness.StartPostfix(t, "outside.test", nil, "relay_domains = firm.test, shared.test", "mynetworks = "+printer, "smtpd_peername_lookup = no")
	c := harness.Up(t, fmt.Sprintf(gate, postfix.Host()))
	port := c.Node("gate").SMTP
	both := func(want bool, from string, commands ...string) {
		t.Helper()
		if theirs, ours := accepts(t, postfix.Address(), from, commands...), accepts(t, port, from, commands...); theirs != want || ours != want {
			t.Errorf("%q from %s: Postfix accepts it: %t, Postroad: %t, want %t", commands, from, theirs, ours, want)
		}
	}
	const ehlo, mail = "EHLO c.example", "MAIL FROM:<a@b.example>"

	for _, domain := range []string{"@firm.test", "@shared.test"} {
		for local, plain := range map[string]bool{
			"eve": true, "@other.test:eve": true,
			"eve%other.test": false, "other.test!eve": false, `"eve@other.test"`: false, "bob+eve%other.test": false, "@firm.test:eve%other.test": false,
		} {
			both(plain, stranger, ehlo, mail, "RCPT TO:<"+local+domain+">")
			both(true, printer, ehlo, mail, "RCPT TO:<"+local+domain+">")
		}
	}

	both(true, printer, mail, "RCPT TO:<x@firm.test>", "DATA")
	both(true, printer, "STARTTLS", mail)
	both(true, printer, ehlo, "STARTTLS", mail+" SIZE=10")
	both(true, printer, "HELO mfp", mail+" SIZE=10", "RCPT TO:<Bob <x@firm.test>> NOTIFY=NEVER")
	for path, want := range map[string]bool{
		"<Core Switch <a@b.example>>": true, "<<a@b.example>>": true, `<"Core, Switch" <a@b.example>>`: true, "< a@b.example (Core) >": true, "<<>>": true,
		"<<<a@b.example>>>": false, "<<a@b.example> x>": false, "Core Switch <a@b.example>": false,
	} {
		both(want, printer, ehlo, "MAIL FROM:"+path)
	}

	accepts(t, port, stranger, mail)
	accepts(t, port, printer, mail, "RCPT TO:<nobody@example.test>")
	for command, wanted := range map[string][]string{
		"top devices --once --limit 20":                             {stranger + ": no EHLO", printer + ": 550 5.1.1 at RCPT"},
		"track find --refused -o json":                              {"oldDevices: {}", "sender-specified routing"},
		"route explain eve%other.test@firm.test --client 192.0.2.1": {"5.7.1", "sender-specified routing"},
		"get VirtualServer printers -o yaml":                        {"oldDevices: {}"},
	} {
		harness.Eventually(t, 20*time.Second, func() error { return harness.Contains(c.Ctl(strings.Fields(command)...).Stdout, wanted...) })
	}
}
