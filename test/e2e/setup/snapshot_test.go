//go:build integration

package setup

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

// The leader keeps running while the follower is away, so it remembers what that follower has acknowledged.
func TestMemberFromSnapshotRejoins(t *testing.T) {
	t.Parallel()
	o := newTrio(t)
	h := o.c
	saved := filepath.Join(t.TempDir(), "snapshot")
	o.running[h].stop().OK(t) // a leader hands over when it stops
	harness.Must(t, exec.Command("cp", "-a", h.path(memberFolder+"/member"), saved).Run())
	o.start(h).logs("etcd_listening")
	o.knowEachOther()
	o.a.prints(o.change(h), "Recipient/r")

	o.running[h].stop().OK(t)
	harness.Must(t, exec.Command("sh", "-c", `rm -r "$1" && cp -a "$0" "$1"`, saved, h.path(memberFolder+"/member")).Run())
	back := o.start(h)
	back.logs("etcd_rolled_back")
	back.logs("etcd_promoted")
	o.knowEachOther()
	o.a.prints(o.change(h), "Recipient/r")
	if log := back.log.String(); strings.Contains(log, "panic") {
		t.Errorf("the member has panicked:\n%s", log)
	}
}
