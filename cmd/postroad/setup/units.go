package setup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
)

// units are the services under systemd.
type units struct{}

// checkSystemd refuses a host on which the units cannot be started. noUser is why one of their users was not found.
func checkSystemd(noUser error) error {
	switch {
	case os.Geteuid() != 0:
		return errors.New("only root can set up the services; run this command with sudo, or add --foreground in a container")
	case !exists("/run/systemd/system"):
		return errors.New("this host does not run systemd; add --foreground, which runs the services until you stop the command")
	case noUser != nil:
		return fmt.Errorf("the services run as the users %s and %s: %w; install the package, or add --foreground", serviceUser, MemberUser, noUser)
	}
	if err := systemctl(context.Background(), "cat", nodeService, etcdService); err != nil {
		return fmt.Errorf("%w; install the package, or add --foreground", err)
	}
	return nil
}

// start does not block, because the node's unit waits for its configuration without a time limit.
func (units) start(ctx context.Context, name string) error {
	return systemctl(ctx, "enable", "--now", "--no-block", name)
}

func (units) log(name string) string { return "in 'journalctl -u " + name + "'" }
func (units) wait() error            { return nil }

func systemctl(ctx context.Context, args ...string) error {
	var said bytes.Buffer
	cmd := exec.CommandContext(ctx, "systemctl", args...)
	cmd.Stderr = &said
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%s: %w: %s", cmd, err, bytes.TrimSpace(said.Bytes()))
	}
	return nil
}
