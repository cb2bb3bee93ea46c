//go:build integration

package setup

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// rename replaces a host's name in /etc/hosts of all hosts, and the old name is gone at once.
func rename(hosts map[string]*host, old, name string) {
	for _, h := range hosts {
		h.write("/etc/hosts", strings.ReplaceAll(h.read("/etc/hosts"), " "+old+".example.test", " "+name+".example.test"))
	}
}

// setFQDN changes the Server as `postroadctl edit` would.
func (h *host) setFQDN(server, name string) {
	h.t.Helper()
	object := h.run("postroadctl get Server " + server + " -o yaml").OK(h.t).Stdout
	h.write("/server.yaml", strings.ReplaceAll(object, server+".example.test", name+".example.test"))
	h.run("postroadctl apply -f /server.yaml").OK(h.t)
}

// The first host is renamed while it has the only member, and a later host while there are two.
// A join that cannot succeed says why, and so does `node add`.
func TestRenamedHostsAndFailingJoins(t *testing.T) {
	t.Parallel()
	hosts := newHosts(t, "mail", "second", "third", "fourth")
	first := hosts["mail"]
	second := hosts["second"]
	third := hosts["third"]
	running := first.start(initMail).says(setUp)
	const check = "postroadctl doctor --check name-unresolved,rename-unfinished,etcd-down,etcd-member-down,node-silent"
	finds := func(parts ...string) {
		t.Helper()
		harness.Eventually(t, time.Minute, func() error { return first.run(check).Says(0, parts...) })
	}
	sound := func() {
		t.Helper()
		harness.Eventually(t, time.Minute, func() error {
			r := first.run(check)
			if strings.Contains(r.Stdout, "WARN") {
				return errors.New(r.Stdout)
			}
			return r.Err()
		})
	}

	rename(hosts, "mail", "mx")
	first.run("postroadctl context set ada@example --endpoint mx.example.test:6910").OK(t)
	finds("name-unresolved", "The name mail.example.test does not resolve")
	first.setFQDN("mail", "mx")
	finds("rename-unfinished", "still has the name mail.example.test in etcd.env", "postroadctl node add mail --etcd")
	second.refuses(first.joinLine("postroadctl node add second --etcd"), "If its host was renamed")

	line := first.joinLine("postroadctl node add mail --etcd")
	running.stop().OK(t)
	running = first.start(line).says("moves from mail.example.test:2379 to mx.example.test:2379").says(setUp)
	other := second.start(first.joinLine("postroadctl node add second --etcd")).says(setUp)
	sound()

	rename(hosts, "second", "backup")
	first.setFQDN("second", "backup")
	finds("postroadctl node add second --etcd")
	rejoin := first.joinLine("postroadctl node add second --etcd")
	other.stop().OK(t)
	second.start(rejoin).says(setUp)
	sound()
	joinThird := first.joinLine("postroadctl node add third --etcd")
	last := third.start(joinThird).says(setUp)
	harness.Must(t, third.send(second, "pat@partner.test", "ada@example.test", "renamed@partner.test"))
	first.receives("ada@example.test", "renamed")

	t.Log("an administrator, a member or the issuer is missing")
	unsigned := third.run("sudo postroadctl node add second")
	harness.Must(t, unsigned.Says(unsigned.Code, "administrator"))
	if unsigned.Code == 0 || strings.Contains(unsigned.Stderr, "Service/") {
		t.Errorf("want a refusal in words:\n%s", unsigned.Stderr)
	}
	last.stop().OK(t)
	hosts["fourth"].refuses(first.joinLine("postroadctl node add fourth --etcd"), "The member third at third.example.test:2379 does not answer")
	third.start(joinThird).says("already set up")
	running.stop().OK(t)
	harness.Eventually(t, time.Minute, func() error {
		return first.run("postroadctl --endpoint backup.example.test:6910 node add fifth").Says(5, "mail issues the certificates", "ca issuer")
	})
}
