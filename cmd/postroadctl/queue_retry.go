package main

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	"github.com/postroad/postroad/node/admin/view"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

func queueRetry(c *cli) *cobra.Command {
	var server string
	var f actFlags
	cmd := &cobra.Command{
		Use:   "retry [QUEUE...]",
		Short: "Flush the queues: retry queued mail now",
		Long: `Flush the queues: connect now to next hops that have failed, and try deferred messages again.
Without arguments, the command retries all mail on all nodes that waits after a failure.

QUEUE is the ID of a whole queue, from 'queue list'.

If you select queues by ID, --filter, --destination, --next-hop or --connector, their mail is sent
even if the connector's schedule does not allow it now, or if the mail is waiting for the receiver
to fetch it. Frozen queues stay frozen.

'queue retry directory' repeats recipient lookups. 'queue retry poison' retries messages that caused
a crash.` + aboutQueueFilters,
		Example: "  postroadctl queue retry\n  postroadctl queue retry --next-hop mx.example.com --reason 'their host is back'\n" +
			"  postroadctl queue retry --filter 'state = retry and oldest > 2h' --dry-run",
		Args: func(cmd *cobra.Command, args []string) error {
			if f.hasPattern() || len(args) > 0 || f.filter != "" {
				return f.check(queuev1.Action_ACTION_RETRY, false, cmd, args)
			}
			return nil
		},
		RunE: c.run(func(ctx context.Context, args []string) error {
			req := &queuev1.ActRequest{
				Action: queuev1.Action_ACTION_RETRY, Queues: args, Filter: f.filter, Like: f.pattern(), Reason: f.reason, By: operator(), DryRun: f.dryRun,
			}
			req.Node, req.AllNodes = c.targetNode(server)
			m, err := queuev1.NewQueueServiceClient(c.conn).Act(ctx, req)
			if err != nil {
				return err
			}
			// The JSON of this command is a RetryResponse, on which scripts rely.
			short := &queuev1.RetryResponse{LinksOf: map[string]int32{}, Missing: m.GetMissing()}
			for _, r := range m.GetResults() {
				short.LinksOf[r.GetNode()] = int32(r.GetLinks())
				short.Links += int32(r.GetLinks())
			}
			return cmp.Or(c.answerText(short, view.Retried(req, m)), unmet(req, m), c.missing(m.GetMissing()))
		}),
	}
	c.serverFlag(cmd, &server)
	fl := cmd.Flags()
	fl.StringVar(&f.filter, "filter", "", "select the queues that match this filter")
	f.patternFlags(fl, "")
	fl.StringVar(&f.reason, "reason", "", "reason to record in the log")
	fl.BoolVar(&f.dryRun, "dry-run", false, "show what would be affected, and change nothing")
	return cmd
}
