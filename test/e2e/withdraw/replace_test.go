//go:build integration

package withdraw

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// as runs postroadctl for a person with a file of contexts of their own.
func (w world) as(contexts string, args ...string) harness.Result {
	w.Helper()
	return harness.Command(w.T, "", "env", append([]string{"POSTROAD_CONFIG=" + contexts, "POSTROAD_CONTEXT=", harness.Binary(w.T, "postroadctl")}, args...)...)
}

// does is as for a command that has to be carried out.
func (w world) does(contexts string, args ...string) harness.Result {
	w.Helper()
	return w.carriedOut(func() harness.Result { return w.as(contexts, args...) })
}

// keepSending sends mail from node to node until stop is called, which returns its IDs by mailbox.
func (w world) keepSending() (stop func() map[string][]string) {
	ctx, cancel := context.WithCancel(w.Context())
	sent := map[string][]string{}
	var sending sync.WaitGroup
	sending.Go(func() {
		for i, tick := 0, time.Tick(100*time.Millisecond); ctx.Err() == nil; i++ {
			from := nodes[i%3]
			to := nodes[(i+1+i/3%2)%3]
			id := fmt.Sprint("flow-", i)
			if err := w.send(from, to, id); err != nil {
				w.Errorf("%s has not taken %s: %v", from, id, err)
				return
			}
			sent[to] = append(sent[to], id)
			<-tick
		}
	})
	stop = func() map[string][]string {
		cancel()
		sending.Wait()
		return sent
	}
	w.Cleanup(func() { stop() })
	return stop
}

func TestRootIsReplacedWhileMailFlows(t *testing.T) {
	t.Parallel()
	w := start(t)
	home := t.TempDir()
	admin := filepath.Join(home, "admin.yaml")
	viewer := filepath.Join(home, "viewer.yaml")
	newRoot := filepath.Join(home, "ca2")
	oldAdmin, oldNode := w.copyOf("operator"), w.copyOf("oslo-1")
	w.as(admin, append([]string{"context", "import", "--ca-dir", w.caFolder(), "--endpoint", w.Node("paris-2").Admin}, oldAdmin.flags()...)...).OK(t)
	w.does(admin, "ca", "issuer", "paris-1")
	w.as(admin, "user", "add", "vera", "--role", "viewer", "--file", filepath.Join(home, "first.context")).OK(t)
	w.as(viewer, "context", "import", filepath.Join(home, "first.context")).OK(t)
	w.refuses("ca issuer", func() harness.Result {
		return w.as(admin, "ca", "withdraw", "paris-1", "--reason", "mistake", "--yes", "--force")
	})
	w.refuses("name a new folder", func() harness.Result { return w.as(admin, "ca", "replace", w.caFolder()) })
	stop := w.keepSending()

	for range 2 { // as after an interruption
		out := w.does(admin, "ca", "replace", newRoot).Stdout
		if !strings.Contains(out, "people still use the earlier root: vera\n") || strings.Contains(out, "hosts still use") {
			t.Errorf("ca replace says:\n%s", out)
		}
	}
	w.does(viewer, "node", "list") // with the earlier root alone
	if out := w.does(admin, "doctor", "--check", "old-authority").Stdout; !strings.Contains(out, "ca retire") {
		t.Errorf("doctor says:\n%s", out)
	}
	w.refuses("viewer/vera", func() harness.Result { return w.as(admin, "ca", "retire", "--yes") })
	w.as(admin, "user", "renew", "vera", "--file", filepath.Join(home, "second.context")).OK(t)
	w.as(viewer, "context", "import", filepath.Join(home, "second.context")).OK(t)
	w.does(admin, "ca", "retire", "--yes")

	for _, node := range nodes {
		w.shutsOut(node, oldAdmin)
		w.shutsOut(node, oldNode)
	}
	harness.Eventually(t, patience, func() error { return w.as(viewer, "linkstate", "validate").Err() })
	for node, ids := range stop() {
		for _, id := range ids {
			w.awaitMail(node, id)
		}
	}

	t.Log("hosts restart with files that still name the earlier root")
	w.RestartEtcd()
	w.restart("oslo-1")
	harness.Must(w.T, w.send("paris-2", "oslo-1", "afterwards"))
	w.awaitMail("oslo-1", "afterwards")
	w.does(admin, "--endpoint", w.Node("oslo-1").Admin, "ca", "withdraw", "vera", "--reason", "has left", "--yes")
	w.refuses("withdrawn", func() harness.Result { return w.as(viewer, "node", "list") })
	if out := w.does(admin, "doctor", "--check", "old-authority,trust-record,cert-withdrawn").Stdout; strings.Contains(out, "WARN") {
		t.Errorf("doctor says:\n%s", out)
	}
	for _, node := range nodes {
		if w.logs(node, "identity_withdrawn") == nil {
			t.Errorf("%s has taken its certificate for withdrawn", node)
		}
	}
	w.noBounces()
}
