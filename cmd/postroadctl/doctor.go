package main

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/admin/view"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	"github.com/postroad/postroad/store/directory"
)

// doctorTimeout replaces the default of --timeout, which is shorter than the limits of the checks. The node
// needs so long only if it has to ask others over a line that is full.
const doctorTimeout = time.Minute

func doctorCommand(c *cli) *cobra.Command {
	var all, oneNode bool
	var checks []string
	var stop stopQuestion
	cmd := &cobra.Command{
		Use:   "doctor",
		Short: "Diagnose problems and show how to fix them",
		Long: `Check the hosts, the cluster, DNS, smart hosts, filters and mailbox stores, on all
nodes. The command changes nothing and sends no mail.

Each finding has a code, which the manual explains, and a fix. Problems that affect mail now come first,
then risks, then general advice and next steps. A finding that another one
explains is listed below that cause as its effect.

With --may-stop, the command only says whether a node can be stopped now: whether etcd keeps its
quorum, all mail keeps a route, and mail or second copies would be stuck on the node.
With --restart, it accepts queued mail, and also a node that has no substitute, such as the only
bridgehead, as long as all other nodes and members of etcd work. With --wait, it waits for a yes.
Several nodes are judged as stopped together, and then --restart accepts only queued mail.
A routing group stands for all its nodes. If a node has the same name, write RoutingGroup/NAME.

The exit code is 1 if a check fails. Warnings do not change it. A node that does not answer is a
failed check.`,
		Example: `  postroadctl doctor
  postroadctl doctor --check cert-expiring,cert-expired -o json
  postroadctl doctor --may-stop paris-1
  postroadctl doctor --may-stop paris,oslo-1
  postroadctl doctor --may-stop paris-1 --restart --wait`,
		Args:   needs(),
		PreRun: c.waitForDoctor,
		RunE: c.run(func(ctx context.Context, _ []string) error {
			if !stop.wait {
				if err := c.requireAnswer(ctx); err != nil {
					return err
				}
			}
			if c.cmd.Flag("may-stop").Changed {
				for i, name := range stop.nodes {
					stop.nodes[i] = directory.TrimKind(directory.KindServer, name)
				}
				return c.mayStop(ctx, stop, all)
			}
			if stop.restart || stop.wait {
				return &failure{errors.New("--restart and --wait need --may-stop NODE"), exitUsage}
			}
			if oneNode {
				if err := c.requireNode(ctx); err != nil {
					return err
				}
			}
			m, err := doctorv1.NewDoctorServiceClient(c.conn).Examine(ctx, &doctorv1.ExamineRequest{AllNodes: !oneNode, Checks: checks})
			if err != nil {
				return err
			}
			return cmp.Or(c.answerText(m, view.Diagnosis(m, all)), doctor.Failed(doctor.Condense(m.GetFindings())))
		}),
	}
	cmd.Flags().BoolVar(&all, "all", false, "also show the checks that passed or were skipped, and effects in full")
	cmd.Flags().BoolVar(&oneNode, "one", false, "check only the node that you are connected to")
	cmd.Flags().StringSliceVar(&checks, "check", nil, "run only the checks with these codes")
	cmd.Flags().StringSliceVar(&stop.nodes, "may-stop", nil, "say whether these nodes or routing groups can be stopped now, all at the same time")
	cmd.Flags().BoolVar(&stop.restart, "restart", false, "with --may-stop: judge a stop of some seconds, as for a restart or an upgrade")
	cmd.Flags().BoolVar(&stop.wait, "wait", false, "with --may-stop: wait until the node can be stopped, for 5 minutes or for --timeout")
	cmd.MarkFlagsMutuallyExclusive("may-stop", "one")
	cmd.MarkFlagsMutuallyExclusive("may-stop", "check")
	return cmd
}

func (c *cli) waitForDoctor(cmd *cobra.Command, _ []string) {
	if !cmd.Flag("timeout").Changed {
		c.timeout = doctorTimeout
	}
}

// alone limits a question that the node answers without others, so that a node that hangs does not get the time that slow lines need.
func (c *cli) alone(ctx context.Context) (context.Context, context.CancelFunc) {
	if c.timeoutGiven {
		return ctx, func() {}
	}
	return c.within(ctx, questionWithin)
}

// requireAnswer fails if the node hangs. The question that follows reports any other error.
func (c *cli) requireAnswer(ctx context.Context) error {
	ctx, cancel := c.alone(ctx)
	defer cancel()
	if _, err := healthv1.NewHealthClient(c.conn).Check(ctx, &healthv1.HealthCheckRequest{}); status.Code(err) == codes.DeadlineExceeded {
		return err
	}
	return nil
}
