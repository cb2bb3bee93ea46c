package main

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/authority/recovery"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
	"github.com/postroad/postroad/store/directory/vocabulary"
	"github.com/postroad/postroad/store/textfile"
)

// patchAttempts bounds the attempts while others keep changing the same object.
const patchAttempts = 10

// objectPatch is one run of the command patch.
type objectPatch struct {
	objectEdit
	key     directory.Key // its name is empty for the only object of the kind
	patches []document.Patch
}

func patchCommand(c *cli) *cobra.Command {
	p := &objectPatch{objectEdit: objectEdit{c: c}}
	cmd := &cobra.Command{
		Use:   "patch KIND NAME FIELD=VALUE...",
		Short: "Update fields of a configuration object",
		Long: `Change the named fields of an object, and keep all its other fields. The command prints the
change and its effect on routes. If one field is refused, nothing changes. NAME may be left out if
the kind has only one object. FIELD is a path with dots, as 'postroadctl explain' shows it.

  FIELD=VALUE      sets the field, or replaces a whole list or group of fields
  FIELD=           resets the field to its default
  FIELD+=VALUE     adds an entry to a list, unless the list has it
  FIELD-=VALUE     removes an entry from a list, and fails if the list lacks it
  LIST[0]          is the first entry of a list, and 'LIST[0]=' removes it
  LIST[KEY=VALUE]  is the one entry of a list whose field KEY has that value

VALUE is YAML, such as true, 10m, [a, b] or {mode: prefer}. Text needs no quotes of its own. In a
shell, put quotes around a change that has spaces, brackets or a *. A password or private key is
not taken from the command line: write password=- and give it on standard input.

Some lists stand for a default while they are empty, such as bindings for port 25 and clients for
all clients. += and -= then start from the entries of that default, and write them into the object.
If the default is no list of entries, as with clients, they are refused, and FIELD=VALUE replaces
the default. The removal of the last entry of such a list is refused too, because it would bring
the default back. FIELD= does that on purpose.

If somebody else changes the object at the same moment, the command reads it again and keeps both
changes. It fails instead if an entry is chosen by its number, which may then mean another entry.

If the object comes from a file, the command warns you, because the file then lacks your change.
An object from a container's mounted file is changed in that file. When the file is no longer in
use, --detach makes Postroad forget it, and needs no FIELD.`,
		Example: `  postroadctl patch VirtualServer mx relay.only=true
  postroadctl patch VirtualServer mx relay.networks+=10.2.0.0/24 --dry-run
  postroadctl patch VirtualServer mx 'rateLimits[per=account].recipients=500'
  postroadctl patch Organization secondCopy.mode=prefer --reason "second host"
  postroadctl patch Account bob password=-`,
		Args:              cobra.ArbitraryArgs,
		ValidArgsFunction: p.complete,
		PreRunE: func(cmd *cobra.Command, args []string) error {
			if err := p.parse(cmd, args); err != nil {
				return &failure{err, exitUsage}
			}
			return nil
		},
		RunE: c.runLong(func(ctx context.Context, _ []string) error { return p.run(ctx) }),
	}
	p.flags(cmd, "change nothing; show the change and its effect on mail")
	return cmd
}

// parse finds the mistakes that need no node.
func (p *objectPatch) parse(cmd *cobra.Command, args []string) (err error) {
	object, changes := splitPatchArgs(args)
	if len(object) == 0 || len(changes) == 0 && !p.detach {
		return errors.New("patch needs KIND NAME FIELD=VALUE, as in 'postroadctl patch VirtualServer mx relay.only=true'")
	}
	if p.key.Kind, err = kindNamed(object[0]); err != nil {
		return err
	}
	p.key.Name = strings.Join(object[1:], "")
	var mistakes []error
	for _, text := range changes {
		patch, err := document.ParsePatch(p.key.Kind, text, func() (string, error) { return p.readSecret(cmd) })
		p.patches = append(p.patches, patch)
		mistakes = append(mistakes, err)
	}
	return errors.Join(mistakes...)
}

