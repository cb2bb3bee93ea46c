package harness

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// Root is the project's top folder.
func Root(t testing.TB) string {
	t.Helper()
	dir, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir
		}
	}
	t.Fatal("no folder above the test has a go.mod")
	return ""
}

var programs = flag.String("programs", "bin", "folder with the postroad and postroadctl to test, such as bin/previous; a relative path begins at the project's top")

// Binary is the path of bin/NAME, built by `make build`. The flag -programs names another folder for postroad and postroadctl.
func Binary(t testing.TB, name string) string {
	t.Helper()
	folder := "bin"
	if name == "postroad" || name == "postroadctl" {
		folder = *programs
	}
	if !filepath.IsAbs(folder) {
		folder = filepath.Join(Root(t), folder)
	}
	path := filepath.Join(folder, name)
	if _, err := os.Stat(path); err != nil {
		t.Fatalf("%v; run `make build` (or `make test-all`, which does)", err)
	}
	return path
}

// Program is the path of a peer's program.
func Program(t testing.TB, path string) string {
	t.Helper()
	if full, err := exec.LookPath(path); err == nil {
		return full
	}
	t.Fatalf("%s is not installed; run test/e2e/peers.sh as root (`make test-all` does)", path)
	return ""
}

// Result is a finished command.
type Result struct {
	Stdout, Stderr string
	Code           int
}

// Command runs a program to its end.
func Command(t testing.TB, stdin, name string, args ...string) Result {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience) // also called while cleaning up
	defer cancel()
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Stdin = strings.NewReader(stdin)
	if filepath.Base(name) == "postroadctl" && os.Getenv("POSTROAD_CONFIG") == "" {
		// No test may find the contexts of the person who runs it.
		cmd.Env = append(os.Environ(), "POSTROAD_CONFIG="+os.DevNull, "POSTROAD_CONTEXT=")
	}
	cmd.WaitDelay = 5 * time.Second // what it started may hold its output open
	var out, errs bytes.Buffer
	cmd.Stdout = &out
	cmd.Stderr = &errs
	err := cmd.Run()
	if cmd.ProcessState == nil {
		t.Fatalf("%s: %v", name, err)
	}
	if ctx.Err() != nil && err != nil {
		t.Fatalf("%s %s did not end within %v\n%s\n%s", name, strings.Join(args, " "), patience, out.String(), errs.String())
	}
	return Result{out.String(), errs.String(), cmd.ProcessState.ExitCode()}
}

// Ctl runs postroadctl to its end.
func Ctl(t testing.TB, stdin string, args ...string) Result {
	t.Helper()
	return Command(t, stdin, Binary(t, "postroadctl"), args...)
}

// Postroad runs a command of postroad to its end.
func Postroad(t testing.TB, args ...string) Result {
	t.Helper()
	return Command(t, "", Binary(t, "postroad"), args...)
}

// OK fails the test unless the command exited with 0.
func (r Result) OK(t testing.TB) Result {
	t.Helper()
	Must(t, r.Err())
	return r
}

// Err returns an error unless the command exited with 0.
func (r Result) Err() error { return r.Says(0) }

// Says returns an error unless the command has this exit code, and has printed all parts to either stream.
// It reads the parts as [Contains] does, but a blank in a part stands for any white space.
func (r Result) Says(code int, parts ...string) error {
	if text := r.Stdout + r.Stderr; r.Code != code || Contains(text+"\x00"+OneLine(text), parts...) != nil {
		return fmt.Errorf("exit code %d, want %d and %q:\n%s", r.Code, code, parts, text)
	}
	return nil
}

// Matches is Says for a regular expression.
func (r Result) Matches(code int, pattern string) error {
	if err := r.Says(code); err != nil {
		return err
	}
	return Matches(r.Stdout+r.Stderr, pattern)
}
