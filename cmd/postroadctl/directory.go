package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/migration/replay"
	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/admin/verify"
	"github.com/postroad/postroad/node/admin/view"
	"github.com/postroad/postroad/node/observe/pressure"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
	"github.com/postroad/postroad/store/directory/vocabulary"
)

func applyCommand(c *cli) *cobra.Command {
	var files []string
	var label labelling
	var confirm time.Duration
	var dryRun, overwrite, force bool
	var reason string
	cmd := &cobra.Command{
		Use:   "apply -f FILE",
		Short: "Create or update configuration objects from files",
		Long: `Create or change the objects that YAML or JSON files describe. FILE may be a file, a folder (for
all such files below it) or - for standard input. All objects are written in one transaction: if
one is refused, nothing changes. Objects that are not in the files are left alone.

An object in a file replaces the whole stored object, so a field that the file leaves out
returns to its default.

The passwordFile of an Account and the privateKeyFile of a DKIMKey are read on this host. A
relative path starts at the folder of the file that names it.

A file may be older than a change that was made in the console, with a command or from another
file. If the file would undo such a change, the command names the field, who changed it and when.
At a terminal it then asks. In a script it refuses if the Organization has 'protectChanges: true'
or the object in the file has a revision, and otherwise only warns. --overwrite undoes the change.

Thousands of mailboxes, contacts or devices are written in several transactions, after the other
objects. If one of them fails, apply the file again.

With --label NAME --prune, objects that were applied with that label and are no longer in the
files are deleted. Objects without the label and imported recipients are never deleted this way.

--confirm protects you from locking yourself out. With --confirm 5m, Postroad undoes the change
after five minutes unless you run 'postroadctl directory confirm' first. It does so even if the
change has cut off your own access.`,
		Args: cobra.ArbitraryArgs,
		RunE: c.run(func(_ context.Context, more []string) error {
			req, err := c.applyRequest(append(files, more...), applyLimit(pressure.MemoryLimit()))
			if err != nil {
				return withRefusals(c, err, label)
			}
			if err := readSecrets(req.GetObjects()); err != nil {
				return err
			}
			req.DryRun = dryRun
			req.Overwrite = overwrite
			req.Force = force
			req.Reason = reason
			if err := c.askToOverwrite(c.cmd.Context(), req, label); err != nil {
				return err
			}
			var resp *directoryv1.ApplyResponse
			if confirm != 0 && !req.GetDryRun() {
				resp, err = c.applyProvisionally(c.cmd.Context(), req, confirm)
			} else {
				resp, err = c.apply(c.cmd.Context(), req, label)
			}
			if err != nil {
				return unfinished(err, dryRun)
			}
			if done, err := c.message(c.out, resp); done {
				return err
			}
			c.warn(resp.GetWarnings())
			if err := printText(c.out, view.ObjectChanges(resp.GetChanges(), view.DryRunMark(req.GetDryRun()))); err != nil ||
				!req.GetDryRun() || c.format == "name" {
				return err
			}
			c.note(view.RuleChanges(resp.GetChanges()))
			effects := c.effects(resp.GetChanges())
			if !verify.AffectsMail(effects) {
				return nil
			}
			_ = c.missing(effects.GetMissing()) // The dry run itself is complete, so its exit code stays.
			fmt.Fprintln(c.out)
			return c.printEffects(c.out, effects)
		}),
	}
	filesFlag(cmd, &files)
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "change nothing; list the objects that would change and the effect on mail")
	cmd.Flags().BoolVar(&overwrite, "overwrite", false, "apply the files even if that undoes later changes")
	cmd.Flags().BoolVar(&force, "force", false, "add a require rule although some nodes do not answer")
	reasonFlag(cmd, &reason)
	cmd.Flags().Var(syntax.Time(&confirm), "confirm", "undo the change after this time unless you run 'directory confirm'")
	label.flags(cmd)
	cmd.MarkFlagsMutuallyExclusive("confirm", "label")
	cmd.MarkFlagsMutuallyExclusive("confirm", "prune")
	return cmd
}

// applyRequest reads the files of a change, and refuses new ranges that are folded over two lines.
func (c *cli) applyRequest(paths []string, limit document.Limit) (*directoryv1.ApplyRequest, error) {
	req, folds, err := document.ApplyRequest(paths, c.cmd.InOrStdin(), limit)
	if err != nil {
		return nil, err
	}
	warnings, err := folds.Review(func(key directory.Key) (*directoryv1.Object, error) {
		resp, err := client.Get(c.cmd.Context(), c.timeout, c.conn, &directoryv1.GetRequest{Kind: key.Kind, Name: key.Name})
		if status.Code(err) == codes.NotFound {
			return nil, nil
		}
		return cmp.Or(resp.GetObjects()...), err
	})
	c.warn(warnings)
	return req, err
}

