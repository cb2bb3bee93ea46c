package safefile

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
)

func content(path string) string {
	b, _ := os.ReadFile(path)
	return string(b)
}

func TestWriteSyncsTheContentAndThenTheName(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "ca.key")
	if err := errors.Join(os.WriteFile(path, []byte("old"), 0o644), os.WriteFile(path+Suffix, []byte("left by a crash"), 0o644)); err != nil {
		t.Fatal(err)
	}
	var syncs []string
	d := disk{func(f *os.File) error {
		syncs = append(syncs, f.Name()+" while the file holds "+content(path))
		return nil
	}}
	if err := d.write(path, []byte("new"), 0o600); err != nil {
		t.Fatal(err)
	}
	if want := []string{path + Suffix + " while the file holds old", dir + " while the file holds new"}; !slices.Equal(syncs, want) {
		t.Errorf("synced %q, want %q", syncs, want)
	}
	if st, err := os.Stat(path); err != nil || st.Mode() != 0o600 {
		t.Errorf("the file has not the mode 0600: %v, %v", st, err)
	}
}

func TestFailedWriteKeepsTheOldFile(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "state")
	if err := Write(path, []byte("old"), 0o600); err != nil {
		t.Fatal(err)
	}
	err := disk{func(*os.File) error { return syscall.EIO }}.write(path, []byte("new"), 0o600)
	if left, _ := os.ReadDir(dir); !errors.Is(err, syscall.EIO) || content(path) != "old" || len(left) != 1 {
		t.Errorf("error %v, content %q, files %v", err, content(path), left)
	}
}

func TestMakeFolderSyncsEachName(t *testing.T) {
	dir := t.TempDir()
	var syncs []string
	d := disk{func(f *os.File) error {
		syncs = append(syncs, f.Name())
		return nil
	}}
	if err := d.makeFolder(filepath.Join(dir, "a", "b"), 0o700); err != nil {
		t.Fatal(err)
	}
	if want := []string{filepath.Dir(dir), dir, filepath.Join(dir, "a")}; !slices.Equal(syncs, want) {
		t.Errorf("synced %q, want %q", syncs, want)
	}
}

func TestMakeFolderStopsAtABrokenDisk(t *testing.T) {
	for broken := range 3 {
		root := t.TempDir()
		order := []string{filepath.Dir(root), root, filepath.Join(root, "a")}
		var syncs []string
		d := disk{func(f *os.File) error {
			syncs = append(syncs, f.Name())
			if f.Name() == order[broken] {
				return syscall.EIO
			}
			return nil
		}}
		path := filepath.Join(root, "a", "b")
		if err := d.makeFolder(path, 0o700); !errors.Is(err, syscall.EIO) || !slices.Equal(syncs, order[:broken+1]) {
			t.Errorf("%v, synced %q", err, syncs)
		}
		syncs = nil
		_ = d.makeFolder(path, 0o700)
		if syncs[0] != order[broken] {
			t.Errorf("the second attempt skips %s, which was never synced: %q", order[broken], syncs)
		}
	}
}

func TestFolderThatCannotBeSynced(t *testing.T) {
	for cause, want := range map[error]error{syscall.EINVAL: nil, syscall.EROFS: nil, syscall.EACCES: nil, syscall.EIO: syscall.EIO} {
		if err := (disk{func(*os.File) error { return cause }}).makeFolder(filepath.Join(t.TempDir(), "a"), 0o700); !errors.Is(err, want) {
			t.Errorf("a sync that fails with %v: %v, want %v", cause, err, want)
		}
	}
	if err := SyncFolder(filepath.Join(t.TempDir(), "missing")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a missing folder: %v", err)
	}
}
