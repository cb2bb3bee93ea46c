//go:build integration

package doctor

import (
	"syscall"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

func TestStatusAnswersWhileHostsAreDown(t *testing.T) {
	t.Parallel()
	c := harness.Up(t, harness.DemoWithoutCopies(t), "--no-restart")
	says := func(code int, parts ...string) {
		t.Helper()
		harness.Eventually(t, *patience, func() error { return c.Ctl("status").Says(code, parts...) })
	}
	says(0, "All is well.", "all up")
	c.Kill("oslo-1")
	says(1, "Node oslo-1 is down", "FAIL  node-silent  Server/oslo-1", "1 down")
	c.Signal(c.Endpoints().Etcd.PID, syscall.SIGKILL)
	says(1, "Node oslo-1 is down", "FAIL  etcd-down")
}
