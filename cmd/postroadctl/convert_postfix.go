package main

import (
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/postroad/postroad/migration/convert"
	"github.com/postroad/postroad/migration/convert/postfix"
	"github.com/postroad/postroad/store/safefile"
)

func convertPostfixCommand(c *cli) *cobra.Command {
	return c.converting(&cobra.Command{
		Use:   "postfix SOURCE",
		Short: "Make an organisation file from the configuration of Postfix",
		Long: `Reads main.cf, master.cf and their lookup tables from SOURCE, which is an archive of
"postroadctl convert collect-postfix", or the folder into which you have unpacked one.

SOURCE can also be /etc/postfix, a copy of it, or a file with the output of "postconf -n; postconf -M"
next to the tables. These lack the facts of the host, and a copy lacks the files from other folders.`,
		Example: `  postroadctl convert postfix old.tar.gz --server mail > relay.yaml
  postroadctl convert postfix /etc/postfix > relay.yaml`,
		Args: cobra.ExactArgs(1),
	}, func(args []string, target convert.Target) (*convert.Result, error) {
		return postfix.Convert(args[0], target)
	})
}

func collectPostfixCommand(c *cli) *cobra.Command {
	var folder string
	cmd := &cobra.Command{
		Use:   "collect-postfix ARCHIVE",
		Short: "Collect the configuration of the Postfix on this host into one file",
		Long: `Writes the archive that "postroadctl convert postfix" reads. Run it as root on the host that runs
Postfix. It needs no cluster, and changes nothing else on the host.

The archive is a compressed tar file. It has main.cf, master.cf, the lookup tables and the users'
.forward files under their original paths, and the host's name, addresses, user names and Postfix
defaults. It has no TLS keys, but it has passwords, so only its owner can read it.`,
		Example: "  sudo postroadctl convert collect-postfix old.tar.gz",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if info, err := os.Lstat(args[0]); err == nil && !info.Mode().IsRegular() { // root would replace /dev/stdout
				return failed(fmt.Errorf("%s is not a regular file, and would be replaced; name a new file such as old.tar.gz", args[0]))
			}
			archive, err := postfix.Collect(cmd.Context(), folder)
			if err != nil {
				return failed(err)
			}
			file, err := archive.Bytes()
			if err == nil {
				err = safefile.Write(args[0], file, 0o600)
			}
			if err != nil {
				return failed(err)
			}
			for _, path := range archive.Paths() {
				fmt.Fprintf(c.stderr, "Collected %q\n", path)
			}
			for _, home := range archive.ClosedHomes {
				fmt.Fprintf(c.stderr, "Could not open %q. Look for a .forward file there yourself.\n", home)
			}
			fmt.Fprintf(c.stderr, "Wrote %s. It contains passwords.\n", args[0])
			if len(archive.Warnings) > 0 {
				return &failure{fmt.Errorf("the archive lacks some files: %q; correct that, or run the command as root", archive.Warnings), exitPartial}
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&folder, "from", "", "the folder with main.cf, if it is not that of Postfix's default instance")
	return cmd
}
