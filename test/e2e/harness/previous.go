package harness

import (
	"os"
	"path/filepath"
	"testing"
)

// Previous is the path of a program of the previous release, built by `make previous`.
func Previous(t testing.TB, name string) string {
	t.Helper()
	path := filepath.Join(Root(t), "bin", "previous", name)
	if _, err := os.Stat(path); err != nil {
		t.Fatalf("%v; run `make previous` (or `make test-all`, which does)", err)
	}
	return path
}

// WithPrevious lets all that f starts run the programs of the previous release. No other test may run meanwhile.
func WithPrevious(t testing.TB, f func()) {
	t.Helper()
	usual := *programs
	defer func() { *programs = usual }()
	*programs = filepath.Dir(Previous(t, "postroad"))
	f()
}

// StartNodeAsPrevious starts a stopped node with the previous release. That would refuse the node's spool, so the node gets an empty one.
func (c *Cluster) StartNodeAsPrevious(name string) int {
	c.t.Helper()
	Must(c.t, os.RemoveAll(filepath.Join(c.Data, "nodes", name, "spool")))
	return c.StartNodeWith(Previous(c.t, "postroad"), name)
}
