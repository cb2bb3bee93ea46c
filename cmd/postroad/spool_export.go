package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/inbound/pickup"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue"
	"github.com/postroad/postroad/store/safefile"
	"github.com/postroad/postroad/store/spool"
)

func spoolExportCommand() *cobra.Command {
	var data, to string
	cmd := &cobra.Command{
		Use:   "export [ID...]",
		Short: "Write queued messages to files",
		Long: `Write queued messages to files, for example to rescue the mail of a node that no longer starts.
Stop the node first. Without IDs, all messages are exported.

Each message becomes one file, addressed to the recipients that have not received it yet. You can
read and edit the files, and give them to any node with "postroad spool import". A message that
was frozen or quarantined, or was in a frozen queue, is on hold after the import.

The export removes nothing from the spool. If you import the files and also start a node on this
spool again, the mail is sent twice.

If a message cannot be read, the command names it, exports the others and exits with code 1.
A file whose name ends in .part is incomplete, because the export was interrupted. In that case,
export again into another folder.`,
		Example: "  postroad spool export --data /var/lib/postroad --to /var/tmp/rescued",
		RunE: func(cmd *cobra.Command, args []string) error {
			x := exporter{to: to, out: cmd.OutOrStdout(), failed: cmd.ErrOrStderr()}
			return x.run(cmd.Context(), filepath.Join(data, "spool"), args)
		},
	}
	cmd.Flags().StringVar(&data, "data", "/var/lib/postroad", "the node's data folder")
	cmd.Flags().StringVar(&to, "to", "", "folder for the files; it is created if it does not exist")
	_ = cmd.MarkFlagRequired("to")
	return cmd
}

// exporter writes messages of one spool into a folder.
type exporter struct {
	to          string
	out, failed io.Writer
	spool       *spool.Spool
	freezes     queue.Freezes
	written     int
	frozen      int
	bad         int
}

func (x *exporter) run(ctx context.Context, dir string, ids []string) (err error) {
	if x.spool, err = spool.Open(dir, spool.Options{ReadOnly: true}); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, x.spool.Close()) }()
	if err := safefile.MakeFolder(x.to, 0o700); err != nil {
		return err
	}
	x.freezes = queue.FreezesOf(x.spool.Control())
	if len(ids) == 0 {
		err = x.spool.Messages(func(id spool.ID) error { x.message(mail.ID(id)); return ctx.Err() })
	}
	for _, s := range ids {
		id, err := mail.ParseID(s)
		if err != nil {
			return err
		}
		x.message(id)
	}
	err = errors.Join(err, safefile.SyncFolder(x.to))
	fmt.Fprintf(x.out, "%s written to %s\n", syntax.Count(x.written, "message"), x.to)
	if x.frozen > 0 {
		fmt.Fprintf(x.out, "%s will be on hold after the import; list them then with postroadctl queue messages --filter 'hold = quarantine'\n",
			syntax.Count(x.frozen, "message"))
	}
	if len(ids) == 0 {
		copies, unread := checkCopies(ctx, x.spool, func(spool.Problem) {})
		printCopies(x.out, copies)
		err = errors.Join(err, unread)
	}
	if err == nil && x.bad > 0 {
		err = fmt.Errorf("%d messages could not be exported", x.bad)
	}
	return err
}

// message exports one message, or says why not.
func (x *exporter) message(id mail.ID) {
	if err := x.export(id); err != nil {
		x.bad++
		fmt.Fprintf(x.failed, "message %s: %v\n", id, err)
		return
	}
	x.written++
}

func (x *exporter) export(id mail.ID) (err error) {
	st, err := x.spool.Load(spool.ID(id))
	if err != nil {
		return err
	}
	env, to, err := x.freezes.Export(st)
	if err != nil {
		return err
	}
	body, err := x.spool.OpenBody(spool.ID(id))
	if err != nil {
		return err
	}
	defer body.Close()
	err = writeWhole(filepath.Join(x.to, id.String()+".eml"), func(w io.Writer) error { return pickup.Write(w, env, to, body) })
	if err == nil && env.Quarantine != "" {
		x.frozen++
	}
	return err
}

// writeWhole makes a file that is not there yet appear whole or not at all, whenever the
// process dies: half a message must not look like one. Another attempt goes over what is left.
func writeWhole(path string, fill func(io.Writer) error) error {
	if _, err := os.Lstat(path); err == nil {
		return fmt.Errorf("%s is there already; name another folder, or move it away", path)
	}
	f, err := os.OpenFile(path+".part", os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	return safefile.Replace(path, f, fill)
}

func spoolImportCommand() *cobra.Command {
	var data string
	cmd := &cobra.Command{
		Use:   "import FILE...",
		Short: "Submit messages from files to a node",
		Long: `Submit messages from files to a node. A file is either the output of "postroad spool export", or a
message of your own that begins with X-Sender and X-Receiver lines.

The command checks all files first, and submits none of them if any file is invalid. It then copies
them to the node's pickup folder. A running node takes them at once, and a stopped node takes them
when it starts.`,
		Example: "  postroad spool import --data /var/lib/postroad /var/tmp/rescued/*.eml",
		Args:    cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			for _, path := range args {
				if err := checkLetter(path); err != nil {
					return fmt.Errorf("%s: %w", path, err)
				}
			}
			dir := filepath.Join(data, pickup.Folder)
			if err := safefile.MakeFolder(dir, 0o700); err != nil {
				return err
			}
			for i, path := range args {
				if err := importLetter(dir, path); err != nil {
					return fmt.Errorf("%s: %w; the %d files before it were left for the node", path, err, i)
				}
			}
			fmt.Fprintf(cmd.OutOrStdout(), "%s left in %s\n", syntax.Count(len(args), "message"), dir)
			return nil
		},
	}
	cmd.Flags().StringVar(&data, "data", "/var/lib/postroad", "the node's data folder")
	return cmd
}

func checkLetter(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	l, err := pickup.Read(f)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, l.Content)
	return err
}

func importLetter(dir, path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	return pickup.Leave(dir, func(w io.Writer) error { _, err := io.Copy(w, f); return err })
}
