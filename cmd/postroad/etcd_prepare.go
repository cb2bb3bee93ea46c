package main

import (
	"github.com/spf13/cobra"

	"github.com/postroad/postroad/cmd/postroad/setup"
)

func etcdPrepareCommand() *cobra.Command {
	var user string
	cmd := &cobra.Command{
		Use:   "prepare",
		Short: "Give the member's key and data to the member's user",
		Long: `Give /var/lib/postroad-etcd and /etc/postroad/etcd.key to the user that runs the member of etcd, so
that the node cannot read them. If the node's user owns /etc/postroad, ca.crt, etcd.crt or etcd.env,
root becomes their owner, so that the node cannot replace them.

The unit postroad-etcd runs this command before each start, and --foreground does the same. With
another supervisor, run it as root while the member is stopped.`,
		Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error { return setup.PrepareMember(user) },
	}
	cmd.Flags().StringVar(&user, "user", setup.MemberUser, "the user that runs the member")
	return cmd
}
