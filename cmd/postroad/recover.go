package main

import (
	"github.com/spf13/cobra"

	"github.com/postroad/postroad/cmd/postroad/setup"
)

func recoverCommand() *cobra.Command {
	var r setup.Recovery
	var newAuthority bool
	var root string
	cmd := &cobra.Command{
		Use:   "recover",
		Short: "Restore the organisation from a backup after losing hosts",
		Long: `Bring the organisation back after the loss of hosts. Run the command as root on a host that has
survived, or on a new host if none has. It asks for the recovery key.

The command opens the newest backup, finds out what is lost, shows what it will do, and asks before
it changes anything. It brings back the certificate authority and an administrator's context,
replaces a lost issuer, lets the last member of etcd go on alone, or restores the configuration into
a new etcd. It restores the secret files and certificates that this host lacks, and overwrites none.
It ends with the commands that bring the lost hosts back. After a failure, run it again.

A new host needs --backup, and takes the place of a Server in that backup. If etcd still works, the
host only gets that server's files, and then joins with "postroad join".

If the recovery key is lost too, run the command with --new-authority on one surviving host. It
prints a line to run on each other host.

In a container, run the command with "docker exec -it". If the host is new or has to start a new
member of etcd, run it with --foreground in place of the container's usual command, on the same
volume. Go back to the usual command when the recovery is complete.`,
		Example: `  postroad recover --dry-run
  postroad recover
  postroad recover --backup /mnt/backups --as paris-1 --key-file /dev/shm/recovery.key --yes`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 0 { // cobra's own error would print what may be the key
				return setup.ErrKeyAsArgument
			}
			return nil
		},
	}
	host := hostFlags(cmd)
	cmd.RunE = func(*cobra.Command, []string) error {
		ctx, h := host()
		switch {
		case newAuthority:
			return setup.NewAuthority(ctx, h, r)
		case cmd.Flags().Changed("trust"):
			return setup.TrustRoot(ctx, h, r, root)
		}
		return setup.Recover(ctx, h, r)
	}
	f := cmd.Flags()
	f.StringVar(&r.KeyFile, "key-file", "", "read the recovery key from this file, or from standard input if it is - (default: ask at the terminal)")
	f.StringVar(&r.Backup, "backup", "", "a backup, or a folder from which the newest is taken (default: the newest on this host or on a member of etcd)")
	f.StringVar(&r.As, "as", "", "the Server whose place a new host takes (default: the one whose name or address leads to this host)")
	f.StringVar(&r.Address, "address", "", "IP address at which other nodes reach a new host; needed only if the Server's name or address does not lead to it")
	f.StringVar(&r.Admin, "admin", "", "user name of the administrator who gets a context (default: the user who runs sudo, or admin)")
	f.BoolVar(&r.BackupOnly, "backup-only", false, "restore the backup, even if a surviving node has a newer configuration")
	f.BoolVar(&r.DryRun, "dry-run", false, "show what is lost and what would be done, and change nothing")
	f.BoolVar(&r.Yes, "yes", false, "do not ask for confirmation")
	f.BoolVar(&r.Force, "force", false, "replace etcd or its majority although there are signs that the lost members still exist")
	f.BoolVar(&newAuthority, "new-authority", false, "make a new certificate authority, because ca.key and the recovery key are both lost")
	f.StringVar(&root, "trust", "", "make this host trust the root that --new-authority has printed on another host")
	cmd.MarkFlagsMutuallyExclusive("new-authority", "trust", "key-file")
	return cmd
}
