//go:build integration

package previous

import (
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

// A node tests a connector itself, and through a bridgehead of the other release.
func connectorTest(t *testing.T, p pair) {
	for from, untested := range map[*host]*host{p.here: p.there, p.there: p.here} {
		to := p.name("tested-"+from.Name) + "@partner.test"
		harness.Must(t, p.ctl(p.there.release, p.here, "", "probe send internet "+to+" --from "+from.Name).Says(0, "OK: ", "Not tested: "+untested.Name))
		p.provider.Wait(to, "Test message")
	}
}
