package main

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/postroad/postroad/cmd/contexts"
	"github.com/postroad/postroad/store/safefile"
)

func contextExport(c *cli) *cobra.Command {
	return &cobra.Command{
		Use:   "export FOLDER",
		Short: "Write a context as the PEM files that grpcurl and other programs need",
		Long: `Write the current context, or the one that --context names, into a new folder: ca.crt has the CA's
certificate, user.crt your certificate, and user.key your private key. Only you can read the folder.
The command prints a grpcurl command that uses the files.

The files do not follow 'user renew' or 'ca replace', so export the context again afterwards.`,
		Example: "  postroadctl context export api --context monitoring@example",
		Args:    needs("FOLDER"),
		RunE: c.offline(func(args []string) error {
			path, err := contexts.Path()
			if err != nil {
				return err
			}
			f, err := contexts.Read(path)
			if err != nil {
				return err
			}
			name := cmp.Or(c.contextName, os.Getenv("POSTROAD_CONTEXT"), f.Current)
			if name == "" {
				return &failure{fmt.Errorf("%s has no current context; name one with --context, or import one", path), exitNotFound}
			}
			k := f.Find(name)
			if k == nil {
				return noContext(f, path, name)
			}
			return c.export(*k, args[0])
		}),
	}
}

// export refuses a folder that exists, because others may be able to read it, and it may hold another ca.crt.
func (p *printer) export(k contexts.Context, folder string) error {
	if _, err := k.Identity(); err != nil {
		return err
	}
	if err := os.Mkdir(folder, 0o700); errors.Is(err, fs.ErrExist) {
		return &failure{fmt.Errorf("%s exists, and nothing is overwritten; name a new folder", folder), exitConflict}
	} else if err != nil {
		return err
	}
	ca := filepath.Join(folder, "ca.crt")
	cert := filepath.Join(folder, "user.crt")
	key := filepath.Join(folder, "user.key")
	for path, text := range map[string]string{ca: k.CA, cert: k.Cert, key: k.Key} {
		if err := safefile.Write(path, []byte(text), 0o600); err != nil {
			return err
		}
	}
	endpoint := "HOST:6910"
	if i := slices.IndexFunc(k.Endpoints, func(e string) bool { _, socket := socketOf(e); return !socket }); i >= 0 {
		endpoint = k.Endpoints[i]
	}
	if p.structured() {
		return p.value(p.out, map[string]string{"ca": ca, "cert": cert, "key": key, "endpoint": endpoint})
	}
	return printText(p.out, fmt.Sprintf("Wrote the context %s into %s. This command lists the services of the API:\n"+
		"grpcurl -cacert %s -cert %s -key %s %s list\n", k.Name, folder, ca, cert, key, endpoint))
}
