package local

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// disk has the operations that decide which files survive a crash. Tests check their order
// and make each of them fail.
type disk interface {
	// Sync makes the content of a file durable.
	Sync(f *os.File) error
	// Rename gives a file its name, atomically.
	Rename(from, to string) error
	// SyncFolder makes the names in a folder durable.
	SyncFolder(path string) error
}

// realDisk calls the operating system.
type realDisk struct{}

func (realDisk) Sync(f *os.File) error { return f.Sync() }

func (realDisk) Rename(from, to string) error { return os.Rename(from, to) }

func (realDisk) SyncFolder(path string) error {
	d, err := os.Open(path)
	if err != nil {
		return err
	}
	err = d.Sync()
	cerr := d.Close()
	if err == nil {
		err = cerr
	}
	return err
}

// makeFolder creates a folder and its missing parents, and syncs their names. It also syncs the
// name of the innermost folder that exists, because a process may have created that one and
// crashed. The folders above it were synced before anything was created in them.
func makeFolder(on disk, path string) error {
	var missing []string
	at := filepath.Clean(path)
	for {
		_, err := os.Stat(at)
		if err == nil {
			break
		}
		if !errors.Is(err, fs.ErrNotExist) || at == filepath.Dir(at) {
			return err
		}
		missing = append(missing, at)
		at = filepath.Dir(at)
	}
	if err := on.SyncFolder(filepath.Dir(at)); err != nil && !ignorableSyncError(err) {
		return err
	}
	for i := len(missing) - 1; i >= 0; i-- {
		if err := os.Mkdir(missing[i], 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
		if err := on.SyncFolder(filepath.Dir(missing[i])); err != nil {
			return err
		}
	}
	return nil
}

// ignorableSyncError reports whether a folder is forbidden, read-only or on a file system that
// cannot sync folders. This process cannot have created anything there that needs a sync. An
// error of the disk is never ignorable.
func ignorableSyncError(err error) bool {
	return errors.Is(err, fs.ErrPermission) || errors.Is(err, errors.ErrUnsupported) || errors.Is(err, syscall.EINVAL) || errors.Is(err, syscall.EROFS)
}
