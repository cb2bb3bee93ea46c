package supervise

import (
	"fmt"
	"io"
	"os/exec"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func TestNodeOfACrowdKeepsItsSettingsOverARestart(t *testing.T) {
	t.Setenv("GOMAXPROCS", "3")
	var out strings.Builder
	var input io.Closer
	starts := 0
	c := &Child{
		Crowded: true, Say: t.Logf,
		Command: func() *exec.Cmd {
			cmd := exec.Command("sh", "-c", "read _; echo $GOMAXPROCS $(cat /proc/self/timerslack_ns) $(nice); exit 1")
			cmd.Stdout = &out
			input, _ = cmd.StdinPipe()
			return cmd
		},
		Started: func(int) { starts++; input.Close() },
		Restart: func(error) bool { return starts < 2 },
	}
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	_ = c.Run(t.Context())
	own, _ := unix.Getpriority(unix.PRIO_PROCESS, 0)
	if want := strings.Repeat(fmt.Sprintln("3 5000000", min(20-own+crowdNice, 19)), 2); out.String() != want {
		t.Errorf("the processes print %q, want %q", out.String(), want)
	}
}
