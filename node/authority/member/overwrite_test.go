package member

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
)

func TestOnlyOneSectorIsOverwrittenInPlace(t *testing.T) {
	path := filepath.Join(t.TempDir(), "record")
	for i, c := range []struct {
		size    int
		inPlace bool
	}{{50, false}, {50, true}, {49, false}, {sector, false}, {sector, true}, {sector + 1, false}, {sector + 1, false}} {
		want := bytes.Repeat([]byte{byte(i)}, c.size)
		before, _ := os.Stat(path)
		if err := overwrite(path, want, 0o600); err != nil {
			t.Fatal(err)
		}
		after, _ := os.Stat(path)
		if got, err := os.ReadFile(path); !bytes.Equal(got, want) || os.SameFile(before, after) != c.inPlace {
			t.Errorf("step %d: in place: %v; read %x, %v", i, os.SameFile(before, after), got, err)
		}
	}
}
