package document

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// settleTime is how long changed files must stay the same, so that they are not applied while they are written.
const settleTime = 3 * time.Second

// Watch follows a file or a folder of files, and the files with secrets that their objects name. It compares
// contents, because events of the kernel would miss network file systems and swapped links. It is not safe for concurrent use.
type Watch struct {
	// Path is the file or the folder. The same files count in a folder as for [DecodeFiles].
	Path string
	// Except is a file in the folder that has another purpose, or "".
	Except string
	// ReadFile reads one file, as [os.ReadFile] does.
	ReadFile func(path string) ([]byte, error)

	last *Snapshot
	due  time.Time // It is zero once last has been handed out.
}

// Snapshot is the result of reading all files once.
type Snapshot struct {
	// Objects have their secrets. There are none if Err is set, so a bad file never passes for deleted objects.
	Objects []*directoryv1.Object
	Folds   Folds
	Err     error
	// Organization has the fields that are written in the Organization among the objects.
	Organization WrittenFields

	listing fingerprint
	files   map[string]fingerprint
}

// fingerprint tells whether a file, or the reason why it cannot be read, has changed.
type fingerprint struct {
	sum     [sha256.Size]byte
	failure string
}

func fingerprintOf(text []byte, err error) fingerprint {
	if err != nil {
		return fingerprint{failure: err.Error()}
	}
	return fingerprint{sum: sha256.Sum256(text)}
}

// Settled looks at the files. It returns a snapshot once after the start and once after each change, when
// the files have stayed the same for three seconds. Otherwise it returns nil. Call it about once a second.
func (w *Watch) Settled(now time.Time) *Snapshot {
	if w.last == nil || w.differsFrom(w.last) {
		w.last = w.Read()
		w.due = now.Add(settleTime)
	}
	if w.due.IsZero() || now.Before(w.due) {
		return nil
	}
	w.due = time.Time{}
	return w.last
}

// RepeatAt makes [Watch.Settled] return the last snapshot again at that time, unless the files change first.
func (w *Watch) RepeatAt(due time.Time) { w.due = due }

// Read reads all files now.
func (w *Watch) Read() *Snapshot {
	paths, err := w.list()
	s := &Snapshot{listing: fingerprintOf(fmt.Appendf(nil, "%q", paths), err), files: map[string]fingerprint{}}
	read := func(path string) ([]byte, error) {
		text, err := w.ReadFile(path)
		if _, again := s.files[path]; !again { // A change between two readings must not go unnoticed.
			s.files[path] = fingerprintOf(text, err)
		}
		return text, err
	}
	errs := []error{err}
	var all []*directoryv1.Object
	for _, path := range paths {
		objs, err := s.decodeWithSecrets(path, read)
		all = append(all, objs...)
		errs = append(errs, err)
	}
	if s.Err = errors.Join(errs...); s.Err == nil {
		s.Objects = all
	}
	return s
}

func (s *Snapshot) decodeWithSecrets(path string, read func(string) ([]byte, error)) ([]*directoryv1.Object, error) {
	text, err := read(path)
	if err != nil {
		return nil, err
	}
	objs, folds, err := ReadYAML(bytes.NewReader(text), path)
	if err != nil {
		return nil, err
	}
	s.Folds = append(s.Folds, folds...)
	if slices.ContainsFunc(objs, func(o *directoryv1.Object) bool { return o.GetOrganization() != nil }) {
		s.Organization = OrganizationFields(text)
	}
	anchorSecretFiles(objs, path)
	for _, o := range objs {
		err = errors.Join(err, readSecret(o, read))
	}
	return objs, err
}

// differsFrom decodes nothing, so that files which stay the same cost little.
func (w *Watch) differsFrom(s *Snapshot) bool {
	paths, err := w.list()
	if fingerprintOf(fmt.Appendf(nil, "%q", paths), err) != s.listing {
		return true
	}
	for path, seen := range s.files {
		if fingerprintOf(w.ReadFile(path)) != seen {
			return true
		}
	}
	return false
}

func (w *Watch) list() ([]string, error) {
	if info, err := os.Stat(w.Path); err != nil || !info.IsDir() {
		return []string{w.Path}, nil // To read it says what is wrong.
	}
	paths, err := filesBelow(w.Path, map[string]bool{}, true)
	if err != nil {
		return nil, err
	}
	paths = slices.DeleteFunc(paths, func(path string) bool { return path == w.Except })
	if len(paths) == 0 {
		return nil, fmt.Errorf("%s is a folder without a file that ends in .yaml, .yml or .json; "+
			"Docker makes an empty folder if the source of a mount does not exist", w.Path)
	}
	return paths, nil
}
