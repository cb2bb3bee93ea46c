//go:build integration

package setup

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

// The forwarder of rootless Podman connects from inside the container to the container's own address. So does this test.
func TestContainerDistrustsItsOwnAddress(t *testing.T) {
	t.Parallel()
	c := newContained(t)
	own := c.Addr.String()
	network := netip.PrefixFrom(c.Addr, 16).Masked().Addr().String()
	start := func() *process {
		return c.launch("postroad init", "POSTROAD_DOMAIN=example.test", "POSTROAD_HOSTNAME=relay.example.test", "POSTROAD_ADMIN=ada",
			"POSTROAD_TYPE=relay", "POSTROAD_RELAY_NETWORKS="+network+" 255.255.0.0; 127.0.0.0/255.0.0.0")
	}
	forward := func() error { return c.send(c.host, "scan@mfp3.local", "pat@partner.example", "forwarded") }
	finds := func(check string, parts ...string) {
		t.Helper()
		harness.Shows(t, patience, func() string { return harness.OneLine(c.ctl("doctor --one --all --check " + check).Stdout) }, parts...)
	}
	const noOpenRelay = "No virtual server relays for untrusted clients."
	running := start().says(setUp)

	harness.Must(t, c.world.send(c.host, "scan@mfp3.local", "pat@partner.example", "direct"))
	c.Visit(t, func() {
		harness.Must(t, harness.SendLetter(t, "127.0.0.1:25", "scan@mfp3.local", "loopback", "Hello.", "pat@partner.example"))
	})
	finds("forwarded-clients", "No client was refused")
	if err := forward(); err == nil || !strings.Contains(err.Error(), "list the address by itself") {
		t.Fatalf("a forwarded client got %v", err)
	}
	finds("forwarded-clients", "WARN", own, "port_handler=slirp4netns")
	finds("open-relay", noOpenRelay)
	c.ctlSays("device list --only refused", own, "own address")
	if out := c.ctl("route explain pat@partner.example --client " + own).Stdout; !strings.Contains(out, "clients keep their addresses") {
		t.Errorf("route explain says:\n%s", out)
	}

	// An organisation without the setting refuses nobody. Its finding waits for a client, and outlasts a restart.
	c.ctl("patch Organization distrustOwnAddress=false").OK(t)
	harness.Eventually(t, patience, forward)
	finds("open-relay", "WARN", "own address "+own+", which may relay", "distrustOwnAddress=true")
	running.stop().OK(t)
	start()
	finds("open-relay", "WARN", "own address "+own+", which may relay")

	c.ctl("patch Organization distrustOwnAddress=true").OK(t)
	finds("open-relay", noOpenRelay)
	c.ctl("device allow everybody " + own).OK(t)
	harness.Eventually(t, patience, forward)
	finds("forwarded-clients", "No client was refused")

	c.ctl("device allow floor 10.77.1.0 255.255.255.0").OK(t)
	c.ctlSays("get Device floor -o yaml", "10.77.1.0/24")
}
