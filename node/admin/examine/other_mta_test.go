package examine

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
)

// The states are those that systemd 252 shows on Debian 12.
func TestOtherMTAs(t *testing.T) {
	unit := func(name, load, state, wantedBy string) string {
		return fmt.Sprintf("Id=%s.service\nWantedBy=%s\nLoadState=%s\nSubState=%s\n\n", name, wantedBy, load, state)
	}
	const boot = "multi-user.target"
	node := unit("postroad", "loaded", "running", boot)
	postfix := func(state, instance string) string {
		return unit("postfix", "loaded", state, boot) + unit("postfix@-", "loaded", instance, "postfix.service")
	}
	for _, c := range []struct{ name, shown, want string }{
		{"stopped", node + postfix("dead", "dead"), "systemctl disable --now postfix.service"},
		{"has lost the race for the port", node + postfix("exited", "failed"), "systemctl disable --now postfix.service"},
		{"runs on other ports", node + postfix("exited", "running"), ""},
		{"disabled", node + unit("postfix", "loaded", "dead", ""), ""},
		{"masked", node + unit("postfix", "masked", "dead", boot), ""},
		{"init script", node + unit("exim4", "loaded", "dead", boot+" graphical.target"), "systemctl disable --now exim4.service"},
		{"the node is no service", unit("postroad", "not-found", "dead", "") + postfix("dead", "dead"), ""},
		{"no answer", "", ""},
	} {
		var cures []string
		for _, f := range judgeMTAs(knownMTAs(), c.shown) {
			cures = append(cures, f.Paste)
		}
		if got := strings.Join(cures, "\n"); got != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}

func TestSystemdThatCannotBeAsked(t *testing.T) {
	_, err := exec.CommandContext(t.Context(), "sh", "-c", "echo 'Failed to connect to bus: No such file or directory' >&2; exit 1").Output()
	f := cannotAskSystemd(knownMTAs()[0], err)
	if !f.Undecided || !strings.Contains(f.Text, "(Failed to connect to bus: No such") || !strings.Contains(f.Text, "is-enabled postfix.service") {
		t.Errorf("got %+v, want the reason and a command", f)
	}
}
