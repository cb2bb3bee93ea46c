//go:build integration

package setup

import (
	"fmt"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// A relay of init starts without a certificate and without its admin port, and its administrator can correct both.
func TestRelayStartsWithFaultyObjects(t *testing.T) {
	t.Parallel()
	hosts := newHosts(t, "relay", "printer")
	h, printer := hosts["relay"], hosts["printer"]
	line := fmt.Sprintf("sudo postroad init --foreground --domain example.test --hostname relay.example.test --type relay "+
		"--smart-host %s --relay-networks %[1]s", printer.Addr)
	p := h.start(line).says(setUp)
	h.run("sudo postroadctl patch VirtualServer submission tls.certificateFile=/etc/postroad/mx.crt tls.keyFile=/etc/postroad/mx.key").OK(t)
	h.run("sudo postroadctl patch Server relay adminAddress=relay.example.test:2379").OK(t)
	p.stop().OK(t)

	h.start(line).says("already set up")
	succeeds := func(line string) {
		t.Helper()
		harness.Eventually(t, time.Minute, func() error { return h.run(line).Err() })
	}
	succeeds("sudo postroad health --ready")
	harness.Must(t, printer.send(h, "scan@example.test", "pat@partner.test", "scan"))
	succeeds("sudo postroadctl --endpoint unix:/run/postroad/admin.sock patch Server relay adminAddress=")
	succeeds("sudo postroadctl patch VirtualServer submission tls.certificateFile= tls.keyFile=")
	succeeds("sudo postroadctl doctor --check port-taken,object-degraded")
}
