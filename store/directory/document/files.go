package document

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"

	"github.com/postroad/postroad/internal/lazyregexp"
)

// Stdin in place of a file's name means standard input.
const Stdin = "-"

// inFolder are the files that count in a folder. Notepad adds the ".txt".
var inFolder = lazyregexp.New(`(?i)\.(ya?ml|json|jsonl|ndjson)(\.txt)?$`)

// DecodeFiles reads all objects of files, of all files with YAML or JSON below folders, and of
// in for [Stdin]. Origin is that of a backup, which is read alone. The error has the mistakes of all files.
func DecodeFiles(paths []string, in io.Reader) (objs []*directoryv1.Object, origin *directoryv1.BackupOrigin, err error) {
	return decodeFiles(paths, in, Limit{}, func(string, int, Folds) {})
}

// ReadFiles is [DecodeFiles] for a change, whose caller must review the folds.
func ReadFiles(paths []string, in io.Reader) (objs []*directoryv1.Object, folds Folds, err error) {
	objs, _, err = decodeFiles(paths, in, Limit{}, func(_ string, _ int, more Folds) { folds = append(folds, more...) })
	return objs, folds, err
}

// decodeFiles tells read how many objects each file has, and its folds.
func decodeFiles(paths []string, in io.Reader, limit Limit, read func(string, int, Folds),
) (objs []*directoryv1.Object, origin *directoryv1.BackupOrigin, err error) {
	files, err := filesOf(paths)
	if err != nil {
		return nil, nil, err
	}
	piped, err := limit.measure(files, in)
	if err != nil {
		return nil, nil, err
	}
	var errs []error
	allGuessed := true
	for i, file := range files {
		more, marks, err := decodeFile(file, piped[i], in)
		if err != nil {
			errs = append(errs, err)
			if m, ok := err.(*Mistakes); ok {
				more = m.Guessed
			} else {
				allGuessed = false
			}
		}
		anchorSecretFiles(more, file)
		if marks.origin != nil && len(files) > 1 {
			return nil, nil, fmt.Errorf("%s: is a backup, which cannot be read together with other files; name it alone", file)
		}
		objs = append(objs, more...)
		origin = marks.origin
		read(file, len(more), marks.folds)
	}
	if len(errs) > 0 {
		return nil, nil, mistakes(errs, objs, allGuessed)
	}
	return objs, origin, nil
}

func nameOf(file string) string {
	if file == Stdin {
		return "standard input"
	}
	return file
}

// decodeFile reads content instead of the file, unless that is nil.
func decodeFile(file string, content, stdin io.Reader) ([]*directoryv1.Object, fileMarks, error) {
	if content != nil || file == Stdin {
		return readWhole(cmp.Or(content, stdin), nameOf(file))
	}
	f, err := os.Open(file)
	if err != nil {
		return nil, fileMarks{}, err
	}
	defer f.Close()
	return readWhole(f, file)
}

func filesOf(paths []string) (files []string, err error) {
	for _, path := range paths {
		if info, err := os.Stat(path); path == Stdin || err != nil || !info.IsDir() {
			files = append(files, path) // to open it says what is wrong
			continue
		}
		more, err := filesBelow(path, map[string]bool{}, false)
		if err != nil {
			return nil, err
		}
		if len(more) == 0 {
			return nil, fmt.Errorf("%s: has no file that ends in .yaml, .yml or .json; name the file itself", path)
		}
		files = append(files, more...)
	}
	return files, nil
}

// filesBelow follows links to folders, which filepath.WalkDir would pass over in silence. With
// wary, an entry that cannot be examined is an error, because it may be a folder of further files.
func filesBelow(folder string, seen map[string]bool, wary bool) (files []string, err error) {
	target, err := filepath.Abs(folder)
	if err == nil {
		target, err = filepath.EvalSymlinks(target)
	}
	if err != nil || seen[target] {
		return nil, err
	}
	seen[target] = true
	entries, err := os.ReadDir(folder)
	for _, e := range entries {
		path := filepath.Join(folder, e.Name())
		switch info, err := os.Stat(path); {
		case strings.HasPrefix(e.Name(), "."):
		case err == nil && info.IsDir():
			more, err := filesBelow(path, seen, wary)
			if err != nil {
				return nil, err
			}
			files = append(files, more...)
		case inFolder().MatchString(path):
			files = append(files, path)
		case err != nil && wary:
			return nil, fmt.Errorf("%w; it may be a folder of further files, so repair it or remove it", err)
		}
	}
	return files, err
}
