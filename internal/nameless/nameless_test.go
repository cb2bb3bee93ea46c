package nameless

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// A process can be killed at any moment, so the file must not have a name even briefly.
func TestTheFileNeverHasAName(t *testing.T) {
	folder := t.TempDir()
	probe, err := unix.Open(folder, unix.O_RDWR|unix.O_TMPFILE|unix.O_CLOEXEC, 0o600)
	if err != nil {
		t.Skipf("the file system of TMPDIR lacks O_TMPFILE: %v", err)
	}
	must(t, unix.Close(probe))
	events, err := unix.InotifyInit1(unix.IN_NONBLOCK | unix.IN_CLOEXEC)
	must(t, err)
	defer unix.Close(events)
	_, err = unix.InotifyAddWatch(events, folder, unix.IN_CREATE)
	must(t, err)

	file, err := Create(folder, ".part-")
	must(t, err)
	defer file.Close()
	event := make([]byte, 4096)
	if n, err := unix.Read(events, event); !errors.Is(err, unix.EAGAIN) {
		t.Errorf("a name has appeared in the folder: %q (%v)", event[:max(n, 0)], err)
	}
}

func TestBothWaysGiveAPrivateFile(t *testing.T) {
	ways := map[string]func(folder, prefix string) (*os.File, error){"usual": Create, "fallback": createAndRemove}
	for name, create := range ways {
		t.Run(name, func(t *testing.T) {
			folder := t.TempDir()
			t.Setenv("TMPDIR", folder)
			for _, given := range []string{folder, ""} {
				file, err := create(given, ".part-")
				must(t, err)
				defer file.Close()
				checkFile(t, file)
				if names, err := os.ReadDir(folder); len(names) > 0 || err != nil {
					t.Errorf("the folder has %v (%v)", names, err)
				}
			}
			if _, err := create(filepath.Join(folder, "missing"), ".part-"); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("a missing folder gives %v", err)
			}
		})
	}
}

func checkFile(t *testing.T, file *os.File) {
	t.Helper()
	_, err := file.WriteString("mail")
	must(t, err)
	back := make([]byte, 4)
	_, err = file.ReadAt(back, 0)
	must(t, err)
	info, err := file.Stat()
	must(t, err)
	if string(back) != "mail" || info.Mode() != 0o600 {
		t.Errorf("the file has the content %q and the mode %v", back, info.Mode())
	}
}
