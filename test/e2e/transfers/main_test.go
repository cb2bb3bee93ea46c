//go:build integration

package transfers

import (
	"flag"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

// The tests mostly wait, so more of them run at a time than a small machine has processors.
func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "5")
	harness.Isolate(m, harness.LocalResolver)
}
