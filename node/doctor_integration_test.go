//go:build integration

package node

import (
	"os"
	"testing"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// A cluster is broken in one way after the other. Each time, doctor names that cause and no other.
func TestDoctorOfALiveCluster(t *testing.T) {
	c := startCluster(t)
	c.awaitCauses("")
	c.doctorOfVirtualServer()
	c.doctorOfAFieldFromTheFuture()

	key := c.members["berlin-1"].cfg.TLS.Key
	if err := os.Rename(key, key+".away"); err != nil {
		t.Fatal(err)
	}
	c.awaitCauses("FAIL cert-unreadable Server/berlin-1")
	if err := os.Rename(key+".away", key); err != nil {
		t.Fatal(err)
	}

	server := c.object("Server", "berlin-2")
	server.GetServer().BackPressure = &directoryv1.BackPressure{DiskSizeMedium: 1 << 60, DiskSizeHigh: 1 << 60}
	c.apply(server)
	c.awaitCauses("FAIL disk-full " + c.members["berlin-2"].cfg.Data)
	server = c.object("Server", "berlin-2")
	server.GetServer().BackPressure = nil
	server.GetServer().Drain = directoryv1.DrainMode_DRAIN_MODE_HARD
	c.apply(server)
	c.awaitCauses("WARN drained Server/berlin-2")
	server = c.object("Server", "berlin-2")
	server.GetServer().Drain = directoryv1.DrainMode_DRAIN_MODE_UNSPECIFIED
	c.apply(server)

	c.awaitMayStop("paris-2", "paris-2 may be stopped now.")
	c.awaitMayStop("oslo-1", "oslo-1 may be stopped now.")
	c.halt("paris-1")
	c.awaitCauses("FAIL node-silent Server/paris-1")
	c.awaitMayStop("paris-2", "no route from berlin to SMTP:*, from oslo to SMTP:*.")
	c.doctorOfStoppedNode("paris-1")
}