// withRefusals adds to the mistakes that reading the files has found those that only a node can
// find, such as a reference to a missing object. One run then shows them all.
func withRefusals(c *cli, err error, label labelling) error {
	m, ok := err.(*document.Mistakes) // not errors.As: the guess for one file among unreadable ones is incomplete
	if !ok {
		return err
	}
	for i, o := range m.Guessed {
		m.Guessed[i] = directory.WithoutSecretFile(o, false)
	}
	_, refusal := c.apply(c.cmd.Context(), &directoryv1.ApplyRequest{Objects: m.Guessed, DryRun: true, Overwrite: true}, label)
	if status.Code(refusal) != codes.InvalidArgument {
		return err
	}
	return fmt.Errorf("%w\nApart from these fields, %s", err, status.Convert(refusal).Message())
}

// filesFlag is -f. Arguments behind it count too: a shell makes them of "-f *.yaml".
func filesFlag(cmd *cobra.Command, files *[]string) {
	cmd.Flags().StringArrayVarP(files, "filename", "f", nil, "file or folder to read, or - for standard input; may be repeated")
	_ = cmd.MarkFlagRequired("filename")
}

func getCommand(c *cli) *cobra.Command {
	return &cobra.Command{
		Use:   "get [KIND [NAME]]",
		Short: "List or show configuration objects",
		Long: `List the objects of the configuration: all of them, those of one kind, or a single one. With -o
yaml the objects are printed in full, in the form that 'apply' reads.

The kinds are ` + strings.Join(directory.Kinds(), ", ") + ".",
		Args: cobra.MaximumNArgs(2),
		RunE: c.run(func(_ context.Context, args []string) error {
			req := &directoryv1.GetRequest{}
			args = kindAndName(args)
			if len(args) > 0 {
				var err error
				if req.Kind, err = kindNamed(args[0]); err != nil {
					return err
				}
			}
			if len(args) > 1 {
				req.Name = args[1]
			}
			resp, err := client.Get(c.cmd.Context(), c.timeout, c.conn, req)
			if err != nil {
				return err
			}
			if resp.GetFromCatalog() {
				fmt.Fprintf(c.stderr, "etcd does not answer; this is the node's catalog, %s old\n", syntax.RoundAge(resp.GetCatalogAgeMs()))
			}
			if c.structured() {
				if err := vocabulary.Postroadctl().Reads(resp.GetObjects(), "the output is incomplete"); err != nil {
					c.warn([]string{err.Error()})
				}
			}
			var states map[string]string
			if c.format == "wide" {
				ctx, cancel := context.WithTimeout(c.cmd.Context(), c.timeout)
				defer cancel()
				states = client.States(ctx, c.conn, resp.GetObjects())
			}
			return c.objects(c.out, resp.GetObjects(), states)
		}),
	}
}

// kindAndName takes "Kind/name", as apply and get print it, for two arguments.
func kindAndName(args []string) []string {
	if len(args) == 1 {
		return strings.SplitN(args[0], "/", 2)
	}
	return args
}

// kindNamed forgives letter case and a plural.
func kindNamed(s string) (string, error) {
	for _, k := range directory.Kinds() {
		irregularPlural := k == directory.KindRecipientPolicy && strings.EqualFold(s, "recipientpolicies")
		if strings.EqualFold(s, k) || strings.EqualFold(s, k+"s") || irregularPlural {
			return k, nil
		}
	}
	near := commandsInstead("get " + s)
	if near == nil {
		near = document.Similar(directory.Kinds(), s)
	}
	if len(near) > 0 {
		return "", &failure{fmt.Errorf("there is no kind %q%s", s, didYouMean(near)), exitUsage}
	}
	return "", &failure{fmt.Errorf("there is no kind %q; the kinds are %s", s, strings.Join(directory.Kinds(), ", ")), exitUsage}
}

func (p *printer) objects(w io.Writer, objs []*directoryv1.Object, states map[string]string) error {
	switch p.format {
	case "yaml":
		return document.EncodeYAML(w, objs)
	case "json":
		return document.EncodeJSON(w, objs)
	}
	return p.printTable(w, view.Objects(objs, states))
}

func deleteCommand(c *cli) *cobra.Command {
	req := &directoryv1.DeleteRequest{}
	cmd := &cobra.Command{
		Use:   "delete KIND NAME",
		Short: "Delete a configuration object",
		Long: `Delete an object of the configuration. The command is refused while other objects refer to that
object. It also refuses the Server of the issuer of certificates, and that of the only etcd member.
To remove a host, use 'postroadctl node remove'.`,
		Args: func(cmd *cobra.Command, args []string) error { return needs("KIND", "NAME")(cmd, kindAndName(args)) },
		RunE: c.run(func(ctx context.Context, args []string) error {
			args = kindAndName(args)
			var err error
			if req.Kind, err = kindNamed(args[0]); err != nil {
				return err
			}
			req.Name = args[1]
			resp, err := directoryv1.NewDirectoryServiceClient(c.conn).Delete(ctx, req)
			if err != nil {
				return refused(err)
			}
			c.warn(resp.GetWarnings())
			return c.answerText(resp, view.ObjectChange(resp.GetChange())+view.DryRunMark(req.GetDryRun())+"\n")
		}),
	}
	cmd.Flags().BoolVar(&req.DryRun, "dry-run", false, "change nothing; only check that the object can be deleted")
	cmd.Flags().Int64Var(&req.Revision, "revision", 0, "delete the object only if it still has this revision")
	reasonFlag(cmd, &req.Reason)
	return cmd
}

