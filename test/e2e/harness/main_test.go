//go:build integration

package harness

import "testing"

func TestMain(m *testing.M) { Isolate(m, LocalResolver) }
