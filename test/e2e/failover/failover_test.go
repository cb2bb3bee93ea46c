//go:build integration

// Package failover proves that mail finds its way when things die: a
// bridgehead, a whole site, etcd.
package failover

import (
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// letters counts messages so that each has an ID of its own.
type letters struct {
	t *testing.T
	c *harness.Cluster
	n int
}

func (l *letters) send(from, sender, to string) string {
	l.t.Helper()
	l.n++
	id := fmt.Sprintf("%s-%d@example.test", strings.ReplaceAll(l.t.Name(), "/", "-"), l.n)
	harness.Must(l.t, l.c.Send(from, sender, id, "x", to))
	return id
}

// path is the nodes that received a message, by its tracking.
func path(t *testing.T, c *harness.Cluster, id string) string {
	t.Helper()
	out := c.Ctl("track", "follow", id).Stdout
	var nodes []string
	for _, line := range strings.Split(out, "\n") {
		if f := strings.Fields(line); len(f) > 5 && f[5] == "RECEIVE" || len(f) > 4 && f[4] == "RECEIVE" {
			for _, w := range f {
				if strings.HasPrefix(w, "paris-") || strings.HasPrefix(w, "berlin-") || strings.HasPrefix(w, "oslo-") {
					nodes = append(nodes, w)
					break
				}
			}
		}
	}
	return strings.Join(nodes, " ")
}

func TestBridgeheadDies(t *testing.T) {
	c := harness.Up(t, harness.DemoWithoutCopies(t), "--no-restart")
	l := &letters{t: t, c: c}
	c.WaitMail(10*time.Second, "oslo-1", "olav@example.test", l.send("paris-1", "alice@example.test", "olav@example.test"))

	t.Log("one of berlin's two bridgeheads dies")
	c.Kill("berlin-1")
	id := l.send("paris-1", "alice@example.test", "olav@example.test")
	c.WaitMail(10*time.Second, "oslo-1", "olav@example.test", id)
	if p := path(t, c, id); !strings.Contains(p, "berlin-2") {
		t.Errorf("the message went %q, not by berlin-2", p)
	}

	t.Log("the other one dies too: the direct way is left")
	c.Kill("berlin-2")
	id = l.send("paris-1", "alice@example.test", "olav@example.test")
	c.WaitMail(10*time.Second, "oslo-1", "olav@example.test", id)
	if p := path(t, c, id); strings.Contains(p, "berlin") || !strings.Contains(p, "oslo-1") {
		t.Errorf("the message went %q, not the direct way", p)
	}
	harness.Shows(t, 10*time.Second, c.Prints("route", "explain", "olav@example.test", "--from", "paris-1"), "cost 30", "paris-oslo")
	harness.Shows(t, 10*time.Second, c.Prints("linkstate", "list"), "down")

	t.Log("mail for the dead site waits, and is delivered when the site is back")
	held := l.send("paris-1", "alice@example.test", "bruno@example.test")
	harness.Shows(t, 10*time.Second, c.Prints("queue", "list", "--busy"), "unreachable")
	c.WithoutSettling("both nodes of the site start together").StartNode("berlin-1")
	c.StartNode("berlin-2")
	c.WaitMail(45*time.Second, "berlin-1", "bruno@example.test", held)

	t.Log("traffic returns to the cheap way")
	harness.Shows(t, 20*time.Second, c.Prints("route", "explain", "olav@example.test", "--from", "paris-1"), "cost 20")
	id = l.send("paris-1", "alice@example.test", "olav@example.test")
	c.WaitMail(10*time.Second, "oslo-1", "olav@example.test", id)
	if p := path(t, c, id); !strings.Contains(p, "berlin") {
		t.Errorf("the message went %q, not by berlin again", p)
	}
	harness.Shows(t, 20*time.Second, c.Prints("linkstate", "list"), "!DIFFERS", "!DOWN")
}

func TestEtcdStops(t *testing.T) {
	c := harness.Up(t, harness.DemoWithoutCopies(t), "--no-restart")
	l := &letters{t: t, c: c}
	// No process ends by SIGHUP: it means to look at files again.
	for _, pid := range append(c.PIDs(), c.Endpoints().PID) {
		c.Signal(pid, syscall.SIGHUP)
	}
	for _, name := range []string{"etcd", "oslo-1"} {
		harness.Shows(t, 10*time.Second, harness.File(filepath.Join(c.Data, "log", name+".log")), `"reload"`)
	}
	c.WaitMail(10*time.Second, "oslo-1", "olav@example.test", l.send("paris-1", "alice@example.test", "olav@example.test"))

	c.Signal(c.Endpoints().Etcd.PID, syscall.SIGKILL)
	c.WaitMail(10*time.Second, "oslo-1", "olav@example.test", l.send("paris-2", "alice@example.test", "olav@example.test"))

	t.Log("a node that starts without etcd lives from its catalog")
	c.Kill("oslo-1")
	c.WithoutSettling("mail for the node arrives while it starts").StartNode("oslo-1")
	c.WaitMail(30*time.Second, "oslo-1", "olav@example.test", l.send("berlin-1", "bruno@example.test", "olav@example.test"))
	c.WaitMail(20*time.Second, "paris-1", "alice@example.test", l.send("oslo-1", "olav@example.test", "alice@example.test"))

	harness.Shows(t, 20*time.Second, c.Prints("node", "list"), "AWAY", "oslo-1")
	if r := c.Ctl("get", "Server", "paris-1"); r.Code != 0 || !strings.Contains(r.Stderr, "catalog") {
		t.Errorf("get does not answer from the catalog: %+v", r)
	}
	change := c.Apply("kind: RoutingGroup\nname: rome\n")
	if change.Code != 5 {
		t.Errorf("apply without etcd: %+v, want exit code 5", change)
	}
}
