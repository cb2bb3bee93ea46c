package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/postroad/postroad/cmd/backupfile"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/authority/trustsync"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/etcd"
)

// importCommand writes an organisation into etcd before there is a node to ask:
// every node waits for its own Server object, so the first cannot be applied
// through one.
func importCommand() *cobra.Command {
	var organization string
	var files, endpoints []string
	var f trust.Files
	var key backupfile.Key
	cmd := &cobra.Command{
		Use:   "import",
		Short: "Load the first configuration into etcd, before any node runs",
		Long: `Load an organisation's configuration directly into etcd. Use this command once, before you start
the first node. When a node is running, use "postroadctl apply", which does the same through
the node.

The file may also be a backup made by "postroadctl directory backup". A backup is restored exactly
as it was saved, and only into an empty etcd. An encrypted backup needs --identity or
--passphrase-file.`,
		Args: cobra.ArbitraryArgs, // a shell makes them of "--file *.yaml"
		RunE: func(cmd *cobra.Command, more []string) error {
			objs, origin, err := key.Decode(append(files, more...), cmd.InOrStdin())
			if err != nil {
				return err
			}
			id, err := trust.Load(f)
			if err != nil {
				return err
			}
			if own := id.Name.Organization; strings.EqualFold(organization, own) {
				organization = own
			} else {
				fmt.Fprintf(cmd.ErrOrStderr(), "warning: --organization is %q, but %s is of %q; nodes with certificates of %[3]q will not find these objects\n",
					organization, f.Cert, own)
			}
			ctx := context.WithValue(cmd.Context(), directory.AuthorKey{}, directory.Author{Who: id.Name.Name, Command: "import"})
			d, err := etcd.Open(ctx, etcd.Config{Endpoints: endpoints, TLS: id.EtcdTLS(), Organization: organization})
			if err != nil {
				return err
			}
			defer d.Close()
			if origin != nil {
				revision, err := restoreEmpty(ctx, d, origin, objs)
				if err != nil {
					return err
				}
				fmt.Fprintf(cmd.OutOrStdout(), "%d objects, directory revision %d\n", len(objs), revision)
				return nil
			}
			for _, o := range objs {
				o.Metadata.Revision = 0 // of the directory that the file is from
			}
			changes, revision, warnings, err := d.Apply(ctx, objs, false)
			if err != nil {
				return err
			}
			for _, w := range append(warnings, directory.Resets(changes)...) {
				fmt.Fprintf(cmd.ErrOrStderr(), "warning: %v\n", w)
			}
			fmt.Fprintf(cmd.OutOrStdout(), "%d objects, directory revision %d\n", len(changes), revision)
			return nil
		},
	}
	fl := cmd.Flags()
	key.Flags(fl)
	fl.StringArrayVar(&files, "file", nil, "configuration to load: a YAML or JSON file, a folder, or - for standard input; may be repeated")
	fl.StringVar(&organization, "organization", "", "name of the organisation, as in the certificates")
	fl.StringSliceVar(&endpoints, "etcd", nil, "client addresses of the etcd members, separated by commas")
	fl.StringVar(&f.CA, "ca", "", "file with the certificate of the cluster's CA")
	fl.StringVar(&f.Cert, "cert", "", "file with your certificate")
	fl.StringVar(&f.Key, "key", "", "file with your private key")
	for _, name := range []string{"file", "organization", "etcd", "ca", "cert", "key"} {
		_ = cmd.MarkFlagRequired(name)
	}
	return cmd
}

// restoreEmpty restores a backup where nobody has to be asked what may go. An etcd without
// an identity is empty, or has a part of a backup that was restored before.
func restoreEmpty(ctx context.Context, d *etcd.Directory, origin *directoryv1.BackupOrigin, objs []*directoryv1.Object) (int64, error) {
	has, err := d.Origin(ctx)
	if err != nil {
		return 0, err
	}
	if has.GetIdentity() != "" {
		return 0, errors.New("etcd has an organisation already; 'postroadctl directory restore' shows what would go and restores through a node")
	}
	record, err := trustsync.Decode([]byte(origin.GetTrustRecord()))
	if err != nil {
		return 0, fmt.Errorf("trustRecord of the backup: %w", err)
	}
	if err := trustsync.Add(ctx, d, record); err != nil {
		return 0, err
	}
	_, revision, err := d.Restore(ctx, origin, objs, 0, false)
	return revision, err
}
