//go:build integration

package sites

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// chain has the sites paris, oslo and berlin in a row, so that oslo-1 joins the other two.
func chain() string {
	organization := strings.Replace(threeServers, "mode: prefer", "mode: off", 1) + "---\n{kind: RoutingGroup, name: oslo}\n---\n{kind: RoutingGroup, name: berlin}\n"
	for i, site := range []string{"paris", "oslo", "berlin"} {
		organization += fmt.Sprintf(`---
{kind: Server, name: %[1]s-1, spec: {routingGroup: %[1]s, fqdn: %[1]s-1.example.test,
  smtpAddress: "127.0.0.1:250%[2]d", gossipAddress: "127.0.0.1:690%[2]d", adminAddress: "127.0.0.1:695%[2]d"}}
---
{kind: VirtualServer, name: %[1]s-1-smtp, spec: {server: %[1]s-1, bindings: ["127.0.0.1:250%[2]d"]}}
`, site, i+1)
	}
	for _, ends := range [][2]string{{"paris", "oslo"}, {"oslo", "paris"}, {"oslo", "berlin"}, {"berlin", "oslo"}} {
		organization += fmt.Sprintf("---\n{kind: RoutingGroupConnector, name: %[1]s-%[2]s, spec: {sourceGroup: %[1]s, targetGroup: %[2]s, cost: 10}}\n",
			ends[0], ends[1])
	}
	return organization
}

// A change that splits the organisation is refused, whether the hub runs, is drained or is dead.
func TestHubIsKeptWhileItIsAway(t *testing.T) {
	t.Parallel()
	c := harness.Up(t, chain())
	const refusal = "mail would have no route from berlin to paris, from paris to berlin"
	harness.Eventually(t, time.Minute, func() error { return c.Ctl("linkstate", "validate").Err() })
	harness.Must(t, c.Ctl("node", "remove", "oslo-1").Says(4, refusal))

	c.Change("node", "drain", "oslo-1").OK(t)
	harness.Must(t, c.Ctl("node", "remove", "oslo-1").Says(4, refusal))
	c.Change("node", "undrain", "oslo-1").OK(t)

	c.Signal(c.Node("oslo-1").PID, syscall.SIGTERM) // after this it is not started again
	harness.Shows(t, time.Minute, c.Prints("topology", "whatif", "--drain", "oslo-1"), "No mail would take another route at present")
	const route = "paris berlin 20: paris → oslo → berlin no route"
	harness.Must(t, c.Ctl("node", "remove", "oslo-1", "--lost", "--yes").Says(4, route, refusal))
	harness.Must(t, c.Ctl("group", "disconnect", "oslo", "berlin").Says(4, route, "nothing was changed"))
	harness.Must(t, c.Ctl("group", "move", "oslo-1", "berlin").Says(4, route, "nothing was changed"))
	file := filepath.Join(t.TempDir(), "off.yaml")
	const off = "{kind: RoutingGroupConnector, name: oslo-berlin, spec: {sourceGroup: oslo, targetGroup: berlin, cost: 10, disabled: true}}"
	harness.Must(t, os.WriteFile(file, []byte(off), 0o600))
	harness.Must(t, c.Ctl("apply", "-f", file, "--dry-run").Says(0, route))
	harness.Must(t, harness.Contains(harness.OneLine(c.Ctl("diff", "-f", file).Stdout), route))

	c.Change("group", "connect", "paris", "berlin", "--cost", "30").OK(t)
	harness.Must(t, c.Ctl("node", "remove", "oslo-1", "--lost", "--yes").Says(0, "Server/oslo-1 deleted"))
	harness.Must(t, c.Send("berlin-1", "a@outside.test", "direct@sites.test", "hello", "alice@example.test"))
	c.WaitMail(time.Minute, "paris-1", "alice@example.test", "direct@sites.test")
}
