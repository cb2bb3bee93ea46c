package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/postroad/postroad/cmd/postroad/steward"
)

func stewardCommand() *cobra.Command {
	var settled bool
	cmd := &cobra.Command{
		Use:   "steward",
		Short: "Manage the cluster in the pods of the Helm chart",
		Long: `Manage the cluster in the pods of the Helm chart. The chart runs this command in the container steward
of each pod, and it works nowhere else.

The steward founds the organisation or joins it, signs the certificates of its pod, runs the pod's
member of etcd, applies the chart's values, and copies the newest backup into a Secret. After SIGTERM
it lets the node serve on for ten seconds. If the StatefulSet no longer has the pod, the steward then
has the node hand its mail to a pod that stays, and takes it out of the organisation. Any other pod
runs on while its waiting mail gets second copies. Both end 100 seconds after SIGTERM at the latest.

With --settled, the command only checks that all pods have joined or left, take mail and have the
present values. Otherwise it says what is left, and the exit code is 1.`,
		Example: "  kubectl exec postroad-0 -c steward -- postroad steward --settled",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !settled {
				outliveLog()
				return steward.Run(cmd.Context(), cmd.ErrOrStderr())
			}
			if err := steward.Settled(cmd.Context()); err != nil {
				return err
			}
			_, err := fmt.Fprintln(cmd.OutOrStdout(), "All pods have joined, take mail and have the present values.")
			return err
		},
	}
	cmd.Flags().BoolVar(&settled, "settled", false, "only check that nothing is left to do")
	cmd.AddCommand(&cobra.Command{
		Use:   "check",
		Short: "Check new values of the Helm chart before Helm changes anything",
		Long: `Check new values of the Helm chart as the stewards would, and change nothing. The chart runs this command
in a pod of its own before each installation and upgrade, and it works nowhere else.

If the organisation runs, the values are also checked against its present configuration. For values
that the stewards would refuse, the command prints the reason, and the exit code is 1.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return steward.Check(cmd.Context(), cmd.OutOrStdout()) },
	}, &cobra.Command{
		Use:   "node",
		Short: "Run the node of a pod beside its steward",
		Long: `Run the node of a pod, as "postroad node" does. The command first waits until the pod's steward has
written the node's files. After SIGTERM, the node serves on until the steward has ended.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return steward.RunNode(cmd.Context(), func(ctx context.Context, config string) error { return serveNode(ctx, config, false) })
		},
	})
	return cmd
}
