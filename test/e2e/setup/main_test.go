//go:build integration

package setup

import (
	"flag"
	"os"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

func TestMain(m *testing.M) {
	flag.Parse()
	if *image != "" { // Docker's networks and published ports exist only in the machine's own network.
		os.Exit(m.Run())
	}
	harness.Isolate(m, harness.LocalResolver)
}
