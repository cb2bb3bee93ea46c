package setup

import (
	"context"
	"os/exec"
)

// postroadctl runs that program at the node of this host.
func (h *Host) postroadctl(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, h.ctl(), append(args, "--endpoint", "unix:"+h.socket())...)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(cmd.Environ(), h.env...), h.Out, h.Out
	return cmd
}

// doctor ends a setup. Its findings are no failure of the setup: the DNS records cannot be there yet.
func (h *Host) doctor(ctx context.Context, args ...string) {
	h.say("\nRunning 'postroadctl doctor':\n")
	if err := h.postroadctl(ctx, append([]string{"doctor"}, args...)...).Run(); err != nil {
		h.say("\nThe host is set up. Cure what doctor has found, and run 'postroadctl doctor' again.")
	} else {
		h.say("\nThe host is set up.")
	}
}
