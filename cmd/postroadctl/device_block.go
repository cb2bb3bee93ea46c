package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/view"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

func deviceBlock(c *cli) *cobra.Command {
	req := &queuev1.BlockClientRequest{}
	cmd := blockCommand(c, req, &cobra.Command{
		Use:   "block NAME",
		Short: "Hold all mail of a device, an address or an account on all nodes",
		Long: `Hold the queued and the future mail of a client on all nodes, until you run 'device unblock NAME'.
NAME is a device, an account, an IP address or a network. The command changes no configuration.

The client still gets 250, unless disk space runs short. Its mail does not expire, and the filter
'hold = block' selects it. A message that is being sent finishes its attempt.

The exit code is 6 if a node has not stored the block. Repeating the command is harmless.`,
		Example: "  postroadctl device block scanner-2 --reason 'Sends the same scan in a loop'\n  postroadctl device block 10.1.0.0/24 --reason INC-4711",
	})
	cmd.Flags().BoolVar(&req.ExternalAccount, "account", false, "take NAME for an account even without an Account object, as for a user of LDAP or Dovecot")
	return cmd
}

func deviceUnblock(c *cli) *cobra.Command {
	return blockCommand(c, &queuev1.BlockClientRequest{Unblock: true}, &cobra.Command{
		Use:   "unblock NAME",
		Short: "End a block on all nodes, and send the mail that it holds",
		Long: `End the block that has this name, even if its device was changed or deleted. Mail stays on hold if it
was also frozen, or if a rule or another block holds it. Delete unwanted mail first.

The exit code is 6 if a node may still have the block. Repeating the command is harmless.`,
		Example: "  postroadctl device unblock scanner-2 --dry-run\n  postroadctl device unblock scanner-2",
	})
}

func blockCommand(c *cli, req *queuev1.BlockClientRequest, cmd *cobra.Command) *cobra.Command {
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if err := needs("NAME")(cmd, args); err != nil || req.GetUnblock() || req.GetDryRun() || req.GetReason() != "" {
			return err
		}
		return errors.New("device block: say why: --reason TEXT goes into the logs and the lists")
	}
	cmd.RunE = c.runLong(func(ctx context.Context, args []string) error {
		ctx, cancel := context.WithTimeout(ctx, c.timeoutOr(actWithin))
		defer cancel()
		req.Name, req.By, req.AllNodes = args[0], operator(), true
		m, err := queuev1.NewQueueServiceClient(c.conn).BlockClient(ctx, req)
		if err != nil {
			return err
		}
		headline, nodes := view.BlockOutcome(req, m)
		if err := c.answerText(m, headline+view.DryRunMark(req.GetDryRun())+"\n  "+strings.Join(nodes, "\n  ")+"\n"); err != nil {
			return err
		}
		if !req.GetUnblock() && !req.GetDryRun() {
			c.note([]string{"To list the held mail, run: postroadctl queue messages --filter " + syntax.ShellWord(view.BlockFilter(m.GetClient())),
				"'queue delete --all-nodes' takes the same filter."})
		}
		return c.blockGaps(req, m)
	})
	cmd.Flags().StringVar(&req.Reason, "reason", "", "the reason, for the logs and the lists")
	cmd.Flags().BoolVar(&req.DryRun, "dry-run", false, "only count the mail")
	return cmd
}

// blockGaps returns an error that names the nodes on which the command has to be repeated.
func (c *cli) blockGaps(req *queuev1.BlockClientRequest, m *queuev1.BlockClientResponse) error {
	_ = c.missing(m.GetMissing()) // the error below says more
	left := sortedKeys(m.GetMissing())
	for _, r := range m.GetResults() {
		if r.GetError() != "" {
			left = append(left, r.GetNode())
		}
	}
	if len(left) == 0 {
		return nil
	}
	slices.Sort(left)
	nodes, name := strings.Join(left, ", "), m.GetClient().GetName()
	err := fmt.Errorf("%s may still send the mail of %s; after the fix or the upgrade, run: %s",
		nodes, name, view.BlockCommand(name, req.GetExternalAccount(), req.GetReason()))
	if req.GetDryRun() {
		err = fmt.Errorf("the mail on %s is not counted", nodes)
	} else if req.GetUnblock() {
		err = fmt.Errorf("%s may still block %s; after the fix, run: %s", nodes, name, view.UnblockCommand(name))
	}
	return withCode(err, exitPartial)
}
