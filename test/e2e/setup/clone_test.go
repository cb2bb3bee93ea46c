//go:build integration

package setup

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// A copy of a host is named with its original. A restart and a new address raise no alarm.
func TestClonedHost(t *testing.T) {
	t.Parallel()
	hosts := newHosts(t, "mail", "second", "copy")
	first := hosts["mail"]
	second := hosts["second"]
	copied := hosts["copy"]
	witness := first.start(initMail).says(setUp)
	first.write("/organization.yaml", "{kind: Organization, name: example, spec: {postmaster: ada@example.test, security: strict, "+
		"linkState: {keepalive: 500ms, suspectAfter: 3s, refuteWithin: 2s}}}")
	first.run("postroadctl apply -f /organization.yaml").OK(t)
	line := first.joinLine("postroadctl node add second")
	running := second.start(line).says(setUp)
	const check = "postroadctl doctor --check node-cloned"
	// quiet waits for a stream that has opened after the given part of the log, and expects no alarm.
	quiet := func(from int) {
		t.Helper()
		harness.Shows(t, time.Minute, func() string { return witness.log.String()[from:] }, "gossip_peer_up")
		harness.Eventually(t, time.Minute, func() error {
			return errors.Join(first.run("postroadctl linkstate validate").Err(), first.run(check).Err())
		})
		if strings.Contains(witness.log.String(), "node_cloned") {
			t.Fatal("a host without a copy is reported as cloned")
		}
	}
	quiet(0)

	running.stop().OK(t)
	for _, folder := range []string{"/etc", "/var"} {
		harness.Command(t, "", harness.Program(t, "cp"), "-a", second.path(folder), copied.root).OK(t)
	}
	from := len(witness.log.String())
	running = second.start(line).says("already set up")
	quiet(from)

	from = len(witness.log.String())
	old := second.Addr.String()
	second.network.Move(second.Host)
	first.write("/etc/hosts", strings.Replace(first.read("/etc/hosts"), old+" ", second.Addr.String()+" ", 1))
	quiet(from)

	clone := copied.start(line).says("already set up")
	both := []string{second.Addr.String() + " (started", copied.Addr.String() + " (started"}
	for _, p := range []*process{witness, running, clone} {
		harness.Shows(t, time.Minute, p.log.String, append(both, "node_cloned")...)
	}
	harness.Eventually(t, time.Minute, func() error {
		return first.run(check).Says(1, fmt.Sprint("Two hosts run as second: ", both[0]), both[1], "systemctl disable --now postroad")
	})

	clone.stop().OK(t)
	harness.Eventually(t, time.Minute, func() error { return first.run(check).Err() })
}
