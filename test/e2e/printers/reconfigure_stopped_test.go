//go:build integration

package printers

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/standin"
)

func TestReconfigureWhileTheNodeIsStopped(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	google := gmail().serve(t, s)
	hve := highVolumeEmail().serve(t, s)
	s.network.Start()
	s.write(t, "/provider.secret", google.secret+"\n")
	s.write(t, "/hve.secret", hve.secret+"\n")
	s.start(t, quickStart(t))
	reconfigure := func(flags string, code int, texts ...string) {
		t.Helper()
		harness.Must(t, s.run(t, "postroad reconfigure "+flags).Says(code, texts...))
	}
	const (
		skipped = "checks were skipped"
		toHVE   = "--provider microsoft365-hve --provider-secret-file /hve.secret --provider-tenant " + standin.Tenant + " --provider-client-id " + standin.ClientID
	)
	reconfigure("--relay-networks 10.8.0.0/16", 0, "!"+skipped)

	resume := s.stopNode(t)
	reconfigure("--relay-networks 172.0.0.0/8 --dry-run", 0, skipped, "public", "Nothing was changed")
	reconfigure("--relay-networks 10.8.0.0/16", 0, "No changes.")
	for _, flags := range []string{
		"--relay-networks 127.0.0.1,10.9.0.0/16", "--admin grace", "--channel mail --channel-to oncall@partner.example",
		"--acme-agree-to-terms --acme-url https://acme.example.com/directory", "--acme-agree-to-terms=false",
	} {
		reconfigure(flags, 0, skipped, "!bounce")
		reconfigure(flags, 0, "No changes.")
	}
	reconfigure("--channel none", 0, "Channel/mail deleted")
	reconfigure("--provider-secret-file /provider.secret", 0, "Authenticated", "No changes.")

	t.Log("only the change that takes a route away needs --force")
	reconfigure(toHVE, 1, "it takes a route away", "nothing was changed", "systemctl start postroad", "--force")
	reconfigure(toHVE+" --force", 0, "it takes a route away", "SMTPConnector/internet changed")
	reconfigure("--provider gmail --provider-secret-file /provider.secret", 0, skipped, "!may leave queued", "SMTPConnector/internet changed")

	resume()
	harness.Shows(t, time.Minute, s.prints(t, explain("10.9.0.40")), google.Host)
	s.run(t, scan(t, pat)).OK(t)
	google.takes(t, pat)
	reconfigure("--relay-networks 10.7.0.0/16", 0, "!"+skipped)
}

// stopNode kills the node and leaves etcd running. It pauses the supervisor, which would restart the node.
func (m *machine) stopNode(t *testing.T) (resume func()) {
	t.Helper()
	harness.Must(t, syscall.Kill(m.supervisor, syscall.SIGSTOP))
	resume = sync.OnceFunc(func() { _ = syscall.Kill(m.supervisor, syscall.SIGCONT) })
	t.Cleanup(resume)
	lists, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", m.supervisor))
	harness.Must(t, err)
	for _, list := range lists {
		for _, child := range strings.Fields(harness.ReadFile(t, list)) {
			if !strings.Contains(harness.File("/proc/"+child+"/cmdline")(), "\x00node\x00") {
				continue
			}
			pid, err := strconv.Atoi(child)
			harness.Must(t, err)
			harness.Must(t, syscall.Kill(pid, syscall.SIGKILL))
			status := harness.File("/proc/" + child + "/status")
			harness.Eventually(t, time.Minute, func() error { return harness.Matches(status(), `(?s)^$|zombie.*Threads:\s+1\s`) })
			return resume
		}
	}
	t.Fatal("the supervisor runs no node")
	return nil
}
