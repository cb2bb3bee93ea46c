package document

import (
	"bytes"
	"fmt"
	"io"
	"os"
)

// Limit bounds the size of all files of a command together. The zero value allows any size.
type Limit struct {
	Octets int64
	// Why completes the refusal "... more than 64 MiB, ", and names the fix.
	Why string
}

// measure refuses files that are too large, before any is parsed. A pipe has no size, so it returns the content of pipes by their
// index in files.
func (l Limit) measure(files []string, stdin io.Reader) (piped map[int]io.Reader, err error) {
	if l.Octets == 0 {
		return nil, nil
	}
	piped = map[int]io.Reader{}
	left := l.Octets
	for i, file := range files {
		info, missing := os.Stat(file)
		switch {
		case file == Stdin, missing == nil && !info.Mode().IsRegular():
			text, err := readAtMost(file, stdin, left+1)
			if err != nil {
				return nil, err
			}
			piped[i] = bytes.NewReader(text)
			left -= int64(len(text))
		case missing == nil: // To open a missing file says what is wrong.
			left -= info.Size()
		}
		switch {
		case left < 0 && len(files) == 1:
			return nil, fmt.Errorf("%s: has more than %d MiB, %s", nameOf(file), l.Octets>>20, l.Why)
		case left < 0:
			return nil, fmt.Errorf("the files together have more than %d MiB, %s", l.Octets>>20, l.Why)
		}
	}
	return piped, nil
}

func readAtMost(file string, stdin io.Reader, most int64) ([]byte, error) {
	if file == Stdin {
		return io.ReadAll(io.LimitReader(stdin, most))
	}
	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, most))
}
