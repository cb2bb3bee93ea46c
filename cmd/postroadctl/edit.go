package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/admin/verify"
	"github.com/postroad/postroad/node/admin/view"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
	"github.com/postroad/postroad/store/directory/vocabulary"
)

// objectEdit is one run of the command edit, and the part of patch that talks to the node.
type objectEdit struct {
	c       *cli
	reason  string
	dryRun  bool
	detach  bool
	confirm time.Duration

	original *directoryv1.Object // as it was read, without its secrets
	file     *directoryv1.File   // that it comes from, or nil
	draft    *draft
}

func editCommand(c *cli) *cobra.Command {
	e := &objectEdit{c: c}
	cmd := &cobra.Command{
		Use:   "edit KIND NAME",
		Short: "Edit a configuration object in your editor",
		Long: `Open an object in your editor, and apply it when you save the file and leave the editor. The
command prints the change and its effect on routes. The editor is $VISUAL, or else $EDITOR, or
else the system's default. NAME may be left out if the kind has only one object. To change single
fields without an editor, as in a script or a container, use 'postroadctl patch'.

If the object is not valid, or somebody else has changed it meanwhile, the editor opens again with
the reason at the top. To give up, leave the file as it is or empty it. Changes that were not
applied stay in a file, whose path is printed.

If the object comes from a file, the command warns you, because the file then lacks your change.
An object from a container's mounted file is changed in that file. When the file is no longer in
use, --detach makes Postroad forget it.

Password hashes, private DKIM keys and SRS secrets are not shown, and stay as they are.`,
		Example: "  postroadctl edit Server oslo-1\n  EDITOR=nano postroadctl edit Organization",
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 {
				return nil
			}
			return needs("KIND", "NAME")(cmd, args)
		},
		RunE: c.runLong(func(ctx context.Context, args []string) error { return e.run(ctx, kindAndName(args)) }),
	}
	e.flags(cmd, "change nothing; show the change and its effect on mail, and keep the edited file")
	return cmd
}

// flags adds the flags that edit and patch share. dryRun is the help of --dry-run.
func (e *objectEdit) flags(cmd *cobra.Command, dryRun string) {
	cmd.Flags().BoolVar(&e.dryRun, "dry-run", false, dryRun)
	cmd.Flags().Var(syntax.Time(&e.confirm), "confirm", "undo the change after this time unless you run 'directory confirm'")
	cmd.Flags().BoolVar(&e.detach, "detach", false, "first forget the file that the object comes from, even a mounted one")
	cmd.MarkFlagsMutuallyExclusive("detach", "dry-run")
	reasonFlag(cmd, &e.reason)
}

func (e *objectEdit) run(ctx context.Context, args []string) error {
	kind, err := kindNamed(args[0])
	if err != nil {
		return err
	}
	if e.original, err = e.fetch(ctx, kind, strings.Join(args[1:], "")); err != nil {
		return err
	}
	if err := vocabulary.Postroadctl().Reads([]*directoryv1.Object{e.original}, vocabulary.LostInChange); err != nil {
		return &failure{err, exitConflict}
	}
	if !hasEditor() {
		key := directory.KeyOf(e.original)
		return fmt.Errorf("this host has no editor; %s", patchInstead(key, e.detach))
	}
	// A user who may not change anything should learn that before typing.
	if _, err := e.apply(ctx, e.original, true); status.Code(err) == codes.PermissionDenied {
		return err
	}
	if err := e.heedFile(ctx); err != nil {
		return err
	}
	var text bytes.Buffer
	if err := document.EncodeYAML(&text, []*directoryv1.Object{e.original}); err != nil {
		return err
	}
	if e.draft, err = newDraft(text.Bytes()); err != nil {
		return err
	}
	applied, err := e.untilValid(ctx)
	if applied || !e.draft.hasWork() {
		return errors.Join(failed(err), e.draft.remove())
	}
	fmt.Fprintf(e.c.stderr, "Your changes are kept in %s, which 'postroadctl apply -f' can read.\n", e.draft.path)
	return err
}

// patchInstead names the command that does the job of edit without an editor.
func patchInstead(key directory.Key, detach bool) string {
	if detach {
		return fmt.Sprintf("run 'postroadctl patch --detach %s %s'", key.Kind, key.Name)
	}
	return fmt.Sprintf("change single fields with 'postroadctl patch %s %s FIELD=VALUE'; 'postroadctl explain %[1]s' lists the fields", key.Kind, key.Name)
}

// heedFile says that the object comes from a file, or with --detach ends that.
func (e *objectEdit) heedFile(ctx context.Context) error {
	key := directory.KeyOf(e.original)
	switch {
	case e.file == nil:
	case e.detach:
		req := &directoryv1.ApplyRequest{Objects: []*directoryv1.Object{e.original}, Edited: true, Detach: true}
		if _, err := client.Apply(ctx, e.c.timeout, e.c.conn, req); err != nil {
			return err
		}
		fmt.Fprintf(e.c.stderr, "%s no longer comes from %s.\n", key, e.file.GetName())
		var err error
		e.original, err = e.fetch(ctx, key.Kind, key.Name) // the object may have lost its label
		return err
	case !view.MayEdit(key.Kind, e.file):
		return &failure{directory.Mounted(key, e.file), exitConflict}
	default:
		e.c.warn([]string{view.ComesFrom(key.Kind, e.file)})
	}
	return nil
}

