//go:build integration

package setup

import (
	"net"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// The relays of a site follow one change, and one of them is removed while the smart host is down and a client is idle.
func TestRelaysShareTheirVirtualServers(t *testing.T) {
	t.Parallel()
	hosts := newHosts(t, "relay-1", "relay-2")
	first := hosts["relay-1"]
	second := hosts["relay-2"]
	first.start("sudo postroad init --foreground --type relay --domain example.test --hostname relay-1.example.test " +
		"--smart-host [relay-1.example.test]:2599").says(setUp)
	second.start(first.joinLine("postroadctl node add relay-2")).says(setUp)
	harness.Has(t, first.run("postroadctl get VirtualServer").OK(t).Stdout, "on the servers of office", "!relay-2")

	if first.send(second, "scan@example.test", "pat@partner.test", "refused@example.test") == nil {
		t.Error("a stranger may relay")
	}
	// The smart host is dead. Without this setting, the waiting message could move to relay-1 before relay-2 is removed.
	first.run("postroadctl patch SMTPConnector internet detection.suppressStateChanges=true").OK(t)
	first.run("postroadctl patch VirtualServer mx relay.networks+=" + first.Addr.String()).OK(t)
	harness.Eventually(t, time.Minute, func() error { return first.send(second, "scan@example.test", "pat@partner.test", "waits@example.test") })
	first.run("postroadctl doctor --check filter-ignored,node-silent").OK(t)

	first.Visit(t, func() {
		idle, err := net.Dial("tcp", second.Addr.String()+":25")
		harness.Must(t, err)
		t.Cleanup(func() { idle.Close() })
	})
	harness.Must(t, first.run("postroadctl node remove relay-2 --timeout 2m").Says(0, "Server/relay-2 deleted"))
	harness.Has(t, first.run("postroadctl track follow waits@example.test").OK(t).Stdout, "taken over from relay-2: it is being removed")
	harness.Has(t, first.run("postroadctl queue messages").OK(t).Stdout, "pat@partner.test")
	harness.Must(t, first.send(first, "scan@example.test", "pat@partner.test", "later@example.test"))
}
