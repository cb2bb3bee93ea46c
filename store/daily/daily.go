// Package daily keeps long-term history as one file for each host and UTC day.
//
// A node writes its own files, such as 2026-05-04.day, and adopts the files of hosts that are removed. Those go
// into a subfolder that is named by the host's identity. The package knows nothing of the content.
package daily

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/postroad/postroad/store/safefile"
)

// Day is the time that one file covers, and Keep is how long a file is kept.
const (
	Day  = 24 * time.Hour
	Keep = 400 * Day
)

// Folder is the history of one kind. It is safe for many goroutines, and its fields do not change once it is in use.
type Folder struct {
	Dir    string
	Suffix string // of the file names, with the dot
	// MaxSize bounds a file that is read or adopted, in bytes.
	MaxSize int
	// Check says what is wrong with the content of a file to adopt. It must allow the torn end that a crash leaves.
	Check func(data []byte) error

	mu sync.Mutex // orders Adopt and Expire
}

// Entry names a file.
type Entry struct {
	Host string    // empty for this node
	Day  time.Time // midnight UTC
}

// Path returns the path of this node's file for a time. Its folder may not exist yet.
func (f *Folder) Path(t time.Time) string { return f.path(Entry{Day: t}) }

func (f *Folder) path(e Entry) string { return filepath.Join(f.Dir, e.Host, f.name(e.Day)) }

func (f *Folder) name(t time.Time) string { return t.UTC().Format(time.DateOnly) + f.Suffix }

func (f *Folder) dayOf(name string) (time.Time, bool) {
	day, err := time.Parse(time.DateOnly, strings.TrimSuffix(name, f.Suffix))
	return day, err == nil && name == f.name(day)
}

func isHost(name string) bool { return len(name) == 32 && strings.Trim(name, "0123456789abcdef") == "" }

// List returns the files of this node and of the named hosts, ordered by host and then by day. The caller chooses
// the hosts, because two nodes may have adopted the same host, and that host may still answer for itself.
func (f *Folder) List(adopted ...string) ([]Entry, error) {
	hosts, err := f.Hosts()
	if err != nil {
		return nil, err
	}
	var all []Entry
	for _, host := range append([]string{""}, hosts...) {
		if host != "" && !slices.Contains(adopted, host) {
			continue
		}
		names, err := namesIn(filepath.Join(f.Dir, host))
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			if day, ok := f.dayOf(name); ok {
				all = append(all, Entry{host, day})
			}
		}
	}
	return all, nil
}

// Read returns the content of a file, or nil if the file does not exist.
func (f *Folder) Read(e Entry) ([]byte, error) {
	file, err := os.Open(f.path(e))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	if info.Size() > int64(f.MaxSize) {
		return nil, fmt.Errorf("%s has more than %d bytes", file.Name(), f.MaxSize)
	}
	data := make([]byte, info.Size())
	_, err = io.ReadFull(file, data)
	return data, err
}

// Hosts returns the hosts of which this node has adopted files.
func (f *Folder) Hosts() ([]string, error) {
	names, err := namesIn(f.Dir)
	return slices.DeleteFunc(names, func(name string) bool { return !isHost(name) }), err
}

// namesIn returns the sorted names in a folder, which need not exist.
func namesIn(dir string) (names []string, err error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names, err
}

// File is a file on its way to another node.
type File struct {
	Host string // that made the file: 32 hex digits, or empty for the node that yields it
	Name string // such as "2026-05-04.day"
	Data []byte
}

// Files yields all files, own and adopted. It goes on after a file that cannot be read.
func (f *Folder) Files() iter.Seq2[File, error] {
	return func(yield func(File, error) bool) {
		hosts, unlisted := f.Hosts()
		all, err := f.List(hosts...)
		if err = errors.Join(unlisted, err); err != nil {
			yield(File{}, err)
			return
		}
		for _, e := range all {
			data, err := f.Read(e)
			if (len(data) > 0 || err != nil) && !yield(File{e.Host, f.name(e.Day), data}, err) {
				return
			}
		}
	}
}

// A folder adopts files while it has fewer than so many hosts, and so many files of the host.
const (
	maxHosts = 200
	maxFiles = 500
)

// Adopt stores the file of another host, and returns when it is on disk. It replaces a file of the same host and name.
func (f *Folder) Adopt(file File) error {
	day, ok := f.dayOf(file.Name)
	switch {
	case !ok:
		return fmt.Errorf("file name %.80q: must look like 2026-05-04%s", file.Name, f.Suffix)
	case time.Until(day) > Keep: // it would never expire
		return fmt.Errorf("%s: the day is too far in the future", file.Name)
	case !isHost(file.Host):
		return fmt.Errorf("host %.80q: must be 32 hex digits", file.Host)
	case len(file.Data) > f.MaxSize:
		return fmt.Errorf("%s: the file has more than %d bytes", file.Name, f.MaxSize)
	}
	if err := f.Check(file.Data); err != nil {
		return fmt.Errorf("%s: %w", file.Name, err)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	path := f.path(Entry{file.Host, day})
	if err := f.makeRoom(path); err != nil {
		return fmt.Errorf("%s: %w", file.Name, err)
	}
	return safefile.Write(path, file.Data, 0o600)
}

// makeRoom makes the folder for a file to adopt, if the bounds allow the file.
func (f *Folder) makeRoom(path string) error {
	if _, err := os.Stat(path); err == nil {
		return nil
	}
	names, unlisted := namesIn(filepath.Dir(path))
	hosts, err := f.Hosts()
	switch {
	case err != nil, unlisted != nil:
		return errors.Join(err, unlisted)
	case len(names) >= maxFiles:
		return fmt.Errorf("this node already keeps %d files of that host", maxFiles)
	case len(names) > 0:
		return nil
	case len(hosts) >= maxHosts:
		return fmt.Errorf("this node already keeps the history of %d hosts", maxHosts)
	}
	return safefile.MakeFolder(filepath.Dir(path), 0o700)
}
