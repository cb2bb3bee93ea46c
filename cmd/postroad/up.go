package main

import (
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/postroad/postroad/cmd/postroad/up"
	"github.com/postroad/postroad/internal/syntax"
)

func upCommand() *cobra.Command {
	o := up.Options{RestartDelay: 3 * time.Second}
	cmd := &cobra.Command{
		Use:   "up",
		Short: "Run a demo or test cluster on this machine",
		Long: `Run a whole organisation on this machine. Each node runs as a separate process, and so does etcd,
the database that stores the configuration.

The first start loads the configuration from --file. Without --file it loads a demo with three
sites. Later starts use the configuration that etcd already has; give --file to apply a file again.

When all nodes are ready, their addresses are written to endpoints.json in the data folder,
and a link to the web console is printed.
A process that dies is restarted. A process that you stop with SIGTERM stays stopped.`,
		Example: `  postroad up
  postroad up --demo
  postroad up --once
  postroad up --file org.yaml --data /var/tmp/lab --base-port 30000`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(o.Files) > 0 {
				return nil // a shell makes them of "--file *.yaml"
			}
			return cobra.NoArgs(cmd, args)
		},
		RunE: func(cmd *cobra.Command, more []string) error {
			exe, err := os.Executable()
			if err != nil {
				return err
			}
			if len(o.Files) > 0 {
				o.Files = append(o.Files, more...)
			}
			o.Executable = exe
			o.Stdin = cmd.InOrStdin()
			o.Stdout = cmd.OutOrStdout()
			o.Stderr = cmd.ErrOrStderr()
			ctx := cmd.Context()
			if !signal.Ignored(syscall.SIGHUP) { // under nohup; its processes must inherit that
				ctx = onHangup(ctx, func() {}) // its nodes follow their files by themselves
			}
			return up.Run(ctx, o)
		},
	}
	f := cmd.Flags()
	f.StringArrayVar(&o.Files, "file", nil, "configuration to run: a YAML or JSON file, a folder, or - for standard input; "+
		"may be repeated (default: the configuration in the data folder, or the demo on the first start)")
	f.StringVar(&o.Data, "data", "data", "folder for the data of all nodes and of etcd")
	f.IntVar(&o.BasePort, "base-port", 0, "listen on loopback ports from this number upwards (default: the loopback addresses in the configuration)")
	f.BoolVar(&o.NoRestart, "no-restart", false, "do not restart a process that dies")
	f.Var(syntax.Time(&o.RestartDelay), "restart-delay", "how long to wait before restarting a process that died")
	f.BoolVar(&o.Once, "once", false, "send test mail between all routing groups, print a JSON report and stop; the exit code is 0 if no message is missing")
	f.BoolVar(&o.Pprof, "pprof", false, "serve Go profiles at /debug/pprof on each node's metrics port")
	f.BoolVar(&o.Quiet, "quiet", false, "do not send a test message after the start")
	f.BoolVar(&o.Demo, "demo", false, "keep light traffic flowing between the routing groups, and stand in for the demo's smart host; "+
		"the messages of that traffic are deleted every minute")
	f.StringVar(&o.Console, "console", "", "the node that serves the web console (default: the last by name; none with --quiet or --once)")
	cmd.MarkFlagsMutuallyExclusive("demo", "once")
	return cmd
}
