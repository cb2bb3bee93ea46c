package document

import (
	"bufio"
	"bytes"
	"io"
	"os"

	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/textfile"
)

// Locate returns the problems as text, each with the file and the line of its field. It reads the
// files a second time, so that reading need not remember the lines of a million recipients. stdin
// is what [Stdin] held. A problem whose object is not found, as with a pipe, has no place.
func Locate(problems []directory.Problem, paths []string, stdin []byte) []string {
	texts := make([]string, len(problems))
	about := map[directory.Key][]int{}
	for i, p := range problems {
		key := directory.Key{Kind: p.Kind, Name: p.Name}
		texts[i] = p.Error()
		about[key] = append(about[key], i)
	}
	search := func(name string, r io.Reader) {
		docs := documents{in: bufio.NewReader(textfile.NewReader(r))}
		for e := range docs.entries() {
			if o, _ := decodeObject(e.value, false); o != nil {
				for _, i := range about[directory.KeyOf(o)] {
					texts[i] = e.locate(name, problems[i])[0].Error()
				}
			}
		}
	}
	files, _ := filesOf(paths) // the first reading has reported any error
	for _, file := range files {
		if len(problems) == 0 {
			break
		}
		if file == Stdin {
			search("standard input", bytes.NewReader(stdin))
		} else if info, err := os.Stat(file); err == nil && info.Mode().IsRegular() {
			if f, err := os.Open(file); err == nil {
				search(file, f)
				f.Close()
			}
		}
	}
	return texts
}
