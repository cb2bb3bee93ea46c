//go:build integration

package console

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/smtp"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// scan sends a message from a printer with an address of its own.
// Without an id, it hangs up after the recipient.
func scan(server, printer, id, to string) error {
	conn, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(printer)}}).Dial("tcp", server)
	if err != nil {
		return err
	}
	defer conn.Close()
	c, err := smtp.NewClient(conn, "relay")
	if err != nil {
		return err
	}
	if err := errors.Join(c.Hello("MFP3.local"), c.Mail("scan@mfp3.local"), c.Rcpt(to)); err != nil || id == "" {
		return err
	}
	w, err := c.Data()
	if err != nil {
		return err
	}
	fmt.Fprintf(w, "Message-ID: <%s>\r\nSubject: Scan\r\n\r\n%[1]s\r\n", id)
	return w.Close()
}

// scanWhenAllowed first waits without sending, because a node does not count a message that began before it knew the device.
func scanWhenAllowed(t testing.TB, server, printer, id, to string) {
	harness.Eventually(t, time.Minute, func() error { return scan(server, printer, "", to) })
	harness.Must(t, scan(server, printer, id, to))
}

// relayPort opens a port on a node, with the settings that `postroad init --type relay` writes.
func relayPort(t testing.TB, c *harness.Cluster, node string) (address string) {
	address = fmt.Sprint("127.0.0.1:", harness.Ports(t, 1))
	c.Apply(fmt.Sprintf("kind: VirtualServer\nname: office\nspec: {server: %s, bindings: [%q], relay: {only: true, networks: [127.0.8.0/24]}}",
		node, address)).OK(t)
	harness.AwaitPort(t, address)
	return address
}

// The printer is refused by another node than the one that serves the console.
func (d demo) TestAllowARefusedPrinterInFourClicks(t *testing.T) {
	const printer, unnamed, to = "127.0.9.40", "127.0.8.7", "antoine@example.test"
	relay := relayPort(t, d.Cluster, "oslo-1")
	t.Cleanup(func() { d.Change("delete", "VirtualServer", "office").OK(t) })
	refusedWith(t, "Unable to relay", func() error { return scan(relay, printer, "refused@scan", to) })
	harness.Must(t, scan(relay, unnamed, "unnamed@scan", to))

	k := desk{d.atTheDoor(t, "admin", "printer-admin"), t, new(int)}
	clicks := 0
	click := func(label string) { k.Press(label); clicks++ }
	k.ExpectStatus(http.StatusBadRequest)
	click("Sign in")
	click("Devices")
	k.See(printer+" calls itself “MFP3.local”", "Unable to relay")
	k.Wait(`document.activeElement.value == "mfp3"`) // the name can be typed without a click
	k.Fill("[autofocus]", "scanner-2")
	k.picture()
	click("Allow " + printer)
	k.See("scanner-2 may send from " + printer)
	k.picture()
	click("Apply")
	k.See("The change is applied", "scanner-2", "none; records begin")
	if clicks > 4 {
		t.Errorf("it took %d clicks, want at most 4", clicks)
	}
	scanWhenAllowed(t, relay, printer, "allowed@scan", to)

	ctl := func(args ...string) func() string { return func() string { return d.Ctl(args...).Stdout } }
	harness.Shows(t, time.Minute, ctl("device", "list", printer), "scanner-2", "active", "1 message", "!REFUSED")
	harness.Shows(t, time.Minute, ctl("track", "follow", "allowed@scan"), "["+printer+"] (scanner-2)", "DELIVER")
	harness.Shows(t, time.Minute, ctl("top", "clients", "--limit", "100"), "scanner-2")
	harness.Shows(t, time.Minute, ctl("route", "explain", to, "--client", printer), printer+" is the device scanner-2, which may relay at office")

	k.Press("Devices")
	k.Press("Unnamed")
	k.picture()
	k.Press("Give a name")
	k.review("name", "scanner-2")
	k.See("exists already")
	k.review("name", "payroll", "owner", "Accounting")
	k.apply()
	k.See("Accounting", "1 message") // its earlier mail counts
	k.Press("Change")
	k.review("address", printer)
	k.See("belongs to Device/")
	k.Press("Devices")
	k.picture()
	harness.Has(t, d.Ctl("device", "remove", "payroll").OK(t).Stderr, "last sent mail", "127.0.8.0/24")

	k.begin("Remove a device")
	k.review("name", printer)
	k.See("scanner-2 last sent mail")
	k.apply()
	refusedWith(t, "Unable to relay", func() error { return scan(relay, printer, "removed@scan", to) })
}

// The test has a cluster of its own, because it stops a node.
func TestDevicesWhileANodeIsDown(t *testing.T) {
	c := harness.Up(t, harness.Demo(t))
	relay := relayPort(t, c, "oslo-1")
	c.Ctl("device", "allow", "scanner-2", "127.0.9.40", "--owner", "Facilities").OK(t)
	scanWhenAllowed(t, relay, "127.0.9.40", "before@scan", "antoine@example.test")
	c.Terminate(c.Node("oslo-1").PID)

	harness.Shows(t, time.Minute, func() string {
		r := c.Ctl("device", "list", "--node", consoleNode)
		return fmt.Sprint(r.Stdout, r.Stderr, " exit ", r.Code)
	}, "scanner-2", "not known", "oslo-1", "exit 6")
	c.Ctl("device", "allow", "payroll", "127.0.9.41", "--node", consoleNode).OK(t)

	c.StartNode("oslo-1")
	harness.Shows(t, time.Minute, func() string { return c.Ctl("device", "list", "facilities").Stdout }, "scanner-2", "active", "1 message", "!payroll")
	scanWhenAllowed(t, relay, "127.0.9.41", "after@scan", "antoine@example.test")
}
