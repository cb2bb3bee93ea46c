//go:build integration

// Package firewalls runs hosts from `postroad init` and `postroad join` in networks that allow only the paths of
// the connectors. The firewalls drop packets silently and in both directions, also those of open connections.
package firewalls

import (
	"flag"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

var long = flag.Bool("long", false, "also the tests that wait for certificates to expire")

func TestMain(m *testing.M) {
	// The tests mostly wait for timeouts, so more of them run at once than a small machine has cores.
	_ = flag.Set("test.parallel", "4")
	harness.Isolate(m, harness.LocalResolver)
}
