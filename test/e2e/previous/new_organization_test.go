//go:build integration

package previous

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

// Hosts of the previous release join with the tokens and defaults of this release.
func foundedByCurrent(t *testing.T) {
	t.Parallel()
	o := found(t, current, "paris-1", "paris-2", "berlin-1")
	p := pair{o, o.hosts[0], o.hosts[1], o.hosts[2]}
	o.shows(p.here, "get Organization example -o yaml", "forwarding: true")
	o.join(p.there, previous, "--group paris --etcd")
	o.join(p.far, previous, "--group berlin --connect paris --etcd")
	o.checkVersions(3)
	relay(t, p)
	secondCopies(t, p)
	mayStopBesideOldMembers(p)
	spoolIsNotMisread(t, p)
}

// The members of both releases report which peers they reach, and a node of either allows a restart.
func mayStopBesideOldMembers(p pair) {
	for _, two := range [][2]*host{{p.here, p.here}, {p.here, p.there}, {p.there, p.here}} {
		p.shows(two[0], "doctor --all --restart --may-stop "+two[1].Name, "etcd keeps its quorum without this host", "!It is unknown whether the members")
	}
}

// The previous release must either refuse the spool of this one, or read it whole. The format has changed, so it refuses,
// and this release then recovers all queued mail from a padded log.
func spoolIsNotMisread(t *testing.T, p pair) {
	const to = "later-killed@partner.test"
	ids := []string{"first@desk.test", "second@desk.test", "third@desk.test"}
	for _, id := range ids {
		p.send(p.here, id, to)
	}
	p.here.kill(t)
	if !p.here.hasPaddedLog(t) {
		t.Error("the kill has left no padded log")
	}

	p.here.Install(t, "/usr/bin/postroad", previous.program(t, "postroad"))
	older := harness.StartOn(t, p.here.Host, filepath.Join(t.TempDir(), "older"), p.here.Command(p.here.line))
	older.Await(within, func() error { return harness.Matches(older.Output(), "a newer version wrote it") })
	older.Stop()

	p.start(p.here, current)
	p.settle()
	p.checkVersions(3)
	p.drain()
	for _, id := range ids {
		p.provider.Wait(to, id)
	}
	if got := len(p.provider.Mailbox(to)); got != len(ids) {
		t.Errorf("%d messages have arrived, want %d", got, len(ids))
	}
}

// kill ends all processes of the host with SIGKILL. If the service died first, its children would shut down cleanly.
func (h *host) kill(t *testing.T) {
	t.Helper()
	harness.Must(t, syscall.Kill(h.service.PID, syscall.SIGSTOP))
	defer h.service.Kill()
	lists, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", h.service.PID))
	harness.Must(t, err)
	var children []string
	for _, list := range lists {
		children = append(children, strings.Fields(harness.ReadFile(t, list))...)
	}
	if len(children) == 0 {
		t.Fatalf("the service of %s has no child process", h.Name)
	}
	for _, child := range children {
		pid, err := strconv.Atoi(child)
		harness.Must(t, err)
		harness.Must(t, syscall.Kill(pid, syscall.SIGKILL))
		status := harness.File("/proc/" + child + "/status")
		harness.Eventually(t, within, func() error { return harness.Matches(status(), `(?s)^$|zombie.*Threads:\s+1\s`) })
	}
}

func (h *host) hasPaddedLog(t *testing.T) (padded bool) {
	t.Helper()
	harness.Must(t, filepath.WalkDir(h.Path("/var/lib/postroad/spool"), func(path string, _ fs.DirEntry, err error) error {
		if err == nil && filepath.Ext(path) == ".log" {
			padded = padded || strings.HasSuffix(harness.ReadFile(t, path), strings.Repeat("\x00", 64))
		}
		return err
	}))
	return padded
}
