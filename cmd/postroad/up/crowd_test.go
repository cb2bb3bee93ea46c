package up

import (
	"os/exec"
	"testing"
)

func TestNodeOfACrowdInheritsTheSlackAndTheUsersThreads(t *testing.T) {
	t.Setenv("GOMAXPROCS", "3")
	cmd := exec.Command("sh", "-c", "echo $GOMAXPROCS; exec cat /proc/self/timerslack_ns")
	cmd.Env = crowdEnvironment()
	var out []byte
	err := withSlack(func() (err error) {
		out, err = cmd.Output()
		return err
	})
	if want := "3\n5000000\n"; err != nil || string(out) != want {
		t.Errorf("the process prints %q (%v), want %q", out, err, want)
	}
}
