//go:build integration

package actions

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/emersion/go-smtp"

	"github.com/postroad/postroad/test/e2e/harness"
)

// twoRelays takes mail at paris-1, and sends it from paris-2.
const twoRelays = `
{kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test}]}}
---
{kind: RoutingGroup, name: paris, spec: {secondCopy: {mode: prefer}}}
---
{kind: Server, name: paris-1, spec: {routingGroup: paris, fqdn: paris-1.example.test, smtpAddress: "127.0.0.1:2501", gossipAddress: "127.0.0.1:6901", adminAddress: "127.0.0.1:6951"}}
---
{kind: Server, name: paris-2, spec: {routingGroup: paris, fqdn: paris-2.example.test, smtpAddress: "127.0.0.1:2502", gossipAddress: "127.0.0.1:6902", adminAddress: "127.0.0.1:6952"}}
---
{kind: VirtualServer, name: mx, spec: {server: paris-1, bindings: ["127.0.0.1:2501"], relay: {networks: [127.0.0.0/24]}}}
---
{kind: VirtualServer, name: paris-2-smtp, spec: {server: paris-2, bindings: ["127.0.0.1:2502"]}}
---
{kind: SMTPConnector, name: internet, spec: {routingGroup: paris, localBridgeheads: [paris-2], smartHosts: [%q], addressSpaces: ["SMTP:*"]}}
---
{kind: Device, name: printer, spec: {addresses: [127.0.0.40], virtualServers: [mx]}}
`

func TestBlockADevice(t *testing.T) {
	const patience = time.Minute
	outside := harness.StartOutside(t)
	c := harness.Up(t, "{kind: Organization, name: example}\n---"+fmt.Sprintf(twoRelays, outside.Host))
	says := func(code int, command string, parts ...string) {
		t.Helper()
		harness.Must(t, c.AtNode("paris-1", "", strings.Fields(command)...).Says(code, parts...))
	}
	scan := func(id string) error {
		from := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 40)}}
		conn, err := from.DialContext(t.Context(), "tcp", c.Node("paris-1").SMTP)
		harness.Must(t, err)
		client := smtp.NewClient(conn)
		defer client.Close()
		return client.SendMail(alice, []string{"scans@outside.test"}, strings.NewReader(harness.Letter(alice, "scans@outside.test", id, "text")))
	}
	othersFlow := func(id string) {
		t.Helper()
		harness.Must(t, c.Send("paris-1", alice, id, "text", known))
		outside.Wait(known, id)
	}

	says(0, "node outbound disable paris-2 --yes --reason test")
	harness.Must(t, scan("early@test"))
	harness.Shows(t, patience, c.Prints("queue", "messages", "--filter", "node = paris-2"), "scans@outside.test")
	says(3, "device block prnter --reason loop", "no Device or Account has that name")
	says(0, "device block printer --reason loop", "printer (127.0.0.40) is blocked on 2 nodes.", "paris-2: 1 message held")
	says(0, "node outbound enable paris-2 --yes")
	for i := range 9 {
		harness.Must(t, scan(fmt.Sprint("late", i, "@test")))
	}
	harness.Shows(t, patience, c.Prints("status"), "printer is blocked, by ", ": loop (10 messages held)")
	says(0, "device list printer", "printer is blocked, by ")
	says(0, "queue list", "`device unblock printer`: blocked by ")
	says(0, "directory log", "block printer")

	// The held mail and its second copies exceed the limits on messages, and the disk is nearly short.
	for _, node := range []string{"paris-1", "paris-2"} {
		c.Change("patch", "Server", node, "backPressure.messagesMedium=6", "backPressure.messagesHigh=7").OK(t)
	}
	c.Change("patch", "Server", "paris-1", "backPressure.diskSizeMedium=1000000000000000").OK(t)
	harness.Shows(t, patience, c.Prints("node", "list"), "medium (disk)")
	if err := scan("refused@test"); err == nil || !strings.Contains(err.Error(), "452") {
		t.Errorf("with little disk space, the printer got: %v", err)
	}
	othersFlow("pressed@test")

	c.Change("device", "remove", "printer").OK(t)
	c.Kill("paris-2")
	says(6, "device unblock printer", "unblocked on 1 of 2 nodes", "paris-1: 9 messages released", "paris-2 may still block printer")
	c.Change("patch", "Server", "paris-1", "backPressure.messagesMedium=600", "backPressure.messagesHigh=700")
	c.StartNode("paris-2")
	harness.Shows(t, patience, c.Prints("status"), "printer is not blocked on paris-1", "(10 messages held)")
	othersFlow("restarted@test")
	if got := outside.Mailbox("scans@outside.test"); len(got) > 0 {
		t.Fatalf("%d scans have left", len(got))
	}
	says(0, "device unblock PRINTER", "paris-1: was not blocked", "paris-2: 10 messages released")
	harness.Eventually(t, patience, func() error {
		if got := outside.Mailbox("scans@outside.test"); len(got) != 10 {
			return fmt.Errorf("%d of 10 scans have arrived", len(got))
		}
		return nil
	})
	says(0, "device unblock printer", "No block has the name printer")
}
