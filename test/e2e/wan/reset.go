package wan

import (
	"os/exec"
	"strings"
	"testing"
)

// Reset ends all TCP connections between the host and another, and returns their number. The other host gets a reset for each,
// as from a router that has lost its table of connections. The kernel needs CONFIG_INET_DIAG_DESTROY for that.
func (h *Host) Reset(t testing.TB, other *Host) int {
	t.Helper()
	var out, complaint strings.Builder
	cmd := exec.Command("ss", "--kill", "--tcp", "--numeric", "--no-header", "dst", other.Addr.String())
	cmd.Stdout, cmd.Stderr = &out, &complaint
	err := h.Start(cmd)
	if err == nil {
		err = cmd.Wait()
	}
	if err != nil || complaint.Len() > 0 {
		t.Errorf("ss of the package iproute2 cannot reset the connections of %s: %v %s", h.Name, err, &complaint)
	}
	return strings.Count(out.String(), "\n")
}
