package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/migration/convert"
	"github.com/postroad/postroad/node/admin/client"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
	"github.com/postroad/postroad/store/safefile"
)

func convertCommand(c *cli) *cobra.Command {
	return group("convert", "Convert the configuration of Postfix or Exchange", collectPostfixCommand(c), convertPostfixCommand(c), convertExchangeCommand(c))
}

// convertHelp ends the help of every converter.
const convertHelp = `

The organisation file goes to standard output. Standard error accounts for every setting of the
source as converted, not needed or not possible. Nothing is applied.

Without --server and --into, the file brings a server of its own, and no cluster is needed. With
them, the objects are for a server that exists. They then replace its virtual servers on the same
ports, and its connector for the same addresses.

The exit code is 0 if nothing is missing, 6 if the file lacks some settings, and 1 if no file was
made, for example because the source is an open relay.`

// converter reads the source that a command line names.
type converter func(args []string, target convert.Target) (*convert.Result, error)

// converting completes the command of a converter with what all of them share.
func (c *cli) converting(cmd *cobra.Command, read converter) *cobra.Command {
	var server, passwords string
	var into []string
	cmd.Long += convertHelp
	cmd.Flags().StringVar(&server, "server", "", "the existing server that takes over; without --into, the cluster is asked for its configuration")
	cmd.Flags().StringArrayVar(&into, "into", nil, "a file or folder with the existing configuration, in place of a running cluster; may be repeated")
	cmd.Flags().StringVar(&passwords, "passwords", "passwords",
		"the folder into which password files are written; the objects name it if it is absolute, and otherwise "+convert.PasswordFolder)
	work := func(existing []*directory.Object, args []string) error {
		target := convert.Target{Existing: existing, Server: server}
		if filepath.IsAbs(passwords) {
			target.Passwords = passwords
		}
		r, err := read(args, target)
		if err == nil {
			err = r.Finish()
		}
		if err == nil {
			err = writePasswords(passwords, r.Passwords)
		}
		if err == nil {
			err = writeFiles(filepath.Dir(filepath.Clean(passwords)), r)
		}
		if err != nil {
			return err
		}
		return c.printConversion(r, passwords)
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if c.format != "table" && c.format != "yaml" && c.format != "json" {
			return fmt.Errorf("-o %s: must be yaml or json", c.format)
		}
		if server != "" && len(into) == 0 {
			return c.runLong(func(ctx context.Context, args []string) error {
				existing, err := client.Get(ctx, c.timeout, c.conn, &directoryv1.GetRequest{})
				if err != nil {
					return err
				}
				return work(existing.GetObjects(), args)
			})(cmd, args)
		}
		var existing []*directory.Object
		if len(into) > 0 {
			var err error
			if existing, _, err = document.DecodeFiles(into, cmd.InOrStdin()); err != nil {
				return failed(err)
			}
		}
		return failed(work(existing, args))
	}
	return cmd
}

func (p *printer) printConversion(r *convert.Result, folder string) error {
	if p.format == "json" {
		var files []string
		for _, password := range r.Passwords {
			files = append(files, password.Path)
		}
		doc := map[string]any{"file": r.File(), "findings": r.Findings, "password_files": files, "steps": r.Steps, "differences": r.Differences}
		if err := p.value(p.out, doc); err != nil {
			return err
		}
	} else {
		if err := printText(p.out, r.File()); err != nil {
			return err
		}
		fmt.Fprint(p.stderr, r.Report())
		if len(r.Passwords) > 0 {
			fmt.Fprintf(p.stderr, "Wrote %s into %s. The node on %s must be able to read %s.\n",
				syntax.Count(len(r.Passwords), "password file"), folder, r.Server(), filepath.Join(filepath.Dir(r.Passwords[0].Path), "*.password"))
		}
	}
	if n := r.Count(convert.NotPossible); n > 0 {
		return &failure{fmt.Errorf("the file lacks %s of the source; its first lines say which", syntax.Count(n, "setting")), exitPartial}
	}
	return nil
}

// writePasswords never replaces a file, because a running node may sign in with it.
func writePasswords(folder string, passwords []convert.Password) error {
	if len(passwords) == 0 {
		return nil
	}
	if _, err := os.Stat(folder); err != nil {
		if err := safefile.MakeFolder(folder, 0o700); err != nil {
			return fmt.Errorf("%w; name another folder with --passwords", err)
		}
		if err := shareWithNode(folder, 0o750); err != nil {
			return err
		}
	}
	for _, p := range passwords {
		path := filepath.Join(folder, filepath.Base(p.Path))
		text := []byte(p.Text + "\n")
		old, err := os.ReadFile(path)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			if err = safefile.Write(path, text, 0o600); err == nil {
				err = shareWithNode(path, 0o640)
			}
		case err == nil && !bytes.Equal(old, text):
			err = fmt.Errorf("%s exists and has another password; remove it, or name another folder with --passwords", path)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// writeFiles leaves a file that has other settings in force, because the administrator may have changed it.
func writeFiles(folder string, r *convert.Result) error {
	for name, text := range r.Files {
		path := filepath.Join(folder, name)
		if old, err := os.ReadFile(path); err == nil && string(old) != text {
			r.Step(path + " exists and has other settings, so the converted ones are in " + path + ".new. Replace the file with that one.")
			path += ".new"
		}
		if err := errors.Join(os.MkdirAll(folder, 0o755), safefile.Write(path, []byte(text), 0o600)); err != nil {
			return err
		}
	}
	return nil
}

// shareWithNode lets the group postroad read what root has written on a host that runs a node.
func shareWithNode(path string, mode fs.FileMode) error {
	g, err := user.LookupGroup("postroad")
	if err != nil || os.Geteuid() != 0 {
		return nil
	}
	id, err := strconv.Atoi(g.Gid)
	if err != nil {
		return err
	}
	return errors.Join(os.Chown(path, -1, id), os.Chmod(path, mode))
}
