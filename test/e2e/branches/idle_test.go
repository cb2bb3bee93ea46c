//go:build integration

package branches

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/e2e/sickhost"
)

// A TLS handshake costs as much as twenty heartbeats of etcd, so idle members must keep their connections.
func TestIdleMembersOpenNoConnections(t *testing.T) {
	t.Parallel()
	org := sickhost.NewBranches(t, sickhost.Near, sickhost.BranchPlan{Site: "lyon", Member: true})
	// The heartbeats are the clock of this test. So many octets are about a hundred of them.
	const peerPort, heartbeats = 2380, 50_000
	accepted := func() []string {
		return []string{acceptedBy(t, org.Machines["paris"]), acceptedBy(t, org.Machines["lyon"])}
	}
	before, since := accepted(), org.Octets("lyon", peerPort)
	harness.Eventually(t, 2*time.Minute, func() error {
		if now := accepted(); !slices.Equal(now, before) {
			before, since = now, org.Octets("lyon", peerPort)
		}
		if quiet := org.Octets("lyon", peerPort) - since; quiet < heartbeats {
			return fmt.Errorf("the hosts have accepted %v connections, the last one %d octets ago", before, quiet)
		}
		return nil
	})
}

// acceptedBy returns the kernel's count of the TCP connections that a host has accepted.
func acceptedBy(t *testing.T, m *harness.Machine) string {
	t.Helper()
	var counters string
	m.Visit(t, func() { counters = harness.ReadFile(t, "/proc/thread-self/net/snmp") })
	tcp := harness.With(strings.Split(counters, "\n"), "Tcp: ")
	return strings.Fields(tcp[1])[slices.Index(strings.Fields(tcp[0]), "PassiveOpens")]
}
