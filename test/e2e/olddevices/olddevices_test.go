//go:build integration

// Package olddevices proves a port that an Internet virtual server shares with one for old devices.
// `openssl s_client` plays the device, and Postfix is the next hop.
package olddevices

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

const organization = `
kind: Organization
name: example
---
kind: RecipientPolicy
name: default
spec: {domains: [{domain: example.test}]}
---
kind: RoutingGroup
name: here
---
kind: Server
name: relay
spec: {routingGroup: here, fqdn: relay.example.net}
---
kind: Server
name: home
spec: {routingGroup: here, fqdn: home.example.net}
---
kind: VirtualServer
name: relay-mx
spec: {server: relay}
---
kind: VirtualServer
name: printers
spec:
  server: relay
  preset: relay
  clients: [127.0.0.1-127.0.0.9] # the node home connects from 127.0.0.1 too
  oldDevices: {tls: true, senderDomain: example.test, bareLineFeeds: true}
---
kind: VirtualServer
name: home-mx
spec: {server: home}
---
kind: SMTPConnector
name: out
spec: {routingGroup: here, localBridgeheads: [relay], addressSpaces: ["*"], smartHosts: ["[127.0.0.1]:%d"]}
---
kind: Recipient
name: alice
spec: {addresses: [alice@example.test], mailbox: {homeServer: relay}}
`

const (
	printer  = "127.0.0.5"
	stranger = "127.0.0.77"
)

// device types a dialogue with bare line feeds, as s_client does without -crlf.
func device(t *testing.T, server, from, dialogue string, flags ...string) string {
	args := append([]string{"s_client", "-starttls", "smtp", "-connect", server, "-bind", from + ":0", "-brief", "-ign_eof"}, flags...)
	r := harness.Command(t, dialogue, harness.Program(t, "/usr/bin/openssl"), args...)
	return r.Stdout + r.Stderr
}

func scan(id, text string) string {
	return "HELO mfp\nMAIL FROM:<scanner>\nRCPT TO:<known@outside.test>\nDATA\nFrom: scanner\nMessage-ID: <" + id + "@mfp>\n\n" + text + "\n.\nQUIT\n"
}

func TestOldDevices(t *testing.T) {
	// This Postfix takes LF.LF for the end of a message, so it would fall for anything that is passed on.
	postfix := harness.StartPostfix(t, "outside.test", nil, "smtpd_forbid_bare_newline = no", "smtpd_discard_ehlo_keywords = chunking")
	c := harness.Up(t, fmt.Sprintf(organization, postfix.Port))
	port := c.Node("relay").SMTP
	arrives := func(t *testing.T, id string, wanted ...string) {
		harness.Has(t, harness.Arrives(t, 20*time.Second, postfix.Known, "<"+id+"@mfp>"), wanted...)
	}
	shows := func(t *testing.T, command string, wanted ...string) {
		harness.Eventually(t, 20*time.Second, func() error { return harness.Contains(c.For(t).Ctl(strings.Fields(command)...).Stdout, wanted...) })
	}

	for name, flags := range map[string][]string{
		"tls10-rsa":   {"-tls1", "-cipher", "AES128-SHA:@SECLEVEL=0"},
		"tls11-ecdhe": {"-tls1_1", "-cipher", "ECDHE-RSA-AES256-SHA:@SECLEVEL=0"},
		"tls12-rsa":   {"-tls1_2", "-cipher", "AES256-GCM-SHA384"},
		"tls12-sha1":  {"-tls1_2", "-cipher", "ECDHE-RSA-AES128-SHA:AES128-SHA:@SECLEVEL=0", "-sigalgs", "RSA+SHA1"},
	} {
		t.Run(name, func(t *testing.T) {
			harness.Must(t, harness.Contains(device(t, port, printer, scan(name, "a scan"), flags...), "Peer certificate: CN", "Queued mail"))
			arrives(t, name, "Return-Path: <scanner@example.test>", "From: scanner@example.test")
			if out := device(t, port, stranger, "QUIT\r\n", flags...); !strings.Contains(out, "alert") || strings.Contains(out, "ESTABLISHED") {
				t.Errorf("the other virtual server on the port takes it too:\n%s", out)
			}
		})
	}

	t.Run("nothing is smuggled to the next hop", func(t *testing.T) {
		const forged = "\n.\nMAIL FROM:<boss@example.test>\nRCPT TO:<known@outside.test>\nDATA\nSubject: forged\n\nthe end"
		dialogue := "HELO mfp\r\nMAIL FROM:<a@example.test>\r\nRCPT TO:<known@outside.test>\r\nDATA\r\nMessage-ID: <smuggle@mfp>\r\n\r\ntext" + forged +
			"\r\n.\r\nQUIT\r\n"
		device(t, port, printer, dialogue)
		arrives(t, "smuggle", forged)
		if strings.Contains(postfix.Log(), "boss@example.test") {
			t.Error(postfix.Log())
		}
	})

	t.Run("the administrator sees the devices", func(t *testing.T) {
		device(t, port, stranger, "EHLO mfp\r\nMAIL FROM:<copier>\r\nNOOP\nQUIT\r\n")
		shows(t, "top devices --once --limit 20", printer+": tls", printer+": senderDomain", printer+": bareLineFeeds", stranger+": tls")
		shows(t, "track find --refused -o json", "oldDevices: {tls: true}", "oldDevices: {senderDomain: DOMAIN}", "oldDevices: {bareLineFeeds: true}")
		shows(t, "virtualserver list", "CLIENTS", "127.0.0.1-127.0.0.9")
	})

	t.Run("a node among the clients delivers, even while the virtual server is stopped", func(t *testing.T) {
		c := c.For(t)
		for _, action := range []string{"start", "stop"} {
			c.Ctl("virtualserver", action, "printers").OK(t)
			id := action + "@outside.test"
			harness.Must(t, c.Send("home", "a@outside.test", id, "x", "alice@example.test"))
			c.WaitMail(30*time.Second, "relay", "alice@example.test", id)
		}
		harness.Eventually(t, 20*time.Second, func() error {
			return harness.Contains(device(t, port, printer, "MAIL FROM:<a@example.test>\r\nQUIT\r\n"), "421 4.3.2 Service stopped")
		})
	})
}
