package main

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/postroad/postroad/node/mail"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

func messageResend(c *cli) *cobra.Command {
	var f actFlags
	var all bool
	cmd := &cobra.Command{
		Use:   "resend [ID...]",
		Short: "Resend failed or expired mail",
		Long: `Resend failed or expired mail, to the recipients that failed. 'queue messages failed'
lists this mail. A node keeps it for 7 days, unless failedMail of the Organization says otherwise.

The message gets a new queue ID and a new lifetime, and meets the present routes and rules. The
changes that rewrite rules made at its arrival are undone first, so a corrected rule takes effect.
If the message fails again, it bounces again and is kept again.

'queue delete failed' discards failed mail that nobody needs.` + aboutMessageIDs + `

--filter selects messages and recipients by their fields, for example 'error ~ *5.7.60*' or
'sender = scanner@example.com and age < 2d'. 'queue messages --help' and docs/reference/syntax.md
describe the syntax.`,
		Example: "  postroadctl message resend --filter 'sender = scanner@example.com'\n  postroadctl message resend --all --node paris-1",
		Args: func(cmd *cobra.Command, args []string) error {
			switch named := len(args) > 0 || f.filter != ""; {
			case all && named:
				return errors.New("message resend: --all means all failed mail; give no IDs and no --filter beside")
			case !all && !named:
				return errors.New("message resend: name what is meant, by IDs, by --filter or with --all")
			case all:
				return nil
			}
			return f.check(queuev1.Action_ACTION_RESEND, false, cmd, args)
		},
		RunE: c.runLong(func(_ context.Context, args []string) error {
			req := &queuev1.ActRequest{
				Action: queuev1.Action_ACTION_RESEND, OnMessages: true, Messages: args, Filter: f.filter, By: operator(),
			}
			if all {
				req.Queues = []string{mail.QueueFailed}
			}
			return c.act(req, f)
		}),
	}
	cmd.Flags().StringVar(&f.filter, "filter", "", "select the failed messages that match this filter")
	cmd.Flags().BoolVar(&all, "all", false, "select all failed messages")
	f.common(cmd)
	describeScope(cmd, queuev1.Action_ACTION_RESEND)
	return cmd
}
