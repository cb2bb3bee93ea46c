package main

import (
	"context"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/postroad/postroad/cmd/render"
	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/admin/view"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

func reasonFlag(cmd *cobra.Command, reason *string) {
	cmd.Flags().StringVar(reason, "reason", "", "the reason for the change, which 'directory log' shows")
}

func directoryLog(c *cli) *cobra.Command {
	req := &directoryv1.LogRequest{}
	var records auditFlags
	cmd := &cobra.Command{
		Use:   "log",
		Short: "List who changed the configuration, when and why",
		Long: `List the changes of the configuration, newest first: who made each one, when, with which command
and why. The column WHO shows the name in the administrator's certificate, or the Unix user who
connected to a node's socket. -o wide names more of the changed objects.

The log keeps the last 1000 changes, or fewer if some of them are large.

With --since, --until, --user or --csv, the command merges the audit records of all nodes instead.
They cover 400 days, and also have the actions on queues, users, certificates and nodes. COMMAND and
REASON are what the client said, and CALL is what the node carried out. The list has all records
of the period unless --limit is given. The exit code is 6 if a node did not answer or lacks records.`,
		Example: "  postroadctl directory log\n  postroadctl directory log --user ada --since 30d\n  postroadctl directory log --since 2026-01-01 --csv > changes.csv",
		Args:    needs(),
		RunE: c.run(func(ctx context.Context, _ []string) error {
			if records.given(c.cmd) {
				return c.listAuditRecords(&records, req.GetLimit())
			}
			m, err := directoryv1.NewDirectoryServiceClient(c.conn).Log(ctx, req)
			if err != nil {
				return err
			}
			if u := m.GetUnconfirmed(); u != nil && !c.structured() {
				fmt.Fprint(c.stderr, view.Unconfirmed(u))
			}
			return c.answerTable(m, view.DirectoryLog(m.GetEntries(), c.format == "wide"))
		}),
	}
	cmd.Flags().Int32Var(&req.Limit, "limit", 20, "list at most this many changes; 0 lists all")
	records.add(cmd)
	return cmd
}

func directoryDiff(c *cli) *cobra.Command {
	return &cobra.Command{
		Use:   "diff REVISION",
		Short: "Show an earlier change of the configuration, line by line",
		Long: `Show how an earlier change altered each of its objects, line by line. 'directory log' lists the
revisions. A password or another secret is never shown, but a line says that it has changed.`,
		Args: needs("REVISION"),
		RunE: c.runLong(func(ctx context.Context, args []string) error {
			revision, err := revisionOf(args[0])
			if err != nil {
				return err
			}
			sum, err := client.Logged(ctx, c.timeout, c.conn, revision)
			if err != nil {
				return err
			}
			if done, err := c.message(c.out, sum); done {
				return err
			}
			if len(sum.GetChanges()) == 0 {
				_, err = fmt.Fprintf(c.out, "the objects of revision %d are not kept: %s\n", revision, sum.GetEntry().GetFinal())
				return err
			}
			return render.Diffs(c.out, sum.GetChanges()...)
		}),
	}
}

func directoryUndo(c *cli) *cobra.Command {
	req := &directoryv1.UndoRequest{}
	cmd := &cobra.Command{
		Use:   "undo REVISION",
		Short: "Undo an earlier change of the configuration",
		Long: `Undo one of the changes that 'directory log' lists. Objects that it changed get their earlier
content back, objects that it created are deleted, and objects that it deleted return with their
old GUIDs. Other changes stay in effect.

The undo is refused if one of the objects has been changed again since (see --force), or if
other objects need an object that would be deleted. An undo is itself a change and can be
undone.`,
		Args: needs("REVISION"),
		RunE: c.runLong(func(ctx context.Context, args []string) error {
			var err error
			if req.Revision, err = revisionOf(args[0]); err != nil {
				return err
			}
			m, err := client.Undo(ctx, c.timeout, c.conn, req)
			if err != nil {
				return refused(err)
			}
			c.warn(m.GetWarnings())
			if done, err := c.message(c.out, m); done {
				return err
			}
			switch {
			case len(m.GetChanges()) == 0:
				_, err = fmt.Fprintf(c.out, "all is as it was before revision %d\n", req.GetRevision())
				return err
			case req.GetDryRun():
				return render.Diffs(c.out, m.GetChanges()...)
			}
			return printText(c.out, view.ObjectChanges(m.GetChanges(), ""))
		}),
	}
	cmd.Flags().BoolVar(&req.DryRun, "dry-run", false, "change nothing; show what would change")
	cmd.Flags().BoolVar(&req.Force, "force", false, "also revert objects that have been changed again since")
	reasonFlag(cmd, &req.Reason)
	return cmd
}

func revisionOf(text string) (int64, error) {
	revision, err := strconv.ParseInt(text, 10, 64)
	if err != nil || revision <= 0 {
		return 0, &failure{fmt.Errorf("%q is no revision; 'postroadctl directory log' lists them", text), exitUsage}
	}
	return revision, nil
}
