//go:build integration

package linkstate

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// Link state has room for a few words. Every node still shows the whole reason of a failed link.
func TestReasonIsNotCutOff(t *testing.T) {
	const reason = "this relay is closed for maintenance until the new disks have arrived"
	l := harness.Listen(t, "127.0.0.1:0")
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			fmt.Fprintf(conn, "421 4.3.2 %s\r\n", reason)
			conn.Close()
		}
	}()
	c := harness.Up(t, harness.Demo(t)+fmt.Sprintf(`
---
kind: SMTPConnector
name: relay
spec:
  routingGroup: paris
  localBridgeheads: [paris-1]
  addressSpaces: [partner.example]
  smartHosts: ["[127.0.0.1]:%d"]
  detection: {glitchRetries: 1, glitchInterval: 100ms}
`, l.Addr().(*net.TCPAddr).Port), "--no-restart")
	const from, to = "alice@example.test", "pat@example.test"
	harness.Must(t, c.Send("paris-1", from, "reason@example.test", "x", to))
	for _, node := range []string{"paris-1", "oslo-1"} {
		for _, command := range []string{"list", "validate"} {
			harness.Shows(t, 30*time.Second, c.Prints("linkstate", command, "--node", node), reason)
		}
	}
	if r := c.Ctl("linkstate", "diff", "paris-1", "oslo-1").OK(t); !strings.Contains(r.Stdout, "same table") {
		t.Errorf("nodes that agree differ:\n%s", r.Stdout)
	}
}
