package setup

import (
	"bufio"
	"fmt"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/postroad/postroad/node/authority/recovery"
)

// A container's terminal is logged like any other output.
func TestKeyIsShownOnlyAtATerminalOutsideContainers(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, foreground := range []bool{false, true} {
		screen, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
		check(err)
		defer screen.Close()
		check(unix.IoctlSetPointerInt(int(screen.Fd()), unix.TIOCSPTLCK, 0))
		n, err := unix.IoctlGetInt(int(screen.Fd()), unix.TIOCGPTN)
		check(err)
		terminal, err := os.OpenFile(fmt.Sprint("/dev/pts/", n), os.O_WRONLY|unix.O_NOCTTY, 0)
		check(err)
		defer terminal.Close()
		h := &Host{root: t.TempDir(), Out: terminal, Foreground: foreground}
		check(os.MkdirAll(h.etc(), 0o700))
		key, err := recovery.NewKey()
		check(err)
		check(newFounder(h).handOverKey(key))
		h.say("\x00")
		said, err := bufio.NewReader(screen).ReadString(0)
		check(err)
		if shown, kept := strings.Contains(said, key.Secret()), exists(h.etc(recovery.KeyFile)); shown == foreground || kept != foreground {
			t.Errorf("foreground %v: the key is shown: %v, and in a file: %v", foreground, shown, kept)
		}
	}
}
