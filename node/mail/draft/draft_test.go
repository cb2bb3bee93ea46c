package draft

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
)

func TestAnySizeComesBackAndLeavesNoFile(t *testing.T) {
	for _, size := range []int{0, 1, inMemory, inMemory + 1, 10 * inMemory} {
		folder := t.TempDir()
		message := "A: 1\r\n\r\n" + strings.Repeat("0123456", size/7+1)[:size]
		d, err := Read(iotest.HalfReader(strings.NewReader(message)), folder)
		if err != nil {
			t.Fatal(err)
		}
		for range 2 {
			if b, err := io.ReadAll(d.Reader()); err != nil || string(b) != message || d.Size() != int64(len(b)) {
				t.Errorf("%d: %d octets came back, of %d: %v", size, len(b), d.Size(), err)
			}
		}
		if files, _ := os.ReadDir(folder); len(files) > 0 || len(d.Body.small) > inMemory {
			t.Errorf("%d: files %v, and %d octets in memory", size, files, len(d.Body.small))
		}
		d.Close()
	}
}

func TestErrors(t *testing.T) {
	large := "A: 1\r\n\r\n" + strings.Repeat("x", 2*inMemory)
	if _, err := Read(strings.NewReader(large), filepath.Join(t.TempDir(), "gone")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("without a folder: %v", err)
	}
	if _, err := Read(io.MultiReader(strings.NewReader(large), iotest.ErrReader(io.ErrClosedPipe)), t.TempDir()); err != io.ErrClosedPipe {
		t.Errorf("a client that goes: %v", err)
	}
}
