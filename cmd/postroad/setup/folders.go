package setup

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/postroad/postroad/store/safefile"
)

// makeFolders makes the folders of the services, as their units would.
func (h *Host) makeFolders(member bool) error {
	err := errors.Join(h.makeDataFolder(h.data(), 0o711), h.makeDataFolder(filepath.Dir(h.socket()), 0o750))
	if member {
		err = errors.Join(err, h.makeDataFolder(h.etcdData(), 0o700))
	}
	return err
}

// makeFolder makes a folder. Under root, a vacant one, such as a new volume, gets the owner and the mode too.
func (h *Host) makeFolder(path string, mode fs.FileMode, to owner) error {
	_, err := os.ReadDir(path)
	if errors.Is(err, fs.ErrNotExist) {
		err = cmp.Or(safefile.MakeFolder(filepath.Dir(path), 0o755), safefile.MakeFolder(path, mode), os.Chmod(path, mode))
	}
	if err != nil {
		return h.notOurs(err)
	}
	if os.Geteuid() != 0 || !vacant(path) {
		return nil
	}
	return changeFile(path, func(f *os.File, _ fs.FileInfo) error { return give(f, to, mode) })
}

// makeDataFolder makes a folder in which the services write, and refuses one in which they could not.
func (h *Host) makeDataFolder(path string, mode fs.FileMode) error {
	if err := h.makeFolder(path, mode, h.userOf(path)); err != nil {
		return err
	}
	if err := unix.Access(path, unix.W_OK); errors.Is(err, syscall.EROFS) {
		return fmt.Errorf("%s is mounted read-only; mount it for writing", path)
	} else if err != nil {
		return h.notOurs(fmt.Errorf("%s: %w", path, err))
	}
	if h.userOf(path).uid == os.Geteuid() {
		return nil
	}
	return h.takeVolumes(path)
}

// takeVolumes gives the services what mounting has left to root: the folder itself, into which the
// package may have put files, and new volumes directly below it, such as one for the spool.
func (h *Host) takeVolumes(path string) error {
	root, err := os.OpenRoot(path)
	if err != nil {
		return err
	}
	defer root.Close()
	entries, err := fs.ReadDir(root.FS(), ".")
	names := []string{"."}
	for _, e := range entries {
		if e.IsDir() && !ofFileSystem(e) && vacant(filepath.Join(path, e.Name())) {
			names = append(names, e.Name())
		}
	}
	to := h.userOf(path)
	for _, name := range names {
		if info, failed := root.Lstat(name); failed == nil && info.IsDir() && ownerOf(info).uid == 0 {
			err = errors.Join(err, chownIn(root, name, to))
		}
	}
	return err
}

// ReturnToOwner gives all files in a folder to the folder's owner, after root has written there.
func ReturnToOwner(folder string) error {
	info, err := os.Stat(folder)
	if err != nil || os.Geteuid() != 0 || ownerOf(info).uid == 0 {
		return err
	}
	return chownTree(folder, ".", ownerOf(info))
}

func (h *Host) notOurs(err error) error {
	if h.inImage {
		return fmt.Errorf("%w; mount a volume at %s that the user %d can write to", err, h.data(), h.uid)
	}
	return fmt.Errorf("%w; run this command as root, or give the folder to the user %d", err, h.uid)
}

// vacant says that nothing is at a path, or a folder as empty as a new volume. A file whose
// writing was interrupted does not count.
func vacant(path string) bool {
	entries, err := os.ReadDir(path)
	counts := func(e fs.DirEntry) bool { return !ofFileSystem(e) && !strings.HasSuffix(e.Name(), safefile.Suffix) }
	return !exists(path) || err == nil && !slices.ContainsFunc(entries, counts)
}

// ofFileSystem recognises the folders that file systems make for themselves, such as lost+found and .snapshot.
func ofFileSystem(e fs.DirEntry) bool {
	return e.IsDir() && (e.Name() == "lost+found" || strings.HasPrefix(e.Name(), "."))
}
