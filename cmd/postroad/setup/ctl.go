package setup

import (
	"context"
	"os/exec"

	"github.com/postroad/postroad/cmd/contexts"
	"github.com/postroad/postroad/node/admin/doctor"
)

// ctlRunner runs postroadctl against the node of this host.
type ctlRunner struct {
	host *Host
	env  []string // These variables select a context. Without them, postroadctl uses the caller's current context.
}

// newCtlRunner returns a ctlRunner that uses the caller's current context.
func newCtlRunner(h *Host) *ctlRunner { return &ctlRunner{host: h} }

// useContext makes later commands use the administrator's context with this name, from the file at path.
func (c *ctlRunner) useContext(path, name string) {
	c.env = []string{contexts.PathVariable + "=" + path, "POSTROAD_CONTEXT=" + name}
}

// command prepares a run of postroadctl whose output goes to the administrator.
func (c *ctlRunner) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, c.host.ctlPath(), append(args, "--endpoint", "unix:"+c.host.socket())...)
	cmd.Env = append(cmd.Environ(), c.env...)
	cmd.Stdout = c.host.Out
	cmd.Stderr = c.host.Out
	return cmd
}

// retryConnector is retry for the connector of init.
func (c *ctlRunner) retryConnector(ctx context.Context) { c.retry(ctx, connectorName) }

// retry has the node sign in anew and send the mail that has waited for a secret. If that fails, the node's own retries do the same later.
func (c *ctlRunner) retry(ctx context.Context, connectors ...string) {
	commands := [][]string{{"doctor", "--one", "--check", doctor.SmartHostLogin}}
	for _, name := range connectors {
		commands = append(commands, []string{"queue", "retry", "--connector", name})
	}
	for _, args := range commands {
		cmd := c.command(ctx, args...)
		cmd.Stdout, cmd.Stderr = nil, nil
		_ = cmd.Run()
	}
}

// doctor ends a setup. Its findings are no failure of the setup: the DNS records cannot be there yet.
func (c *ctlRunner) doctor(ctx context.Context, args ...string) {
	c.host.say("\nRunning 'postroadctl doctor':\n")
	if err := c.command(ctx, append([]string{"doctor"}, args...)...).Run(); err != nil {
		c.host.say("\nThe host is set up. Fix what doctor has found, and run 'postroadctl doctor' again.")
	} else {
		c.host.say("\nThe host is set up.")
	}
}
