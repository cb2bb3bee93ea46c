//go:build integration

package printers

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/e2e/wan"
)

// machine is a host on which root types the lines of a guide.
type machine struct {
	*wan.Host
	root string   // the root folder
	env  []string // of its commands, besides HOME
	stop func()   // ends the command of start
	// supervisor is the process ID of the command that start runs.
	supervisor int
}

func (m *machine) write(t *testing.T, path, text string) {
	t.Helper()
	harness.Must(t, errors.Join(os.MkdirAll(filepath.Dir(m.root+path), 0o755), os.WriteFile(m.root+path, []byte(text), 0o644)))
}

var shellWord = regexp.MustCompile(`'[^']*'|\S+`)

// command prepares a line that root types on the machine, with its here-document.
func (m *machine) command(line string) *exec.Cmd {
	line, input, _ := strings.Cut(line, "<<'EOF'\n")
	var words []string
	for _, word := range shellWord.FindAllString(line, -1) {
		words = append(words, strings.Trim(word, "'"))
	}
	return &exec.Cmd{Path: "/usr/bin/" + words[0], Args: words, Env: append([]string{"HOME=/root"}, m.env...), Dir: "/",
		Stdin: strings.NewReader(strings.TrimSuffix(input, "EOF")), SysProcAttr: &syscall.SysProcAttr{Chroot: m.root}}
}

// start runs `postroad init` or `postroad join` in the foreground until the test ends, and returns what it has printed.
func (m *machine) start(t *testing.T, line string) string {
	out, err := os.Create(filepath.Join(t.TempDir(), "out"))
	harness.Must(t, err)
	cmd := m.command(line + " --foreground")
	log := new(strings.Builder)
	cmd.Stdout, cmd.Stderr = out, log
	harness.Must(t, m.Start(cmd))
	m.supervisor = cmd.Process.Pid
	m.stop = sync.OnceFunc(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		_ = cmd.Wait()
	})
	t.Cleanup(func() {
		m.stop()
		_ = out.Close()
		if t.Failed() {
			t.Log(log.String()[max(0, log.Len()-4000):])
		}
	})
	var said string
	harness.Eventually(t, 2*time.Minute, func() error {
		if said = harness.ReadFile(t, out.Name()); !strings.Contains(said, "The host is set up.") {
			return fmt.Errorf("the command has said only:\n%s", said)
		}
		return nil
	})
	return said
}

// run types a line on the machine. Its root folder has neither Perl nor coreutils, so swaks
// and install come from outside it.
func (m *machine) run(t *testing.T, line string) (r harness.Result) {
	t.Helper()
	switch words := strings.Fields(line); words[0] {
	case "swaks":
		m.Visit(t, func() { r = harness.Command(t, "", harness.Program(t, "swaks"), words[1:]...) })
		return r
	case "install":
		words = strings.Fields(strings.Replace(line, "-g postroad", fmt.Sprint("-g ", postroad), 1))
		n := len(words) - 2
		return harness.Command(t, "", "install", append(words[1:n:n], filepath.Join(m.root, words[n]), filepath.Join(m.root, words[n+1]))...)
	}
	var stdout, stderr strings.Builder
	cmd := m.command(line)
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	harness.Must(t, m.Start(cmd))
	_ = cmd.Wait() // the result has the exit code
	return harness.Result{Stdout: stdout.String(), Stderr: stderr.String(), Code: cmd.ProcessState.ExitCode()}
}

// follow types lines that must succeed, and returns the result of the last.
func (m *machine) follow(t *testing.T, lines []string) (last harness.Result) {
	t.Helper()
	if len(lines) == 0 {
		t.Fatal("the guide has no commands below this heading")
	}
	for _, line := range lines {
		last = m.run(t, line).OK(t)
	}
	return last
}

// prints returns a function that types a line anew, for [harness.Shows].
func (m *machine) prints(t *testing.T, line string) func() string {
	return func() string {
		r := m.run(t, line)
		return r.Stdout + r.Stderr
	}
}

// isWell waits until `status` says that all is well.
func (m *machine) isWell(t *testing.T) {
	t.Helper()
	harness.Shows(t, time.Minute, m.prints(t, "postroadctl status"), "All is well", "!WARN", "!FAIL")
}
