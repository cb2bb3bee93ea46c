package node

import (
	"os"
	"testing"

	"go.uber.org/goleak"

	"github.com/postroad/postroad/test/e2e/harness"
)

// deadDisk tells a test that it runs in a process of its own: a store that failed
// leaves goroutines behind.
const deadDisk = "POSTROAD_TEST_DEAD_DISK"

func TestMain(m *testing.M) {
	if os.Getenv(deadDisk) != "" {
		os.Exit(m.Run())
	}
	goleak.VerifyTestMain(m)
}

// A cluster's parts speak over real sockets, which no virtual clock reaches.
var eventually = harness.Eventually