// fetch reads the object from etcd. An empty name stands for the only object of the kind.
func (e *objectEdit) fetch(ctx context.Context, kind, name string) (*directoryv1.Object, error) {
	resp, err := client.Get(ctx, e.c.timeout, e.c.conn, &directoryv1.GetRequest{Kind: kind, Name: name})
	switch n := len(resp.GetObjects()); {
	case err != nil:
		return nil, err
	case resp.GetFromCatalog():
		return nil, &failure{errors.New("etcd does not answer, so nothing can be changed now; 'postroadctl doctor' shows why"), exitUnavailable}
	case n == 0:
		return nil, &failure{fmt.Errorf("there is no %s; create one with 'postroadctl apply'", kind), exitNotFound}
	case n > 1:
		return nil, &failure{fmt.Errorf("%s needs NAME, because there are %d objects of the kind %s; 'postroadctl get %[3]s' lists them",
			e.c.cmd.Name(), n, kind), exitUsage}
	}
	if name == "" { // only an answer to a name has the file
		return e.fetch(ctx, kind, resp.GetObjects()[0].GetMetadata().GetName())
	}
	e.file = resp.GetFile()
	return resp.GetObjects()[0], nil
}

// untilValid opens the editor until the object is applied or the user gives up.
func (e *objectEdit) untilValid(ctx context.Context) (applied bool, err error) {
	var last error // why the editor opens again
	notes := fmt.Sprintf("Edit %s and save the file. To give up, leave it as it is or empty it.\n'postroadctl explain %s' describes the fields.",
		directory.KeyOf(e.original), directory.KindOf(e.original))
	if e.file != nil {
		notes += "\n\n" + view.ComesFrom(directory.KindOf(e.original), e.file)
	}
	for {
		changed, err := e.draft.edit(e.c.cmd, notes)
		if err != nil {
			return false, err
		}
		if !changed {
			fmt.Fprintln(e.c.stderr, "Nothing was applied, because the file was left as it was or emptied.")
			return false, last
		}
		const again = "Nothing was applied. Correct the file and save it, or leave it as it is to give up.\n\n"
		o, err := e.decode()
		if err != nil {
			// The notes move the lines down, so the error is found again below notes of this length.
			if err := e.draft.write(again + err.Error()); err != nil {
				return false, err
			}
			_, last = e.decode()
			notes = again + fmt.Sprint(last)
			continue
		}
		err = e.submit(ctx, o)
		switch status.Code(err) {
		case codes.InvalidArgument:
			last = refused(err)
			notes = again + last.Error()
		case codes.Aborted:
			theirs, unknown := e.otherChange(ctx)
			if unknown != nil {
				return false, err
			}
			last = err
			notes = again + theirs
		default:
			return err == nil && !e.dryRun, err
		}
	}
}

// decode reads the edited object from the draft.
func (e *objectEdit) decode() (*directoryv1.Object, error) {
	objects, folds, err := document.ReadFiles([]string{e.draft.path}, nil)
	if err != nil {
		return nil, err
	}
	key := directory.KeyOf(e.original)
	if len(objects) != 1 || directory.KeyOf(objects[0]) != key {
		return nil, fmt.Errorf("the file must hold %s and no other object; to create or rename objects, use 'postroadctl apply'", key)
	}
	warnings, err := folds.ReviewEdit(e.original)
	if err != nil {
		return nil, err
	}
	e.c.warn(warnings)
	if meta := objects[0].GetMetadata(); meta.GetRevision() == 0 {
		meta.Revision = e.original.GetMetadata().GetRevision() // without it, the change of another would be overwritten unseen
	}
	return objects[0], nil
}

func (e *objectEdit) apply(ctx context.Context, o *directoryv1.Object, dryRun bool) (*directoryv1.ApplyResponse, error) {
	req := &directoryv1.ApplyRequest{Objects: []*directoryv1.Object{o}, DryRun: dryRun, Reason: e.reason, Edited: true}
	if e.confirm != 0 && !dryRun {
		return e.c.applyProvisionally(ctx, req, e.confirm)
	}
	return client.Apply(ctx, e.c.timeout, e.c.conn, req)
}

// submit applies the object and prints what that changes.
func (e *objectEdit) submit(ctx context.Context, o *directoryv1.Object) error {
	c := e.c
	resp, err := e.apply(ctx, o, true)
	if err != nil {
		return err
	}
	effects := c.effects(resp.GetChanges()) // afterwards, the node would compare the new routes with themselves
	if !e.dryRun {
		if resp, err = e.apply(ctx, o, false); err != nil {
			return err
		}
	}
	c.warn(resp.GetWarnings())
	if !c.structured() && !verify.AffectsMail(effects) {
		effects = nil
	}
	if err := c.difference(c.out, resp, effects, nil); err != nil || c.structured() {
		return err
	}
	return printText(c.out, view.ObjectChanges(resp.GetChanges(), view.DryRunMark(e.dryRun)))
}

// otherChange describes what somebody else has done to the object since it was read.
func (e *objectEdit) otherChange(ctx context.Context) (string, error) {
	key := directory.KeyOf(e.original)
	now, err := e.fetch(ctx, key.Kind, key.Name)
	if err != nil {
		return "", err
	}
	diff, err := view.ObjectDiff(&directoryv1.Change{Action: directoryv1.Action_ACTION_CHANGED, Before: e.original, After: now})
	return fmt.Sprintf(
		"Somebody else has changed %s meanwhile:\n\n%s\nCopy the parts of that change that should stay into this file, and then write 'revision: %d'.",
		key, diff, now.GetMetadata().GetRevision()), err
}
