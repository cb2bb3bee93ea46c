package secretfile

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/postroad/postroad/internal/container"
)

func write(t testing.TB, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func makePipe(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// readers has each way in which a node reads a file.
func readers() map[string]func(path string) error {
	return map[string]func(string) error{
		"Read":         func(p string) error { _, err := Read(p); return err },
		"Password":     func(p string) error { _, _, err := Password(p); return err },
		"BindPassword": func(p string) error { _, _, err := BindPassword(p); return err },
		"Word":         func(p string) error { _, err := Word(p); return err },
		"Text":         func(p string) error { _, err := Text(p); return err },
		"KeyPair":      func(p string) error { _, err := KeyPair(p, p); return err },
		"PrivateKey":   func(p string) error { _, err := PrivateKey(p); return err },
		"Pool":         func(p string) error { _, err := Pool(p); return err },
	}
}

func TestEachFaultOfAFileHasOneFix(t *testing.T) {
	t.Setenv(container.Variable, "")
	for _, c := range []struct {
		path, problem, fix string
		absent             bool
	}{
		{filepath.Join(t.TempDir(), "gone"), "gone: no such file", "root:postroad and the mode 640", true},
		{write(t, "") + "/below", "not a directory", "correct the path", true},
		{t.TempDir(), "is a folder", "Docker makes a folder", false},
		{makePipe(t), "is a pipe", "regular file", false},
		{"/dev/zero", "is a device", "regular file", false},
		{write(t, strings.Repeat("x", MaxSize+1)), "is larger than 4 MiB", "holds only the secret", false},
		{write(t, "\uFEFF\r\n"), "is empty", "write the content", true},
		{os.DevNull, "is empty", "write the content", true},
	} {
		results := map[string]chan error{}
		for name, read := range readers() { // at once, because each waits for the pipe's writer
			result := make(chan error, 1)
			results[name] = result
			go func() { result <- read(c.path) }()
		}
		for name, result := range results {
			err := <-result
			if name == "Read" && c.problem == "is empty" && err == nil {
				continue
			}
			if err == nil {
				t.Fatalf("%s accepts %s", name, c.path)
			}
			problem, fix := Explain(fmt.Errorf("field: %w", err))
			named := strings.Contains(problem, c.path) && strings.Contains(problem, c.problem) && strings.Contains(fix, c.fix)
			if !named || "field: "+err.Error() != problem+"; "+fix || IsAbsent(err) != c.absent {
				t.Errorf("%s: got %q and %q, want %+v", name, problem, fix, c)
			}
			if errors.Is(err, fs.ErrNotExist) != strings.HasSuffix(c.path, "gone") {
				t.Errorf("%s: wrong cause in %v", name, err)
			}
		}
	}
}

// Root may open any file, so the test supplies the refusal.
func TestFixForPermissionsSuitsThePlace(t *testing.T) {
	for inside, want := range map[string]string{"": "the owner root:postroad and the mode 640", "1": "the group 6910 and the mode 640"} {
		t.Setenv(container.Variable, inside)
		err := unopened("/a", &fs.PathError{Op: "stat", Path: "/a", Err: syscall.EACCES})
		if problem, fix := Explain(err); problem != "open /a: permission denied" || !strings.Contains(fix, want) || !errors.Is(err, fs.ErrPermission) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestReadChangesNoByte(t *testing.T) {
	for _, content := range []string{"\x05\x02\x00\x00\r\n\r \n", "\xff\xfea\x00", "\x05\x00\x00\x01", "", strings.Repeat("x", MaxSize)} {
		link := filepath.Join(t.TempDir(), "link")
		if err := os.Symlink(write(t, content), link); err != nil {
			t.Fatal(err)
		}
		if got, err := Read(link); err != nil || string(got) != content {
			t.Errorf("%.20q: got %.20q, %v", content, got, err)
		}
	}
}

// pipeWith returns a path like that of `<(command)`, whose writer has ended or not.
func pipeWith(t *testing.T, content string, ended bool) string {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Close(); w.Close() })
	if _, err := w.WriteString(content); err != nil {
		t.Fatal(err)
	}
	if ended {
		w.Close()
	}
	return fmt.Sprintf("/dev/fd/%d", r.Fd())
}

func TestPipeServesOnlyWithACompleteSecret(t *testing.T) {
	if got, _, err := Password(pipeWith(t, "hush\n", true)); got != "hush" || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
	if got, _, err := Password(pipeWith(t, "hu", false)); got != "" || !strings.Contains(fmt.Sprint(err), "is a pipe") {
		t.Errorf("a writer that hangs: got %q, %v", got, err)
	}
	if got, err := Read(pipeWith(t, "", true)); !strings.Contains(fmt.Sprint(err), "is a pipe") {
		t.Errorf("a writer that wrote nothing: got %q, %v", got, err)
	}
}

func TestPipeWhoseWriterPausesBetweenReads(t *testing.T) {
	pipe := makePipe(t)
	const reads = 3
	go func() {
		for range reads {
			time.Sleep(100 * time.Millisecond)
			_ = os.WriteFile(pipe, []byte("hush\n"), 0)
		}
	}()
	for i := range reads {
		if got, err := Read(pipe); string(got) != "hush\n" || err != nil {
			t.Fatalf("read %d: got %q, %v", i, got, err)
		}
	}
}

func TestPipeIsReadAgainAfterAnEmptyWrite(t *testing.T) {
	pipe := makePipe(t)
	go func() {
		_ = os.WriteFile(pipe, nil, 0)
		time.Sleep(100 * time.Millisecond)
		_ = os.WriteFile(pipe, []byte("hush\n"), 0)
	}()
	if got, err := Read(pipe); string(got) != "hush\n" || err != nil {
		t.Fatalf("got %q, %v", got, err)
	}
}

// This writer never blocks, so it delivers only to a reader that keeps the pipe open while it waits.
func TestPipeWhoseWriterPollsForAReader(t *testing.T) {
	pipe := makePipe(t)
	go func() {
		for t.Context().Err() == nil {
			time.Sleep(100 * time.Millisecond)
			if w, err := os.OpenFile(pipe, os.O_WRONLY|syscall.O_NONBLOCK, 0); err == nil {
				_, _ = w.WriteString("hush\n")
				w.Close()
				return
			}
		}
	}()
	if got, err := Read(pipe); string(got) != "hush\n" || err != nil {
		t.Fatalf("got %q, %v", got, err)
	}
}

func TestInputWaitsForItsWriter(t *testing.T) {
	pipe := makePipe(t)
	go func() { _ = os.WriteFile(pipe, []byte("hush\n"), 0) }()
	if got, err := ReadInput(pipe); !bytes.Equal(got, []byte("hush\n")) || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
	if _, err := ReadInput("/dev/zero"); !strings.Contains(fmt.Sprint(err), "larger than") {
		t.Errorf("a device without an end: %v", err)
	}
}
