//go:build integration

package previous

import (
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

// A node of the previous release refuses the test of a connector, whether it is asked or is the bridgehead, and sends nothing.
func connectorTest(t *testing.T, p pair) {
	to := p.name("tested") + "@partner.test"
	command := "probe send internet " + to + " --from "
	harness.Must(t, p.ctl(current, p.here, "", command+p.there.Name).Says(4, "too old to test a connector"))
	if len(p.provider.Mailbox(to)) > 0 {
		t.Error("a refused test has sent a message")
	}
	if p.here.release == current {
		harness.Must(t, p.ctl(current, p.here, "", command+p.here.Name).Says(0, "OK: ", "Not tested: "+p.there.Name))
		p.provider.Wait(to, "Test message")
	}
}
