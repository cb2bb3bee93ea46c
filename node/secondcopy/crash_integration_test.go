//go:build integration

package secondcopy

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
)

// TestKilledProcess is no test: it runs the script until it kills itself.
func TestKilledProcess(t *testing.T) {
	at := os.Getenv(killedAt)
	if at == "" {
		return
	}
	pair(t, func(t *testing.T, c *cluster) {
		c.onDisk(flag.Arg(0))
		watch(c, func(_ *host, moment string) {
			if moment == at {
				_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
			}
		})
		script(c, never, func(word string) { fmt.Println(word) })
	})
}

// Owner and keeper die together, on real disks.
func TestKilledAtEveryCommit(t *testing.T) {
	met, runs := 0, 0
	for _, at := range moments(t) {
		if !strings.Contains(at, ".synced") {
			continue
		}
		t.Run(at, func(t *testing.T) {
			dir := t.TempDir()
			child := exec.Command(os.Args[0], "-test.run=^TestKilledProcess$", dir)
			child.Env = append(os.Environ(), killedAt+"="+at)
			said, err := child.CombinedOutput()
			runs++
			if err != nil {
				met++
				if err.Error() != "signal: killed" {
					t.Fatalf("%v\n%s", err, said)
				}
			}
			pair(t, func(t *testing.T, c *cluster) {
				c.onDisk(dir)
				start(c.b, c.a)
				judge(c, strings.Fields(string(said)), false)
			})
		})
	}
	mostWereMet(t, met, runs)
}
