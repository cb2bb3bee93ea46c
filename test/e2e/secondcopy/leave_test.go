//go:build integration

package secondcopy

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

// Two of three nodes are removed at once while their mail cannot leave, in an organisation that makes no copies.
func TestRemovedNodesHandTheirMailOver(t *testing.T) {
	s := up(t, "", three()+`---
{kind: MailRule, name: audit, spec: {match: recipient = held@flow.test, action: hold}}
`)
	s.send("wait.test")
	harness.Must(s.T, s.submit(sender, "in part", "part@flow.test", "part@wait.test"))
	s.owe("in part", "part@flow.test", "part@wait.test")
	for _, to := range []string{"frozen@wait.test", "held@flow.test"} {
		harness.Must(s.T, s.submit(sender, "stopped", to))
	}
	harness.Must(s.T, s.Send("b", sender, "of-b@drill.test", "of b", "second@wait.test"))
	s.owe("of b", "second@wait.test")
	s.lists(batch+3, "connector = wait")
	s.lists(0, "recipient = part@flow.test")
	s.ctl("message freeze --yes --reason suspicious --filter", "recipient = frozen@wait.test")

	var removals sync.WaitGroup
	for _, node := range []string{"a", "b"} {
		delete(s.running, node)
		removals.Go(func() {
			if err := s.AtNode("c", "", "node", "remove", node, "--timeout", "2m").Err(); err != nil {
				t.Error(err)
			}
		})
	}
	removals.Wait()

	ctl := func(args ...string) string { return s.AtNode("c", "", args...).OK(t).Stdout }
	// Node b may hand the message to node a before it knows that node a is leaving too.
	harness.Must(t, harness.Matches(ctl("track", "follow", "of-b@drill.test"), "TAKEOVER .* taken over from [ab]: it is being removed"))
	s.AtNode("c", s.connector("wait", "always"), "apply", "-f", "-").OK(t)
	s.arrived("")
	harness.Eventually(t, soon, func() error {
		if left := ctl("queue", "messages", "-o", "name"); strings.Count(left, "\n") != 2 {
			return fmt.Errorf("want the frozen and the held message:\n%s", left)
		}
		return harness.Contains(ctl("queue", "messages", "-o", "json"), "suspicious", "held@flow.test")
	})
	ctl("message", "thaw", "--yes", "--filter", "recipient = frozen@wait.test")
	ctl("delete", "MailRule", "audit")
	s.owe("stopped", "frozen@wait.test", "held@flow.test")
	s.arrived("")
	s.doubles()
}
