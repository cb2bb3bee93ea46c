// Package safefile writes files and makes folders so that they survive a crash or a
// power failure. A reader finds the old content of a file or the new one, never a part.
// [ReadFile] reads a file within a bound.
//
// The spool, maildirs, drop folders and pickup do not use it: they order their syncs themselves.
package safefile

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
)

// Suffix is added to the name of a file while [Write] fills it. A crash can leave such a file
// behind; the next Write replaces it.
const Suffix = ".new"

// Write replaces the file at path, or creates it, and returns when the content and the name
// are on disk. The file gets mode, less the umask. Only one caller at a time may write a path.
func Write(path string, data []byte, mode fs.FileMode) error {
	return disk{(*os.File).Sync}.write(path, data, mode)
}

// WriteOwned is [Write] for a file of another user or group. The file has its owner, and exactly
// that mode, before it gets its name. An ID of -1 is left as it is.
func WriteOwned(path string, data []byte, mode fs.FileMode, uid, gid int) error {
	return disk{(*os.File).Sync}.create(path, mode&0o700, func(f *os.File) error {
		_, err := f.Write(data)
		return errors.Join(err, f.Chown(uid, gid), f.Chmod(mode))
	})
}

// Replace is for content that is streamed, or that needs a temporary name of the caller's choice.
// It has fill write the new file f, syncs and closes f, and renames it to path. After a failure
// f is removed, and an error of fill is returned unchanged. The new name is on disk only after
// [SyncFolder], so one sync can serve many files.
func Replace(path string, f *os.File, fill func(io.Writer) error) error {
	return disk{(*os.File).Sync}.replace(path, f, fill)
}

// MakeFolder is [os.MkdirAll], and returns when the names of the folders are on disk.
func MakeFolder(path string, mode fs.FileMode) error {
	return disk{(*os.File).Sync}.makeFolder(path, mode)
}

// SyncFolder returns when the names in a folder are on disk.
func SyncFolder(path string) error { return disk{(*os.File).Sync}.syncFolder(path) }

// disk lets tests see the order of the syncs, and make them fail.
type disk struct{ sync func(*os.File) error }

func (d disk) write(path string, data []byte, mode fs.FileMode) error {
	return d.create(path, mode, func(f *os.File) error { _, err := f.Write(data); return err })
}

func (d disk) create(path string, mode fs.FileMode, fill func(*os.File) error) error {
	// A leftover would keep its own mode, and a key must not inherit a wider one.
	next := path + Suffix
	if err := os.Remove(next); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	f, err := os.OpenFile(next, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	if err := d.replace(path, f, func(io.Writer) error { return fill(f) }); err != nil {
		return err
	}
	return d.syncIfPossible(filepath.Dir(path))
}

func (d disk) replace(path string, f *os.File, fill func(io.Writer) error) error {
	err := fill(f)
	if err == nil {
		err = d.sync(f)
	}
	if err = cmp.Or(err, f.Close()); err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		_ = os.Remove(f.Name()) // readers skip a leftover, as they do after a crash
	}
	return err
}

func (d disk) makeFolder(path string, mode fs.FileMode) error {
	var missing []string
	at := filepath.Clean(path)
	for ; at != filepath.Dir(at); at = filepath.Dir(at) {
		if _, err := os.Stat(at); !errors.Is(err, fs.ErrNotExist) {
			break
		}
		missing = append(missing, at)
	}
	// Each name is synced before the next folder is made. So after an attempt that failed, only
	// the innermost folder that exists can be unsynced, and the loop begins with that one.
	for _, folder := range slices.Backward(append(missing, at)) {
		if err := os.MkdirAll(folder, mode); err != nil {
			return err
		}
		if err := d.syncIfPossible(filepath.Dir(folder)); err != nil {
			return err
		}
	}
	return nil
}

func (d disk) syncFolder(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(d.sync(f), f.Close())
}

// syncIfPossible passes over a folder that this process may not open, that is read-only, or
// whose file system syncs no folders.
func (d disk) syncIfPossible(path string) error {
	err := d.syncFolder(path)
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, errors.ErrUnsupported) || errors.Is(err, syscall.EINVAL) || errors.Is(err, syscall.EROFS) {
		return nil
	}
	return err
}
