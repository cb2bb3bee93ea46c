//go:build integration

package harness

import (
	"strconv"
	"syscall"
	"testing"
)

// Nobody is given ports that another test holds, though nothing listens there yet.
func TestPortsAreKept(t *testing.T) {
	given := make(map[int]bool)
	for range 10 {
		base := Ports(t, blockSize)
		if given[base] {
			t.Errorf("%d is given twice", base)
		}
		given[base] = true
	}
}

// A child process may still hold the trial socket when the test starts its server.
func TestATrialLeavesThePortFree(t *testing.T) {
	port := Ports(t, 1)
	trial, err := bindTCP(port)
	Must(t, err)
	defer syscall.Close(trial)
	Listen(t, "127.0.0.1:"+strconv.Itoa(port))
	if free(port, 1) {
		t.Errorf("port %d has a server, but counts as free", port)
	}
}
