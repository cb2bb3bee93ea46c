//go:build integration

package failover

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// etcd comes back without its data, twice: a backup is restored, as docs/backup.md says, and
// then somebody imports the organisation's first file. Mail goes on, and the nodes take
// nothing over that is not the continuation of what they have, until it is accepted.
func TestEtcdIsReplaced(t *testing.T) {
	c := harness.Up(t, harness.DemoWithoutCopies(t), "--restart-delay", "300ms")
	l := &letters{t: t, c: c}
	exchange := func() {
		t.Helper()
		c.WaitMail(20*time.Second, "oslo-1", "olav@example.test", l.send("paris-1", "alice@example.test", "olav@example.test"))
		c.WaitMail(20*time.Second, "paris-1", "alice@example.test", l.send("oslo-1", "olav@example.test", "alice@example.test"))
	}
	says := func(want string) {
		t.Helper()
		harness.Eventually(t, 30*time.Second, func() error {
			r := c.Ctl("node", "list")
			if strings.Count(r.Stdout, "REFUSED") != len(c.Endpoints().Nodes) || !strings.Contains(r.Stderr, want) {
				return fmt.Errorf("not all nodes say %q:\n%s%s", want, r.Stdout, r.Stderr)
			}
			return nil
		})
	}
	lose := func() {
		t.Helper()
		folder := filepath.Join(c.Data, "etcd")
		harness.Must(t, os.Rename(folder, filepath.Join(t.TempDir(), "lost")))
		c.Signal(c.Endpoints().Etcd.PID, syscall.SIGKILL) // 'postroad up' starts it again
		says("etcd has no organisation")
	}
	exchange()
	file := filepath.Join(t.TempDir(), "backup.yaml")
	c.Ctl("directory", "backup", file).OK(t)
	before := c.Ctl("get", "-o", "wide").OK(t).Stdout

	lose()
	exchange()
	if r := c.Ctl("linkstate", "validate"); r.Code != 1 || !strings.Contains(r.Stdout, "FAIL  every node follows the directory in etcd") {
		t.Errorf("validate: %+v", r)
	}
	if text := readyz(t, c.Node("oslo-1").Metrics); !strings.HasPrefix(text, "ready\n") || !strings.Contains(text, "postroadctl directory accept") {
		t.Errorf("/readyz: %q", text)
	}
	if r := c.Ctl("directory", "accept"); r.Code != 3 {
		t.Errorf("an empty etcd was accepted: %+v", r)
	}
	nothing := filepath.Join(t.TempDir(), "nothing.yaml")
	if r := c.Ctl("directory", "backup", nothing); r.Code != 3 {
		t.Errorf("an empty etcd was backed up: %+v", r)
	}
	c.Ctl("directory", "backup", "--kept", nothing).OK(t)

	c.Ctl("directory", "restore", file, "--yes").OK(t)
	c.Await(30*time.Second, "linkstate", "validate")
	if after := c.Ctl("get", "-o", "wide").OK(t).Stdout; guids(after) != guids(before) {
		t.Errorf("restored:\n%s\nwas:\n%s", after, before)
	}
	t.Log("changes reach the nodes again")
	c.Apply("kind: Recipient\nname: new\nspec:\n  addresses: [new@example.test]\n  mailbox: {homeServer: oslo-1}\n").OK(t)
	harness.Eventually(t, 10*time.Second, func() error {
		r := c.Ctl("route", "explain", "new@example.test")
		return errors.Join(r.Err(), harness.Contains(r.Stdout, "oslo-1"))
	})
	c.WaitMail(20*time.Second, "oslo-1", "new@example.test", l.send("paris-1", "alice@example.test", "new@example.test"))

	t.Log("the organisation is imported again, which is another directory")
	lose()
	f := c.Endpoints()
	harness.Postroad(t, "import", "--file", filepath.Join(c.Data, "organization.yaml"), "--organization", f.Organization, "--etcd", "https://"+f.Etcd.Address,
		"--ca", f.Admin.CA, "--cert", f.Admin.Cert, "--key", f.Admin.Key).OK(t)
	says("another directory")
	c.Ctl("directory", "accept").OK(t)
	c.Await(30*time.Second, "linkstate", "validate")
	exchange()
}

// guids is a list of objects without their revisions.
func guids(list string) string {
	var b strings.Builder
	for line := range strings.Lines(list) {
		if f := strings.Fields(line); len(f) > 2 {
			fmt.Fprintln(&b, f[0], f[2:])
		}
	}
	return b.String()
}

func readyz(t *testing.T, address string) string {
	t.Helper()
	client := http.Client{Timeout: 5 * time.Second}
	r, err := client.Get("http://" + address + "/readyz")
	harness.Must(t, err)
	defer r.Body.Close()
	b, err := io.ReadAll(r.Body)
	if err != nil || r.StatusCode != http.StatusOK {
		t.Fatalf("%s, %v: %s", r.Status, err, b)
	}
	return string(b)
}
