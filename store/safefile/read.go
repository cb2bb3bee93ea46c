package safefile

import (
	"fmt"
	"io"
	"os"
)

// maxFile is far above any file of state.
const maxFile = 4 << 20

// ReadFile reads a small file that Postroad has written, which may be damaged. Package secretfile reads
// the files that the configuration names.
func ReadFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxFile+1))
	if len(text) > maxFile {
		return nil, fmt.Errorf("%s has more than %d MiB", path, maxFile>>20)
	}
	return text, err
}
