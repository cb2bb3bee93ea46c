//go:build integration

package linkstate

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// A server that lives and takes no mail is named, once mail waits for it; until its port is
// open again, and never while it only restarts.
func TestServerThatTakesNoMail(t *testing.T) {
	c := harness.Up(t, harness.Demo(t), "--no-restart")
	const check = "every node takes mail from the others"
	send := func(id string) {
		t.Helper()
		harness.Must(t, c.Send("berlin-1", "bruno@example.test", id, "x", "britta@example.test"))
	}
	c.Kill("berlin-2")
	send("restart@example.test")
	c.StartNode("berlin-2")
	c.WaitMail(20*time.Second, "berlin-2", "britta@example.test", "restart@example.test")
	if r := c.Ctl("linkstate", "validate"); !strings.Contains(r.Stdout, "PASS  "+check) {
		t.Errorf("after a restart:\n%s%s", r.Stdout, r.Stderr)
	}

	// A stopped virtual server is known to its node, which says so.
	c.Ctl("virtualserver", "stop", "berlin-2-smtp").OK(t)
	harness.Eventually(t, 30*time.Second, func() error {
		r := c.Ctl("linkstate", "validate")
		return errors.Join(r.Says(1), harness.Contains(r.Stdout, "berlin-2: refuses mail: the virtual server is stopped"))
	})

	// Only the others can find out that it runs and does not let them in.
	admit := func(network string) {
		t.Helper()
		const spec = "{kind: VirtualServer, name: berlin-2-smtp, spec: {server: berlin-2, bindings: [%q], connectionControl: {only: true, networks: [%s]}}}"
		c.Apply(fmt.Sprintf(spec, c.Node("berlin-2").SMTP, network)).OK(t)
	}
	admit("192.0.2.0/24")
	send("stop@example.test")
	harness.Eventually(t, 90*time.Second, func() error {
		r := c.Ctl("linkstate", "validate")
		return errors.Join(r.Says(1), harness.Contains(r.Stdout, "FAIL  "+check, "berlin-2: takes no mail connections from berlin-1: "))
	})
	if r := c.Ctl("node", "list").OK(t); !strings.Contains(r.Stdout, "CLOSED") ||
		!strings.Contains(r.Stderr, "berlin-2: takes no mail connections from berlin-1") {
		t.Errorf("node list says nothing of berlin-2:\n%s%s", r.Stdout, r.Stderr)
	}

	admit("127.0.0.0/8")
	c.WaitMail(30*time.Second, "berlin-2", "britta@example.test", "stop@example.test")
	if r := c.Ctl("linkstate", "validate").OK(t); !strings.Contains(r.Stdout, "PASS  "+check) {
		t.Errorf("after its start:\n%s%s", r.Stdout, r.Stderr)
	}
}
