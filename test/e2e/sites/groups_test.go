//go:build integration

// Package sites tests the commands that add, connect and remove routing groups and hosts.
package sites

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// deliver sends a message through a node, and returns it as it has arrived in a mailbox.
func deliver(t *testing.T, c *harness.Cluster, through, to, home string) string {
	t.Helper()
	id := fmt.Sprintf("%d@sites.test", time.Now().UnixNano())
	harness.Must(t, c.Send(through, "a@outside.test", id, "hello", to))
	return c.WaitMail(time.Minute, home, to, id)
}

func TestGroupCommandsSteerMail(t *testing.T) {
	t.Parallel()
	c := harness.Up(t, harness.DemoWithoutCopies(t))
	passes := func(want, unwanted string) {
		t.Helper()
		c.Settle()
		if m := deliver(t, c, "paris-1", "olav@example.test", "oslo-1"); !strings.Contains(m, "by "+want) || strings.Contains(m, "by "+unwanted) {
			t.Errorf("the message must pass %s and not %s:\n%s", want, unwanted, m)
		}
	}
	harness.Must(t, c.Ctl("group", "list").Says(0, "paris paris-1, paris-2 berlin (10), oslo (30) internet", "paris-oslo paris oslo 30 paris-1, paris-2 oslo-1"))

	harness.Must(t, c.Ctl("group", "cost", "paris", "oslo", "5", "--dry-run").Says(0, "- cost: 30 + cost: 5",
		"paris oslo 20: paris → berlin → oslo 5: paris → oslo"))
	harness.Must(t, c.Ctl("group", "bridgeheads", "berlin", "berlin-2").Says(0, "RoutingGroupConnector/oslo-berlin changed"))
	passes("berlin-2", "berlin-1")
	harness.Must(t, c.Ctl("group", "cost", "paris", "oslo", "5").Says(0, "RoutingGroupConnector/paris-oslo changed"))
	passes("oslo-1", "berlin")

	harness.Must(t, c.Ctl("group", "disconnect", "paris", "oslo").Says(0, "5: paris → oslo 20: paris → berlin → oslo"))
	passes("berlin-2", "berlin-1")
	all := c.Ctl("group", "bridgeheads", "berlin", "--all", "--dry-run")
	harness.Must(t, all.Says(0, "RoutingGroupConnector/oslo-berlin changed"))
	if strings.Contains(all.Stderr, "resets") {
		t.Errorf("the command warns of the change that it was asked for:\n%s", all.Stderr)
	}
	harness.Must(t, c.Ctl("group", "disconnect", "berlin", "oslo").Says(4, "CUT OFF: group oslo", "nothing was changed", "--force"))

	harness.Must(t, c.Ctl("group", "add", "bergen", "--connect", "paris").Says(0, "RoutingGroupConnector/paris-bergen created"))
	harness.Must(t, c.Ctl("group", "move", "oslo-1", "bergen").Says(0, "Server/oslo-1 changed", "group remove oslo"))
	passes("oslo-1", "berlin")
	harness.Must(t, c.Ctl("group", "remove", "oslo").Says(0, "RoutingGroupConnector/berlin-oslo deleted", "RoutingGroup/oslo deleted"))
	harness.Must(t, c.Ctl("group", "connect", "bergen", "berlin", "-o", "json").Says(0, `"apply": {`, `"name": "berlin-bergen"`))
	harness.Must(t, c.Ctl("group", "connect", "bergen", "berlin").Says(0, "Nothing changes."))
	harness.Must(t, c.Ctl("group", "connect", "bergen", "oslo").Says(3, "bergen, berlin, paris"))
	harness.Must(t, c.Ctl("group", "cost", "bergen", "paris", "0").Says(2, "from 1 to 100"))
}
