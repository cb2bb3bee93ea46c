//go:build integration

package failover

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

const newcomer = "kind: Recipient\nname: newcomer\nspec:\n  addresses: [newcomer@example.test]\n  mailbox:\n    homeServer: oslo-1\n"

// A change is undone by hand, and without one when the node that made it is dead.
func TestUndo(t *testing.T) {
	c := harness.Up(t, harness.DemoWithoutCopies(t), "--no-restart")
	there := func() bool { return c.Ctl("get", "recipient", "newcomer").Code == 0 }

	c.Apply(newcomer, "--reason", "the first day").OK(t)
	log := c.Ctl("directory", "log", "--limit", "1", "-o", "name").OK(t).Stdout
	if all := c.Ctl("directory", "log").OK(t).Stdout; !strings.Contains(all, "the first day") || !strings.Contains(all, "postroad up") {
		t.Errorf("the log is\n%s", all)
	}
	revision := strings.TrimSpace(log)
	if diff := c.Ctl("directory", "diff", revision).OK(t).Stdout; !strings.Contains(diff, "newcomer@example.test") {
		t.Errorf("the change was\n%s", diff)
	}
	c.Ctl("directory", "undo", revision).OK(t)
	if there() {
		t.Error("undone, and still there")
	}

	c.WithoutSettling("the node must die before the time for the confirmation ends").Apply(newcomer, "--node", "oslo-1", "--confirm", "10s").OK(t)
	c.Kill("oslo-1")
	if !there() {
		t.Error("a change that waits for its confirmation is not there")
	}
	harness.Eventually(t, time.Minute, func() error {
		if there() {
			return fmt.Errorf("not undone: %s", c.Ctl("directory", "log").Stdout)
		}
		return nil
	})
	if log := c.Ctl("directory", "log").OK(t).Stdout; !regexp.MustCompile(`etcd .*it was not confirmed`).MatchString(log) {
		t.Errorf("the log is\n%s", log)
	}

	c.WithoutSettling("the confirmation must come in time").Apply(newcomer, "--confirm", "10s").OK(t)
	c.Ctl("directory", "confirm").OK(t)
	if !there() || c.Ctl("directory", "confirm").Code != 3 {
		t.Error("a confirmed change does not stay, or waits again")
	}
}
