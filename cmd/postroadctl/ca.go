package main

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/postroad/postroad/internal/container"
)

func caCommand(c *cli) *cobra.Command {
	return group("ca", "List and revoke certificates, and replace the CA",
		caList(c), notInPods(caIssuer(c)), caWithdraw(c), notInPods(caReplace(c)), notInPods(caRetire(c)), caRepair(c))
}

// notInPods refuses a change of the authorities in Kubernetes. The stewards would go on signing with the
// root in their Secret, and a new root would be lost with the pod.
func notInPods(cmd *cobra.Command) *cobra.Command {
	cmd.PreRunE = func(*cobra.Command, []string) error {
		if !container.Stewarded() {
			return nil
		}
		return &failure{errors.New("nothing was changed: the stewards of the Helm chart sign all certificates with the root in their Secret, " +
			"so the pods need no issuer, and their root cannot be replaced"), exitConflict}
	}
	return cmd
}
