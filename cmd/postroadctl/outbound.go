package main

import (
	"cmp"
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/postroad/postroad/node/admin/view"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

func nodeOutbound(c *cli) *cobra.Command {
	return group("outbound", "Stop or resume all outbound mail of a node",
		outboundCommand(c, true, &cobra.Command{
			Use:   "disable [NODE]",
			Short: "Hold all outbound mail of a node; local delivery continues",
			Long: `Hold all outbound mail of a node, including mail for other nodes, until you run
'node outbound enable'. The hold lasts even if the node restarts.

The node still accepts mail and delivers to its own mailboxes. The held mail does not expire, but
its senders get delay notices.`,
		}),
		outboundCommand(c, false, &cobra.Command{Use: "enable [NODE]", Short: "Resume the outbound mail of a node"}))
}

func outboundCommand(c *cli, disable bool, cmd *cobra.Command) *cobra.Command {
	var f actFlags
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if disable && f.reason == "" && !f.dryRun {
			return errors.New("node outbound disable: say why: --reason TEXT goes into the logs and the lists")
		}
		return cobra.MaximumNArgs(1)(cmd, args)
	}
	cmd.RunE = c.runLong(func(ctx context.Context, args []string) error {
		req := &queuev1.OutboundRequest{Disable: disable, Reason: f.reason, By: operator(), Node: c.node, AllNodes: f.allNodes}
		if len(args) > 0 {
			req.Node = args[0]
		}
		ask := func(dry bool) (*queuev1.OutboundResponse, error) {
			ctx, cancel := context.WithTimeout(ctx, c.timeoutOr(actWithin))
			defer cancel()
			req.DryRun = dry
			req.Reason = f.reasonFor(dry)
			return queuev1.NewQueueServiceClient(c.conn).Outbound(ctx, req)
		}
		m, err := ask(f.dryRun || !f.yes)
		if err != nil {
			return err
		}
		if !f.dryRun && !f.yes {
			_ = c.missing(m.GetMissing()) // the question leaves these nodes out, but the action reaches them too
			if err := c.confirm(view.Outbound(m, disable)); err != nil {
				return err
			}
			if m, err = ask(false); err != nil {
				return err
			}
		}
		text := view.Outbound(m, disable) + view.DryRunMark(f.dryRun)
		return cmp.Or(c.answerText(m, text+"\n"), c.missing(m.GetMissing()))
	})
	f.common(cmd)
	return cmd
}
