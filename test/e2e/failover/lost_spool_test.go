//go:build integration

package failover

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// talks waits until a node has sent some more keep-alives to each neighbour, so that they know
// what it knows.
func talks(t *testing.T, c *harness.Cluster, node string) {
	t.Helper()
	sent := func() (octets float64) {
		_, value, _ := strings.Cut(c.Metrics(node)(), `postroad_gossip_sent_bytes_total{frame="keepalives"} `)
		_, _ = fmt.Sscan(value, &octets)
		return octets
	}
	const several = 5 * 4 * 100 // keep-alives to four neighbours
	before := sent()
	harness.Eventually(t, 30*time.Second, func() error {
		if now := sent(); now < before+several {
			return fmt.Errorf("%s has sent %v octets of keep-alives, and %v before", node, now, before)
		}
		return nil
	})
}

// A node loses its disk with waiting mail. It is told by the others, and says so until the
// loss is accepted.
func TestSpoolIsLost(t *testing.T) {
	c := harness.Up(t, harness.DemoWithoutCopies(t), "--no-restart")
	l := &letters{t: t, c: c}
	c.Kill("berlin-2")
	l.send("berlin-1", "bruno@example.test", "britta@example.test")
	talks(t, c, "berlin-1")

	c.Kill("berlin-1")
	harness.Must(t, os.Rename(filepath.Join(c.Data, "nodes", "berlin-1", "spool"), filepath.Join(c.Data, "lost")))
	c.StartNode("berlin-1")
	const check = "no node has lost its spool"
	harness.Shows(t, 20*time.Second, c.Prints("linkstate", "validate"), "FAIL  "+check, "berlin-1: has another spool than the one in which mail waited at ",
		"(messages: 1)")
	if r := c.Ctl("node", "list"); !strings.Contains(r.Stdout, "(LOST)") {
		t.Errorf("node list does not show it:\n%s", r.Stdout)
	}
	c.Ctl("node", "accept-loss", "berlin-1").OK(t)
	if r := c.Ctl("linkstate", "validate"); !strings.Contains(r.Stdout, "PASS  "+check) {
		t.Errorf("the loss was accepted:\n%s%s", r.Stdout, r.Stderr)
	}
}
