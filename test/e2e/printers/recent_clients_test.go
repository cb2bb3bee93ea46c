//go:build integration

package printers

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/smtp"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

const twoSites = `
kind: Organization
name: example
---
kind: RoutingGroup
name: office
---
kind: Server
name: one
spec: {routingGroup: office, fqdn: one.example.test}
---
kind: Server
name: two
spec: {routingGroup: office, fqdn: two.example.test}
---
kind: RecipientPolicy
name: default
spec: {domains: [{domain: example.test}]}
---
kind: Recipient
name: bo
spec: {addresses: [bo@example.test], mailbox: {homeServer: one}}
`

// The scanners send to one node, and the administrator asks the other.
func TestAChangeNamesTheRecentClientsOfAnotherNode(t *testing.T) {
	t.Parallel()
	c := harness.Up(t, twoSites)
	address := fmt.Sprint("127.0.0.1:", harness.Ports(t, 1))
	office := func(settings string) string {
		return fmt.Sprintf("kind: VirtualServer\nname: office\nspec: {server: two, bindings: [%q], %s}", address, settings)
	}
	const wide, narrow = "relay: {only: true, networks: [127.0.8.0/24]}", "relay: {only: true, networks: [127.0.8.7]}"
	c.Apply(office(wide)).OK(t)
	harness.AwaitPort(t, address)
	scan := func(from string, overTLS bool) error {
		conn, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}).Dial("tcp", address)
		harness.Must(t, err)
		defer conn.Close()
		client, err := smtp.NewClient(conn, "two")
		harness.Must(t, err)
		if overTLS {
			harness.Must(t, client.StartTLS(&tls.Config{InsecureSkipVerify: true, MaxVersion: tls.VersionTLS12}))
		}
		if err := errors.Join(client.Mail("scan@example.test"), client.Rcpt("bo@example.test")); err != nil {
			return err
		}
		w, err := client.Data()
		harness.Must(t, err)
		fmt.Fprint(w, "Subject: Scan\r\n\r\nScan\r\n")
		return w.Close()
	}
	harness.Must(t, errors.Join(scan("127.0.8.6", false), scan("127.0.8.7", true)))
	preview := func(settings string) string {
		r := c.AtNode("one", harness.AllowOwnSenders(t, office(settings)), "apply", "-f", "-", "--dry-run").OK(t)
		return r.Stdout + r.Stderr
	}

	harness.Has(t, preview(narrow), "this change refuses 1 recent client: 127.0.8.6, with 550 5.7.1")
	harness.Has(t, preview(wide+", tls: {required: true}"), "this change refuses 1 recent client: 127.0.8.6, with 530")
	harness.Has(t, preview(wide+", tls: {onlyTls13: true}"), "this change refuses 1 recent client: 127.0.8.7, because")
	harness.Has(t, preview(wide+", greeting: hello"), "!warning")

	harness.Has(t, c.Apply(office(narrow)).OK(t).Stderr, "refuses 1 recent client: 127.0.8.6", "postroadctl directory undo")
	if scan("127.0.8.6", false) == nil {
		t.Error("the client that was named is still accepted")
	}
	harness.Must(t, scan("127.0.8.7", true))

	c.Terminate(c.Node("two").PID)
	harness.Has(t, preview(narrow+", tls: {required: true}"), "may refuse clients of two", "two did not answer")
	harness.Has(t, preview(narrow+", greeting: hello"), "!recent client")
}
