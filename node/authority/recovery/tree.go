package recovery

import (
	"bytes"
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path"
	"strings"
	"syscall"
)

// tree is a folder into which root writes what a node has deposited. Below that folder, it follows no link and replaces nothing.
type tree struct {
	path                 string
	fileMode, folderMode fs.FileMode
	uid, gid             int
}

// unfinished is the name of a file until it is whole. Half a secret would count as one that exists.
const unfinished = ".restoring"

var errReplaced = errors.New("it was replaced while it was opened")

// parentOf opens the folder that holds a name. It returns errElsewhere for a link on the way.
func (t tree) parentOf(name string, create bool) (*os.Root, error) {
	at, err := os.OpenRoot(t.path)
	parts := strings.Split(name, "/")
	for _, part := range parts[:len(parts)-1] {
		if err != nil {
			break
		}
		outer := at
		at, err = t.descend(outer, part, create)
		outer.Close()
	}
	return at, err
}

func (t tree) descend(outer *os.Root, name string, create bool) (*os.Root, error) {
	made := false
	if create {
		err := outer.Mkdir(name, 0o700)
		if err != nil && !errors.Is(err, fs.ErrExist) {
			return nil, err
		}
		made = err == nil
	}
	seen, err := outer.Lstat(name)
	switch {
	case err != nil:
		return nil, err
	case seen.Mode()&fs.ModeSymlink != 0:
		return nil, errElsewhere
	case !seen.IsDir():
		return nil, syscall.ENOTDIR
	}
	inner, err := outer.OpenRoot(name)
	if err != nil {
		return nil, err
	}
	if opened, err := inner.Stat("."); err != nil || !os.SameFile(seen, opened) {
		inner.Close()
		return nil, errors.Join(err, errReplaced)
	}
	if made {
		if err := errors.Join(inner.Chown(".", t.uid, t.gid), inner.Chmod(".", t.folderMode), syncFolder(outer)); err != nil {
			inner.Close()
			return nil, err
		}
	}
	return inner, nil
}

// add writes a file unless something has its name, or that of one of its folders.
func (t tree) add(name string, content []byte) (Outcome, error) {
	parent, err := t.parentOf(name, true)
	if errors.Is(err, errElsewhere) || errors.Is(err, syscall.ENOTDIR) {
		return Blocked, nil
	} else if err != nil {
		return 0, err
	}
	defer parent.Close()
	name = path.Base(name)
	if _, err := parent.Lstat(name); err == nil {
		return compare(parent, name, content), nil
	} else if !errors.Is(err, fs.ErrNotExist) {
		return 0, err
	}
	defer func() { _ = parent.Remove(unfinished) }() // the next attempt removes a leftover
	if err := t.stage(parent, content); err != nil {
		return 0, err
	}
	err = parent.Link(unfinished, name) // unlike a rename, this fails if the name has appeared meanwhile
	if errors.Is(err, fs.ErrExist) {
		return compare(parent, name, content), nil
	}
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, errors.ErrUnsupported) { // a file system without hard links
		err = parent.Rename(unfinished, name)
	}
	return Written, cmp.Or(err, syncFolder(parent))
}

func (t tree) stage(parent *os.Root, content []byte) error {
	if err := parent.Remove(unfinished); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	f, err := parent.OpenFile(unfinished, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	return errors.Join(err, f.Chown(t.uid, t.gid), f.Chmod(t.fileMode), f.Sync(), f.Close())
}

func compare(parent *os.Root, name string, content []byte) Outcome {
	has, err := readOrdinary(parent, name, int64(len(content))+1)
	switch {
	case errors.Is(err, errElsewhere) || errors.Is(err, fs.ErrInvalid):
		return Blocked
	case err == nil && bytes.Equal(has, content):
		return Equal
	}
	return Differs
}

func syncFolder(folder *os.Root) error {
	f, err := folder.Open(".")
	if err != nil {
		return err
	}
	defer f.Close()
	if err := f.Sync(); !errors.Is(err, errors.ErrUnsupported) && !errors.Is(err, syscall.EINVAL) { // some file systems sync no folders
		return err
	}
	return nil
}
