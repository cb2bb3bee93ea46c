//go:build integration

package failover

import (
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// `postroad up` starts a node again even with --no-restart, and a node without a supervisor replaces itself.
func TestNodeRestart(t *testing.T) {
	t.Parallel()
	c := harness.Up(t, harness.DemoWithoutCopies(t), "--no-restart")
	c.Kill("oslo-1")
	c.StartNode("oslo-1")
	c.Await(time.Minute, "node", "restart", "oslo-1", "--dry-run")
	harness.Has(t, c.Ctl("node", "restart", "paris-1", "oslo-1").OK(t).Stdout, "paris-1: back with version", "oslo-1: back with version")
}
