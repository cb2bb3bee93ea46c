//go:build integration

package setup

import (
	"errors"
	"os"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// Without a recovery key, `directory restore` brings an organisation back after the loss of etcd, and of all its hosts.
func TestRestore(t *testing.T) {
	t.Parallel()
	hosts := newHosts(t, "mail", "second")
	first, second := hosts["mail"], hosts["second"]
	const line = "sudo postroad init --foreground --domain example.test --hostname mail.example.test"
	running := []*process{first.start(line).says(setUp)}
	join := first.joinLine("postroadctl node add second --etcd")
	running = append(running, second.start(join).says(setUp))
	// The members remember a removal outside their data. It must not shut the remaining hosts out.
	first.run("postroadctl node add gone").OK(t)
	first.run("postroadctl node remove gone --lost --yes").OK(t)
	first.run("postroadctl directory backup /home/ada/backup.yaml").OK(t)
	keys := first.run("postroadctl dkim list -o name").OK(t).Stdout
	lose := func(folders ...string) {
		for _, p := range running {
			p.stop().OK(t)
		}
		for _, folder := range folders {
			harness.Must(t, errors.Join(os.RemoveAll(first.path(folder)), os.RemoveAll(second.path(folder))))
		}
	}

	lose("/var/lib/postroad-etcd/member")
	running = []*process{first.start(line), second.start(join)}
	first.prints("postroadctl directory restore /home/ada/backup.yaml --yes", "")
	first.prints("postroadctl node list", " follower ")
	first.run("postroadctl probe --wait 2m").OK(t)

	lose("/etc/postroad", "/var/lib/postroad", "/var/lib/postroad-etcd")
	p := first.start(line).says(setUp)
	first.run("postroadctl directory restore /home/ada/backup.yaml --yes").OK(t)
	harness.Eventually(t, time.Minute, func() error {
		return harness.Contains(first.run("postroadctl node list").Stderr, "no answer from second")
	})
	p.stop().OK(t)
	first.start(line)
	first.prints("postroadctl doctor --one --check data-folder", "")
	second.start(first.joinLine("postroadctl node add second --etcd")).says(setUp)
	first.run("postroadctl probe --wait 2m").OK(t)
	if now := first.run("postroadctl dkim list -o name").OK(t).Stdout; now != keys {
		t.Errorf("the DKIM keys are %q, and were %q", now, keys)
	}
}
