package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/admin/verify"
	"github.com/postroad/postroad/node/admin/view"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/importfile"
)

func importCommand(c *cli) *cobra.Command {
	var opt importfile.Options
	var homes []string
	req := &directoryv1.ImportRequest{}
	cmd := &cobra.Command{
		Use:   "import-recipients FILE",
		Short: "Import recipients from a CSV, LDIF, aliases or virtual file",
		Long: `Import mailboxes, contacts and distribution groups from a file, or from standard input if FILE
is -. The file may be an export from Active Directory, Exchange, Microsoft 365, Entra or Google,
an LDIF file, a Postfix aliases or virtual file, or any table with a header row. Try the import
with --dry-run first.

An import changes only the recipients that came from the same --source, and only the fields that
the file has. Entries that cannot be imported are skipped, and the rest are imported. If more
than 5% of the source's recipients would be deleted or lose an address, nothing changes until
you repeat the command with --confirm.

The exit code is 0 if everything was imported, 1 if entries were skipped, 2 if the file cannot
be used, and 4 if the import needs --confirm.

With -o json or -o yaml, the key "file" says how the file was read, and the key "import"
has the result.`,
		Args: needs("FILE"),
		PreRunE: func(cmd *cobra.Command, _ []string) (err error) {
			if req.GetPrune() && !cmd.Flags().Changed("source") {
				return errors.New("--prune deletes all of a source that is not in the file, also what other files brought; name the source with --source")
			}
			req.HomeServers, err = homeServerRules(homes)
			return err
		},
		RunE: c.run(func(_ context.Context, args []string) error {
			file, err := c.readExport(args[0], opt)
			if err != nil {
				return err
			}
			req.Fields = file.Fields
			resp, err := client.Import(c.cmd.Context(), c.timeout, c.conn, req, file.Entries)
			if err != nil {
				return refused(err)
			}
			if err := c.printImportOf(file, resp, req.GetDryRun()); err != nil {
				return err
			}
			return importVerdict(resp)
		}),
	}
	f := cmd.Flags()
	f.BoolVar(&req.DryRun, "dry-run", false, "change nothing; show what would change, field by field")
	f.StringVar(&req.Source, "source", "import", "a name for the origin of these recipients, by which a later import finds them")
	f.BoolVar(&req.Prune, "prune", false, "delete the recipients of --source that are not in the file")
	f.BoolVar(&req.Adopt, "adopt", false, "take over recipients with the same primary address that were created by hand or imported from another file")
	f.StringVar(&req.Confirm, "confirm", "", "allow the removals for which an earlier attempt stopped and printed this `TOKEN`")
	f.StringArrayVar(&homes, "home-server", nil, "home server of the mailboxes, as `[FILTER:]SERVER`, for example 'office = Paris:paris-1'; may be repeated")
	f.StringVar(&opt.Domain, "domain", "", "domain to add to bare names in an aliases or virtual file (default: your domain, if you have only one)")
	f.StringVar(&opt.Group, "group", "", "import the rows as the members of the distribution group with this `ADDRESS`")
	f.StringArrayVar(&opt.Columns, "column", nil, "read a field from a column or attribute, as `FIELD=HEADER`; FIELD= leaves the field out; may be repeated")
	f.StringVar(&opt.Format, "format", "", "format of the file: csv, ldif, aliases or virtual (default: detected from the content)")
	f.StringVar(&opt.Encoding, "encoding", "", "character set of the file, such as windows-1250 (default: UTF-8, or UTF-16 with a byte-order mark)")
	reasonFlag(cmd, &req.Reason)
	return cmd
}

// homeServerRules reads "[FILTER:]SERVER". A filter may have colons, a name has none.
func homeServerRules(flags []string) (rules []*directoryv1.HomeServerRule, err error) {
	for _, text := range flags {
		i := strings.LastIndexByte(text, ':')
		rule := &directoryv1.HomeServerRule{Filter: strings.TrimSpace(text[:max(i, 0)]),
			Server: directory.TrimKind(directory.KindServer, strings.TrimSpace(text[i+1:]))}
		if !directory.ValidName(rule.Server) {
			return nil, fmt.Errorf("--home-server %q must be SERVER or FILTER:SERVER; write it like 'office = Paris:paris-1'", text)
		}
		if _, err := directory.ParseQuery(rule.Filter); err != nil {
			return nil, fmt.Errorf("--home-server: %w", err)
		}
		rules = append(rules, rule)
	}
	return rules, nil
}