// splitPatchArgs separates the kind and the name, if there is one, from the changes.
func splitPatchArgs(args []string) (object, changes []string) {
	switch {
	case len(args) == 0 || strings.Contains(args[0], "="):
		return nil, args
	case len(args) == 1 || strings.Contains(args[0], "/") || strings.Contains(args[1], "="):
		return kindAndName(args[:1]), args[1:]
	}
	return args[:2], args[2:]
}

// readSecret asks at a terminal, and otherwise takes all of standard input without its last line end.
func (p *objectPatch) readSecret(cmd *cobra.Command) (string, error) {
	if recovery.IsTerminal(cmd.InOrStdin()) {
		return p.c.readNewPassword()
	}
	const longest = 1 << 20
	text, err := io.ReadAll(io.LimitReader(textfile.NewReader(cmd.InOrStdin()), longest))
	return strings.TrimRight(string(text), "\r\n"), err
}

func (p *objectPatch) run(ctx context.Context) (err error) {
	for attempt := range patchAttempts {
		err = p.attempt(ctx, attempt == 0)
		if status.Code(err) != codes.Aborted || slices.ContainsFunc(p.patches, document.Patch.ByPlace) {
			break
		}
	}
	return refused(err)
}

// attempt reads the object and applies the changed one under the revision that it has read.
func (p *objectPatch) attempt(ctx context.Context, first bool) (err error) {
	if p.original, err = p.fetch(ctx, p.key.Kind, p.key.Name); err != nil {
		return err
	}
	// The node judges an object of a mounted file, because it allows the fields for emergencies.
	if first && (p.detach || !p.file.GetMounted()) {
		if err := p.heedFile(ctx); err != nil {
			return err
		}
	}
	o, err := document.Patched(p.original, p.patches, p.stock(ctx))
	if status.Code(err) == codes.Unknown { // an error of the node keeps its own exit code
		return &failure{err, exitFailed}
	}
	if err != nil {
		return err
	}
	if err := vocabulary.Postroadctl().Keeps(directory.Change{Before: p.original, After: o}); err != nil {
		return &failure{err, exitConflict}
	}
	return p.submit(ctx, o)
}

// stock reads the objects on which the default of a list depends.
func (p *objectPatch) stock(ctx context.Context) directory.Stock {
	return func(kind, name string) ([]*directoryv1.Object, error) {
		resp, err := client.Get(ctx, p.c.timeout, p.c.conn, &directoryv1.GetRequest{Kind: kind, Name: name})
		if status.Code(err) == codes.NotFound {
			return nil, nil
		}
		return resp.GetObjects(), err
	}
}

// complete offers kinds, names, fields, and the values of a field that has a fixed set.
func (p *objectPatch) complete(cmd *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
	object, changes := splitPatchArgs(args)
	if len(object) < 2 && len(changes) == 0 {
		return complete(p.c, cmd, placeholderAt(cmd, len(args)), args, begun)
	}
	kind, err := kindNamed(strings.Join(object[:min(1, len(object))], ""))
	if err != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	if path, ok := strings.CutSuffix(begun[:strings.LastIndexByte(begun, '=')+1], "="); ok {
		return fixedValues(kind, path), cobra.ShellCompDirectiveNoFileComp
	}
	fields, directive := completeField(cmd, nil, kind+"."+begun)
	for i := range fields {
		fields[i] = strings.TrimPrefix(fields[i], kind+".")
	}
	return slices.DeleteFunc(fields, func(f string) bool { return !strings.HasPrefix(f, begun) }), directive
}

// fixedValues returns a change for each value of a switch or a word. path may end with the + or - of an operator.
func fixedValues(kind, path string) (changes []string) {
	e, _ := document.Explain(kind + "." + strings.TrimRight(path, "+-")) // an unknown field has no values
	if e.Type == "true or false" {
		return []string{path + "=true", path + "=false"}
	}
	for _, v := range e.Values {
		changes = append(changes, path+"="+v.Name)
	}
	return changes
}
