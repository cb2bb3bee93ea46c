package safefile

import (
	"os"
	"path/filepath"
	"testing"
)

// Bound on a file of state: 4 MiB or less. Beyond the bound, the file counts as
// unreadable.
func TestReadFileIsBounded(t *testing.T) {
	path := filepath.Join(t.TempDir(), "password")
	for size, fits := range map[int]bool{maxFile: true, maxFile + 1: false} {
		if err := os.WriteFile(path, make([]byte, size), 0o600); err != nil {
			t.Fatal(err)
		}
		if text, err := ReadFile(path); (err == nil) != fits || fits && len(text) != size {
			t.Errorf("read %d of %d octets: %v", len(text), size, err)
		}
	}
}