func diffCommand(c *cli) *cobra.Command {
	var files []string
	var label labelling
	var replays, complete bool
	var since string
	cmd := &cobra.Command{
		Use:   "diff -f FILE",
		Short: "Show what 'apply' would change",
		Long: `Show what 'apply' would change, object by object. The command also shows which routes would
change and how much mail took them in the last 24 hours, as 'topology whatif' does. A warning
names each later change that the files would undo, who made it and when. Another warning names
each address that the change would take away from your mail provider.

With --replay, the mail in the message tracking of the last week is put to the present and to the
changed configuration. The report says which of it would be refused, accepted or sent elsewhere.

Every role may run the command, but only the role admin compares secrets, checks files and sees the addresses of clients' mail.
If a passwordFile or privateKeyFile cannot be opened, a warning says that this secret was not compared.

With --complete, the files count as the whole configuration. An object that 'export' prints and
the files lack is then a difference too. With -o json or -o yaml, the key "unlisted" has these objects.

The exit code is 0 if nothing would change, 1 if something would, and 2 if a file is not valid.

With -o json or -o yaml, the key "apply" has the changes. The key "effects" has the same
form as the output of 'topology whatif -o json', or is null if no change concerns routing. With
--replay, the key "replay" has the form of 'replay -o json'.`,
		Args: cobra.ArbitraryArgs,
		RunE: c.run(func(_ context.Context, more []string) error {
			if !replays && c.cmd.Flags().Changed("since") {
				return &failure{errors.New("--since counts only with --replay"), exitUsage}
			}
			req, err := c.applyRequest(append(files, more...), compareLimit(pressure.MemoryLimit()))
			if err != nil {
				return &failure{withRefusals(c, err, label), exitUsage}
			}
			if err := c.readSecretsInReach(c.cmd.Context(), req.GetObjects()); err != nil {
				return err
			}
			req.DryRun, req.Overwrite = true, true
			resp, err := c.apply(c.cmd.Context(), req, label)
			if status.Code(err) == codes.PermissionDenied {
				resp, err = c.compare(c.cmd.Context(), req.GetObjects(), label)
			}
			if err != nil {
				return err
			}
			c.warn(resp.GetWarnings())
			effects := c.effects(resp.GetChanges())
			var replayed *replay.Report
			if replays {
				if replayed, err = c.replayChanges(c.cmd.Context(), resp.GetChanges(), since); err != nil {
					return err
				}
			}
			var unlisted []string
			if complete {
				if unlisted, err = c.unlisted(c.cmd.Context(), req.GetObjects(), resp.GetChanges()); err != nil {
					return err
				}
			}
			if err := c.difference(c.out, resp, effects, replayed, unlisted...); err != nil {
				return err
			}
			silent := c.missing(effects.GetMissing())
			if different := changed(resp); different > 0 {
				return &failure{fmt.Errorf("%s would change", syntax.Count(different, "object")), exitFailed}
			}
			if len(unlisted) > 0 {
				return &failure{fmt.Errorf("the files lack %s", syntax.Count(len(unlisted), "object")), exitFailed}
			}
			return silent
		}),
	}
	filesFlag(cmd, &files)
	label.flags(cmd)
	cmd.Flags().BoolVar(&complete, "complete", false, "also report the objects that the cluster has and the files lack")
	cmd.Flags().BoolVar(&replays, "replay", false, "also show how the mail of the last week would have fared")
	cmd.Flags().StringVar(&since, "since", "7d", "with --replay, the start of the period: how long ago, or a date and time")
	return cmd
}

// difference prints what apply would change and what that would do. replayed may be nil.
func (p *printer) difference(w io.Writer, m *directoryv1.ApplyResponse, effects *topologyv1.WhatIfResponse, replayed *replay.Report,
	unlisted ...string) error {
	if p.structured() {
		answers := map[string]any{"apply": member{m}, "effects": member{effects}}
		if replayed != nil {
			answers["replay"] = replayed
		}
		if len(unlisted) > 0 {
			answers["unlisted"] = unlisted
		}
		return p.value(w, answers)
	}
	for _, name := range unlisted {
		if p.format != "name" {
			name += " is in the cluster but not in the files; add it to them, or delete it"
		}
		fmt.Fprintln(w, name)
	}
	if err := p.renderer().Review(w, m.GetChanges(), effects); err != nil {
		return err
	}
	if replayed == nil || p.format == "name" {
		return nil
	}
	return printText(w, "\n"+replayed.Text(p.format == "wide"))
}

// changed counts the objects that an apply creates, changes or deletes.
func changed(m *directoryv1.ApplyResponse) (n int) {
	for _, ch := range m.GetChanges() {
		if ch.GetAction() != directoryv1.Action_ACTION_UNCHANGED {
			n++
		}
	}
	return n
}
