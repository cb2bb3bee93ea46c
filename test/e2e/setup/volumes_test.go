//go:build integration

package setup

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

// mount makes each folder a mount point that looks like a new ext4 file system.
func (h *host) mount(folders ...string) {
	h.t.Helper()
	for _, folder := range folders {
		at := h.path(folder)
		harness.Must(h.t, errors.Join(os.RemoveAll(at), os.MkdirAll(at, 0o755), os.Mkdir(at+"/lost+found", 0o700), h.Mount(at, at)))
	}
}

// The folders of two hosts are volumes, which belong to root and cannot be renamed or removed.
func TestMountedVolumes(t *testing.T) {
	t.Parallel()
	hosts := newHosts(t, "mail", "second")
	first, second := hosts["mail"], hosts["second"]
	first.mount("/etc/postroad", "/etc/postroad/ca", "/var/lib/postroad", "/var/lib/postroad-etcd")
	for _, name := range []string{"spool", "catalog", "tracking", "maildir"} {
		first.mount("/var/lib/postroad/" + name)
	}
	second.mount("/etc/postroad", "/var/lib/postroad", "/var/lib/postroad-etcd")
	harness.Must(t, os.Chmod(second.path("/etc/postroad"), 0o700))

	first.start("sudo postroad init --foreground --domain example.test --hostname mail.example.test").says(setUp)
	second.start(first.joinLine("postroadctl node add second --etcd")).says(setUp)
	harness.Must(t, first.send(second, "pat@partner.test", "ada@example.test", "mounted@partner.test"))
	first.receives("ada@example.test", "mounted")
	if r := first.run("postroadctl doctor"); strings.Contains(r.Stdout, "/var/lib/postroad") {
		t.Errorf("doctor finds fault with a volume:\n%s", r.Stdout)
	}
}
