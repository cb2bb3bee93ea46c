// Package contexts is the file in which postroadctl keeps its contexts. A context says where the
// nodes of an organisation are, and which certificate to show them.
//
// Certificates and keys are written into the file, so a context is one thing to hand over.
package contexts

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"sigs.k8s.io/yaml"

	"github.com/postroad/postroad/internal/container"
	"github.com/postroad/postroad/internal/secret"
	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/store/directory/document"
	"github.com/postroad/postroad/store/safefile"
	"github.com/postroad/postroad/store/textfile"
)

// PathVariable is the environment variable that names the file.
const PathVariable = "POSTROAD_CONFIG"

// maxFile has room for thousands of contexts.
const maxFile = 16 << 20

// File is the content of the file. A context is handed over as a File with one context.
type File struct {
	// Current names the context that is used unless another is asked for.
	Current  string    `json:"current,omitempty"`
	Contexts []Context `json:"contexts"`
}

// Path returns $POSTROAD_CONFIG, or else postroad/contexts.yaml in the user's configuration folder.
func Path() (string, error) {
	if path := os.Getenv("POSTROAD_CONFIG"); path != "" {
		return path, nil
	}
	if container.Inside() { // the user has no home folder there
		return filepath.Join(container.Current().Etc, "contexts.yaml"), nil
	}
	folder, err := os.UserConfigDir()
	if err != nil {
		return "", fmt.Errorf("there is no place for contexts: %w; set $%s to the path of a file", err, PathVariable)
	}
	return filepath.Join(folder, "postroad", "contexts.yaml"), nil
}

// Read loads the file at path. A file that does not exist has no contexts.
func Read(path string) (*File, error) {
	in, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return &File{}, nil
	}
	if err != nil {
		return nil, fmt.Errorf("contexts: %w", err)
	}
	defer in.Close()
	f, err := Decode(in)
	if err != nil {
		return nil, fmt.Errorf("contexts in %s: %w", path, err)
	}
	return f, nil
}

// Decode reads contexts, however an editor has saved them.
func Decode(in io.Reader) (*File, error) {
	text, err := io.ReadAll(io.LimitReader(textfile.NewReader(in), maxFile+1))
	if err != nil {
		return nil, err
	}
	if len(text) > maxFile {
		return nil, fmt.Errorf("the file is larger than %d MiB, so it is no file of contexts", maxFile>>20)
	}
	if err := document.CheckYAML(text); err != nil {
		return nil, fmt.Errorf("the file %w", err)
	}
	var f File
	if err := yaml.UnmarshalStrict(text, &f); err != nil {
		return nil, fmt.Errorf("%s%s; the file has current and a list of contexts, each with name, endpoints, ca, cert, key and optionally caDir",
			secret.FromYAML(err, text), syntax.Foreign(text))
	}
	for i, c := range f.Contexts {
		if c.Name == "" {
			return nil, fmt.Errorf("context number %d has no name; give it one", i+1)
		}
		if f.Find(c.Name) != &f.Contexts[i] {
			return nil, fmt.Errorf("two contexts are called %q; rename one", c.Name)
		}
	}
	return &f, nil
}

// Encode returns the text of the file.
func (f *File) Encode() ([]byte, error) {
	text, err := yaml.Marshal(f)
	return append([]byte("# Contexts for postroadctl. This file holds private keys: keep it secret.\n"), text...), err
}

// Update lets change alter the file at path, and creates the file if necessary. Only its owner
// can read the result. Commands that run at the same time take turns, so none loses a key.
func Update(path string, change func(*File) error) error {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target // replacing a link would leave the keys in two places
	}
	if st, err := os.Stat(path); err == nil && !st.Mode().IsRegular() {
		return fmt.Errorf("contexts: %s is not a regular file; set $%s to the path of one", path, PathVariable)
	}
	if err := safefile.MakeFolder(filepath.Dir(path), 0o700); err != nil {
		return fmt.Errorf("contexts: %w", err)
	}
	// The file itself is replaced, so a lock on it would not last.
	lock, err := os.OpenFile(path+".lock", os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return fmt.Errorf("contexts: %w", err)
	}
	defer lock.Close()
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return fmt.Errorf("contexts: locking %s: %w", lock.Name(), err)
	}
	f, err := Read(path)
	if err != nil {
		return err
	}
	if err := change(f); err != nil {
		return err
	}
	text, err := f.Encode()
	if err != nil {
		return err
	}
	return safefile.Write(path, text, 0o600)
}

// Find returns the context of that name, or nil.
func (f *File) Find(name string) *Context {
	if i := slices.IndexFunc(f.Contexts, func(c Context) bool { return c.Name == name }); i >= 0 {
		return &f.Contexts[i]
	}
	return nil
}

// Put adds a context or replaces the one of that name. The first context becomes the current one.
func (f *File) Put(c Context) {
	if len(f.Contexts) == 0 {
		f.Current = c.Name
	}
	if old := f.Find(c.Name); old != nil {
		*old = c
		return
	}
	f.Contexts = append(f.Contexts, c)
}

// Remove deletes a context. No other becomes current, because commands would then reach another
// organisation unasked.
func (f *File) Remove(name string) {
	f.Contexts = slices.DeleteFunc(f.Contexts, func(c Context) bool { return c.Name == name })
	if f.Current == name {
		f.Current = ""
	}
}
