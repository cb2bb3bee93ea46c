package main

import (
	"context"
	"os"

	"github.com/spf13/cobra"

	"github.com/postroad/postroad/cmd/buildinfo"
	"github.com/postroad/postroad/cmd/postroad/systemd"
	"github.com/postroad/postroad/docs"
	"github.com/postroad/postroad/internal/container"
	"github.com/postroad/postroad/node"
)

func nodeCommand() *cobra.Command {
	var path string
	var check bool
	cmd := &cobra.Command{
		Use:   "node",
		Short: "Run one node",
		Long: `Run one node, which is the mail server process of one host.

SIGTERM or SIGINT stops the node gracefully. The node closes its listeners and finishes the
transfers in progress. All other mail stays in the spool until the next start.

The node notices renewed certificates, changed password files and a changed /etc/resolv.conf by
itself. A change to the configuration file needs a restart. SIGHUP does not apply such a change:
it only makes the node log whether a restart is needed.

Exit codes:
   0  The node was asked to stop.
   1  The node failed. A restart may help.
  74  The disk of the data folder failed or does not respond. Restart when the disk works again.
  75  "postroadctl node restart" has stopped the node. Start it again.
  78  The configuration file is missing or invalid. Correct it before you restart.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return serveNode(cmd.Context(), path, check) },
	}
	cmd.Flags().StringVar(&path, "config", "/etc/postroad/node.yaml", "the node's configuration file")
	cmd.Flags().BoolVar(&check, "check", false, "only check the configuration file, without the certificates that it names; start nothing")
	return cmd
}

// serveNode runs the node of a configuration file until ctx ends, or with check only reads that file.
func serveNode(ctx context.Context, path string, check bool) error {
	outliveLog()
	useProcessors(os.Getenv)
	collectInTime(os.Getenv)
	c, err := node.LoadConfig(path)
	if err != nil {
		return configError{explainBareStart(err, path)}
	}
	if check {
		return nil
	}
	manager, err := systemd.Open(os.Getenv, os.Getpid())
	if err != nil {
		return err
	}
	defer manager.Close()
	return restartable(ctx, func(ctx context.Context, restart func()) error { return runNode(ctx, c, path, manager, restart) })
}

func runNode(ctx context.Context, c node.Config, path string, manager *systemd.Manager, restart func()) (err error) {
	deps := node.Deps{Version: buildinfo.Version(version), Manual: docs.Manual()}
	deps.Restart = func(dryRun bool) error {
		_, err := node.LoadConfig(path)
		if err == nil && !dryRun {
			restart()
		}
		return err
	}
	if manager != nil {
		ports := manager.Ports(os.Getenv, os.Getpid())
		ports.ReleaseIf(c.Reserves)
		deps.ListenSMTP = ports.Listen
		deps.Manager = releasing{manager, ports}
		deps.ReleasePorts = ports.Release
		defer func() {
			if err != nil {
				ports.Release()
			}
		}()
	}
	n, err := node.New(c, deps)
	if err != nil {
		return err
	}
	if container.Inside() {
		defer tellOfSpool(ctx, os.Stdout, n, c.Data)()
	}
	go manager.Live(ctx)
	return n.Run(onHangup(ctx, func() { n.Reload(node.LoadConfig(path)) }))
}

// releasing closes the inherited ports that the configuration no longer has, once the node has started.
type releasing struct {
	*systemd.Manager
	ports *systemd.Ports
}

func (r releasing) Ready(failure string) {
	r.ports.Release()
	r.Manager.Ready(failure)
}