// readExport reads the file to import, and prints how its columns were understood.
func (c *cli) readExport(name string, opt importfile.Options) (file *importfile.File, err error) {
	var data []byte
	if name == "-" {
		name = "standard input"
		data, err = io.ReadAll(c.cmd.InOrStdin())
	} else {
		data, err = os.ReadFile(name)
	}
	if err != nil {
		return nil, &failure{err, exitUsage}
	}
	if file, err = importfile.Read(data, opt); errors.Is(err, importfile.ErrNoDomain) {
		policies, unanswered := client.Get(c.cmd.Context(), c.timeout, c.conn, &directoryv1.GetRequest{Kind: directory.KindRecipientPolicy})
		if unanswered != nil {
			return nil, unanswered
		}
		conf, unusable := directory.NewConfiguration(0, policies.GetObjects())
		if unusable != nil {
			return nil, unusable
		}
		if domains := conf.Domains(); len(domains) == 1 {
			opt.Domain = domains[0]
			file, err = importfile.Read(data, opt)
		} else if len(domains) > 1 {
			err = fmt.Errorf("%w: yours are %s", err, view.Some(domains, ", "))
		}
	}
	if err != nil {
		return nil, &failure{fmt.Errorf("%s: %w", name, err), exitUsage}
	}
	if c.format == "table" || c.format == "wide" {
		err = printText(c.out, view.ImportFile(name, file))
	}
	for _, w := range file.Warnings {
		fmt.Fprintf(c.stderr, "warning: %s\n", view.OneLine(w))
	}
	if len(file.Entries) == 0 && !c.cmd.Flags().Changed("prune") {
		return nil, &failure{fmt.Errorf("%s: has no recipients; export them with their addresses", name), exitUsage}
	}
	return file, err
}

// printImportOf prints the result of an import. JSON and YAML also say how the file was read.
func (p *printer) printImportOf(file *importfile.File, resp *directoryv1.ImportResponse, dryRun bool) error {
	if !p.structured() {
		return p.printImported(resp, dryRun)
	}
	return p.value(p.out, map[string]any{"file": file, "import": member{resp}})
}

// importVerdict gives an exit code to an import that is held or incomplete, so that a script notices.
func importVerdict(resp *directoryv1.ImportResponse) error {
	if hold := resp.GetHold(); hold != nil {
		return &failure{fmt.Errorf("%s; if that is meant, repeat it with --confirm %s", hold.GetReason(), hold.GetToken()), exitConflict}
	}
	if verify.Skipped(resp) > 0 {
		return &failure{errors.New("a part of the file was skipped; correct it and import the file again"), exitFailed}
	}
	return nil
}

// printImported prints what an import did or would do. If the import is held, the caller names the
// command that confirms it.
func (p *printer) printImported(resp *directoryv1.ImportResponse, dryRun bool) error {
	if done, err := p.message(p.out, resp); done {
		return err
	}
	changes := resp.GetPart().GetChanges()
	var err error
	if dryRun || p.format == "name" {
		var lines bytes.Buffer // one write, because there may be millions of lines
		if err = p.difference(&lines, resp.GetPart(), nil, nil); err == nil {
			_, err = lines.WriteTo(p.out)
		}
	} else if resp.GetHold() != nil {
		err = printText(p.out, view.ObjectChanges(changes, " (held)"))
	} else {
		err = printText(p.out, view.ObjectChanges(changes, ""))
	}
	fmt.Fprint(p.stderr, view.ImportNotes(resp))
	if err != nil || p.format == "name" {
		return err
	}
	return printText(p.out, view.ImportTotal(resp, dryRun))
}
