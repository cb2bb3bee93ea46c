package safefile

import (
	"fmt"
	"io"
	"os"
)

// maxFile is several times the size of a bundle with all public certificate authorities.
const maxFile = 4 << 20

// ReadFile reads a password, a key or certificates from a file that an object of the configuration
// names. Such a path may lead to a device without an end, and it is read on every server.
func ReadFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxFile+1))
	if len(text) > maxFile {
		return nil, fmt.Errorf("%s has more than %d MiB; correct the path", path, maxFile>>20)
	}
	return text, err
}
