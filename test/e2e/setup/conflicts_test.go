//go:build integration

package setup

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/postroad/postroad/test/e2e/harness"
)

// A printer is allowed with `edit`, and a file that lacks it cannot remove it without a word.
func TestFileDoesNotUndoThePrinter(t *testing.T) {
	t.Parallel()
	h := newHosts(t, "mail")["mail"]
	h.start("sudo postroad init --foreground --domain example.com --hostname mail.example.test --admin ada").says(setUp)
	h.env = []string{harness.Editor}
	harness.InstallEditor(t, h.root, "  relay: {networks: [192.0.2.7]}\n")
	says := func(line string, code int, texts ...string) {
		t.Helper()
		harness.Must(t, h.run("sudo postroadctl "+line).Says(code, texts...))
	}
	const conflict = "VirtualServer/mx: relay.networks[192.0.2.7]: was added by uid 0 at 2"
	exported := h.run("sudo postroadctl get VirtualServer mx -o yaml").OK(t).Stdout
	h.write("/exported.yaml", exported)
	h.write("/mx.yaml", regexp.MustCompile(`(?m)^revision: .*\n`).ReplaceAllString(exported, ""))
	says("apply -f /mx.yaml", 0, "unchanged")

	says("edit VirtualServer mx", 0, "comes from the file", "/mx.yaml", "mx changed")
	says("diff -f /exported.yaml", 1, conflict, "1 object would change")
	says("apply -f /etc/postroad/organization.yaml", 4, conflict)
	says("apply -f /mx.yaml", 4, conflict, "--overwrite")
	harness.Has(t, h.answers("n\n", "postroadctl apply -f /mx.yaml"), conflict, "Undo these changes? [y/N]", "not done")
	harness.Has(t, h.answers("y\n", "postroadctl apply -f /mx.yaml"), conflict, "VirtualServer/mx changed")

	says("edit --detach VirtualServer mx", 0, "no longer comes from", "mx changed")
	says("apply --overwrite -f /mx.yaml", 0, conflict, "VirtualServer/mx changed")
	says("diff -f /mx.yaml", 0, "!takes that back")
}

// answers runs a command with sudo at a terminal, types an answer, and returns what the terminal shows.
func (h *host) answers(typed, line string) string {
	h.t.Helper()
	screen, terminal := openTerminal(h.t)
	_, err := screen.WriteString(typed)
	harness.Must(h.t, err)
	words := strings.Fields(line)
	cmd := &exec.Cmd{Path: "/usr/bin/" + words[0], Args: words, Env: []string{"HOME=/root", "SUDO_USER=ada", fmt.Sprint("SUDO_UID=", ada)}, Dir: "/",
		Stdin: terminal, Stdout: terminal, Stderr: terminal, SysProcAttr: &syscall.SysProcAttr{Chroot: h.root}}
	harness.Must(h.t, h.Start(cmd))
	harness.Must(h.t, terminal.Close())
	shown, _ := io.ReadAll(screen) // a closed terminal ends with an error
	_ = cmd.Wait()                 // the text says how it ended
	return string(shown)
}

// openTerminal returns both ends of a pseudo-terminal.
func openTerminal(t *testing.T) (screen, terminal *os.File) {
	t.Helper()
	screen, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	harness.Must(t, err)
	t.Cleanup(func() { screen.Close() })
	harness.Must(t, unix.IoctlSetPointerInt(int(screen.Fd()), unix.TIOCSPTLCK, 0))
	n, err := unix.IoctlGetInt(int(screen.Fd()), unix.TIOCGPTN)
	harness.Must(t, err)
	terminal, err = os.OpenFile(fmt.Sprint("/dev/pts/", n), os.O_RDWR|unix.O_NOCTTY, 0)
	harness.Must(t, err)
	return screen, terminal
}
