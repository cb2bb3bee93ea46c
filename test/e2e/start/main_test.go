//go:build integration

package start

import (
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

func TestMain(m *testing.M) { harness.Isolate(m, harness.LocalResolver) }
