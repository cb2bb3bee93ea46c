//go:build integration

package hosts

import (
	"errors"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/e2e/wan"
)

// The path between two sites begins to drop large packets. On an open connection only the large
// probe shows the fault. The other direction has no connection yet, and its TLS handshake stalls.
func TestProbeFindsPathThatDropsLargePackets(t *testing.T) {
	t.Parallel()
	w := start(t, atlas{servers: []string{"paris-1", "oslo-1"}, links: []link{{a: "paris", b: "oslo", cost: 10}}}, func(*wan.Network) {})
	probe := func(from, to string, code int, wait string, words ...string) error {
		r := w.ctl(from+"-1", "probe", "--from", from, "--to", to, "--wait", wait)
		return errors.Join(r.Says(code), harness.Contains(harness.OneLine(r.Stdout), words...))
	}
	// On a slow machine the small probe may be late too, and then the test begins again.
	harness.Eventually(t, 2*time.Minute, func() error {
		w.net.Between("paris", "oslo", wan.Path{})
		if err := probe("paris", "oslo", 0, "20s", "paris-1 > oslo-1"); err != nil {
			return err
		}
		w.net.Between("paris", "oslo", wan.Path{MTU: 1400})
		return probe("paris", "oslo", 1, "2s", "s / WAITS", "the large probe waits on paris-1 (next hop: oslo-1)", "drops large packets")
	})
	harness.Eventually(t, 2*time.Minute, func() error {
		return probe("oslo", "paris", 1, "1s", "waits on oslo-1 (next hop: paris-1)", "the TLS handshake with it stalls", "drops large packets")
	})
}
