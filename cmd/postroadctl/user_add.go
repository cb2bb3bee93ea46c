package main

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/postroad/postroad/cmd/contexts"
	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/admin/verify"
	"github.com/postroad/postroad/node/authority/trust"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	trustv1 "github.com/postroad/postroad/proto/postroad/trust/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/safefile"
)

// maxEndpoints bounds how long a command tries the nodes of a context before it gives up.
const maxEndpoints = 5

// handover is a context that is made for somebody else.
type handover struct {
	c         *cli
	file      string
	endpoints []string
	life      time.Duration
}

func (h *handover) flags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&h.file, "file", "", "new file for the context, or - for standard output (default: NAME.context)")
	cmd.Flags().StringSliceVar(&h.endpoints, "endpoints", nil,
		"HOST:PORT of the nodes that the user connects to (default: up to five nodes outside the perimeter)")
	cmd.Flags().Var(syntax.Time(&h.life), "valid-for", "how long the certificate is valid (default: 397 days)")
	h.c.caDirFlag(cmd)
}

func userAdd(c *cli) *cobra.Command {
	var typed string
	h := &handover{c: c}
	cmd := &cobra.Command{
		Use:   "add NAME --role ROLE",
		Short: "Make a context for a new user",
		Long: `Issue a certificate for a new user, and write it into a file together with its key and the addresses
of some nodes. Hand that file over in a safe way. The user runs 'postroadctl context import FILE',
and a script can use the file as it is by setting $POSTROAD_CONFIG to its path.

The command signs with the CA's key, so it runs on the host that has ca.key. To change the role of
a user, remove the user and add the name again.`,
		Example: "  postroadctl user add monitoring --role viewer\n  postroadctl user add bob --role operator --file " +
			"- | ssh bob@desk postroadctl context import -",
		Args: needs("NAME"),
		RunE: c.runLong(func(ctx context.Context, args []string) error {
			role, err := userRole(typed)
			if err != nil {
				return err
			}
			return h.run(ctx, args[0], func(theirs []*trustv1.Certificate) (trust.Role, string, error) {
				for _, k := range theirs {
					if time.Now().UnixMilli() < k.GetExpiresUnixMs() {
						return "", "", &failure{fmt.Errorf("%s is already a user with the role %s; 'postroadctl user renew %[1]s' makes another context, "+
							"and 'postroadctl user remove %[1]s' frees the name", k.GetName(), k.GetRole()), exitConflict}
					}
				}
				return role, args[0], nil
			})
		}),
	}
	cmd.Flags().StringVar(&typed, "role", "", "viewer, operator, helpdesk or admin (required)")
	_ = cmd.MarkFlagRequired("role")
	h.flags(cmd)
	return cmd
}

func userRenew(c *cli) *cobra.Command {
	h := &handover{c: c}
	other := c.runLong(func(ctx context.Context, args []string) error {
		return h.run(ctx, args[0], func(theirs []*trustv1.Certificate) (trust.Role, string, error) {
			if len(theirs) == 0 {
				return "", "", &failure{fmt.Errorf("%q is no user, or was removed; 'postroadctl user add' makes a new one", args[0]), exitNotFound}
			}
			newest := slices.MaxFunc(theirs, func(a, b *trustv1.Certificate) int { return cmp.Compare(a.GetIssuedUnixMs(), b.GetIssuedUnixMs()) })
			return trust.Role(newest.GetRole()), newest.GetName(), nil
		})
	})
	own := c.offline(func([]string) error { return h.renewOwn() })
	cmd := &cobra.Command{
		Use:   "renew [NAME]",
		Short: "Issue a new certificate for yourself or for another user",
		Long: `Without NAME, put a new key and certificate into your own context. This asks no node, so it also
works after your certificate has expired.

With NAME, write a new context for that user, as 'user add' does. The role stays the same.

The command needs the CA's key. Earlier certificates stay valid until they expire. If a key was
lost or stolen, remove the user and add the name again.`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return own(cmd, args)
			}
			return other(cmd, args)
		},
	}
	h.flags(cmd)
	return cmd
}

// run issues and writes the context. choose gets the certificates of that name that are not
// withdrawn, and returns the role and the name for the new one.
func (h *handover) run(ctx context.Context, name string, choose func([]*trustv1.Certificate) (trust.Role, string, error)) error {
	c := h.c
	if !directory.ValidName(name) {
		return &failure{fmt.Errorf(`name %q: must start with a letter or digit and have only letters, digits, ".", "-", "_" and "@"; choose another name`,
			name), exitUsage}
	}
	if err := h.checkLife(); err != nil {
		return err
	}
	ca, dir, err := c.authority()
	if err != nil {
		return err
	}
	asking, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	listed, _, err := c.listCertificates(asking)
	if err != nil {
		return err
	}
	holder := trust.Name{Organization: c.me.Name.Organization}
	theirs := slices.DeleteFunc(usersOf(listed, name), func(k *trustv1.Certificate) bool { return k.GetWithdrawal() != nil })
	if holder.Role, holder.Name, err = choose(theirs); err != nil {
		return err
	}
	roots, err := trustedRoots(ca, dir, listed)
	if err != nil {
		return err
	}
	if err := h.findEndpoints(ctx, listed.GetMissing()); err != nil {
		return err
	}
	// The file is made first, so that no certificate is listed whose key has gone nowhere.
	h.file = cmp.Or(h.file, holder.Name+".context")
	err = h.write(func(w io.Writer) error {
		k, err := contexts.IssueFor(ca, roots, holder, time.Now(), h.life)
		if err != nil {
			return err
		}
		k.Endpoints = h.endpoints
		text, err := (&contexts.File{Current: k.Name, Contexts: []contexts.Context{k}}).Encode()
		return cmp.Or(err, printText(w, string(text)))
	})
	if err != nil {
		return err
	}
	c.recordUser(ctx, holder, time.Now().Add(h.life))
	c.keepEscrow(ctx)
	if h.file != "-" {
		fmt.Fprintf(c.out,
			"%s has the role %s until %s.\n%s holds the private key. Hand it over, and then delete it. The user runs:\n  postroadctl context import %s\n",
			holder.Name, holder.Role, time.Now().Add(h.life).Format(time.DateOnly), h.file, filepath.Base(h.file))
	}
	return nil
}

func (h *handover) checkLife() error {
	if !h.c.cmd.Flags().Changed("valid-for") {
		h.life = trust.HolderLife
	}
	if h.life < time.Minute || h.life > 10*365*24*time.Hour {
		return &failure{errors.New("--valid-for: must be between one minute and ten years, such as 8h or 90d"), exitUsage}
	}
	return nil
}

// write has fill write the context to standard output, or to a new file that only its owner can read.
func (h *handover) write(fill func(io.Writer) error) error {
	if h.file == "-" {
		return fill(h.c.out)
	}
	f, err := os.OpenFile(h.file, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return &failure{fmt.Errorf("%s exists, and may hold a key; move it away, or name another file with --file", h.file), exitConflict}
	}
	if err != nil {
		return fmt.Errorf("%w; name another file with --file", err)
	}
	return safefile.Replace(h.file, f, fill)
}

// trustedRoots returns the roots in the CA's folder that the nodes trust, in PEM form. It fails if
// the nodes would refuse what the CA signs.
func trustedRoots(ca *trust.Authority, dir string, listed *trustv1.ListResponse) ([]byte, error) {
	untrusted := func(root *x509.Certificate) bool {
		return !slices.ContainsFunc(listed.GetCertificates(), func(k *trustv1.Certificate) bool {
			return k.GetRole() == verify.RoleRoot && k.GetKey() == string(trust.KeyOf(root)) && k.GetWithdrawal() == nil
		})
	}
	if untrusted(ca.Certificate()) {
		return nil, fmt.Errorf("the nodes do not trust the CA in %s; name the folder of the organisation's present CA with --ca-dir", dir)
	}
	text, err := os.ReadFile(filepath.Join(dir, trust.AuthorityCert))
	return trust.EncodeCertificates(slices.DeleteFunc(trust.ParseCertificates(text), untrusted)...), err
}

// findEndpoints chooses the nodes for the context, unless --endpoints has named them.
func (h *handover) findEndpoints(ctx context.Context, silent map[string]string) error {
	if len(h.endpoints) > 0 {
		return withCode(contexts.CheckEndpoints(h.endpoints), exitUsage)
	}
	servers, err := client.Get(ctx, h.c.timeout, h.c.conn, &directoryv1.GetRequest{Kind: directory.KindServer})
	if err != nil {
		return err
	}
	ctx, cancel := h.c.within(ctx, h.c.timeout)
	defer cancel()
	asked, err := nodev1.NewNodeServiceClient(h.c.conn).Status(ctx, &nodev1.StatusRequest{})
	if err != nil {
		return err
	}
	h.endpoints = defaultEndpoints(servers.GetObjects(), asked.GetName(), silent)
	if len(h.endpoints) == 0 {
		return errors.New("all servers are in the perimeter; name the nodes that the user connects to with --endpoints")
	}
	return nil
}

// defaultEndpoints begins with the asked node, because firewalls may block the others, and ends with the nodes that
// do not answer. A node in the perimeter is left out: it knows less, and should never hold an administrator's signature.
func defaultEndpoints(servers []*directory.Object, asked string, silent map[string]string) []string {
	var first, next, last []string
	for _, o := range servers {
		switch name, s := o.GetMetadata().GetName(), o.GetServer(); {
		case directory.Exposed(s):
		case name == asked:
			first = append(first, directory.AdminAddress(s))
		case silent[name] != "":
			last = append(last, directory.AdminAddress(s))
		default:
			next = append(next, directory.AdminAddress(s))
		}
	}
	all := slices.Concat(first, next, last)
	return all[:min(len(all), maxEndpoints)]
}

// renewOwn replaces the key and the certificate in the caller's context.
func (h *handover) renewOwn() error {
	c := h.c
	if h.file != "" || len(h.endpoints) > 0 {
		return &failure{errors.New("--file and --endpoints are for the context of another user; add NAME, or leave them out"), exitUsage}
	}
	if err := cmp.Or(h.checkLife(), c.chooseContext(c.cmd.Flags().Changed)); err != nil {
		return err
	}
	if c.context == nil {
		return errors.New("no context is in use, so there is none to renew; choose one with --context, or name a user")
	}
	holder, _, err := c.context.Holder()
	if err != nil {
		return err
	}
	ca, dir, err := c.authorityOf(holder)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(trust.ParseCertificates([]byte(c.context.CA)), func(root *x509.Certificate) bool {
		return trust.KeyOf(root) == trust.KeyOf(ca.Certificate())
	}) {
		return fmt.Errorf("context %s does not trust the CA in %s; name the folder of its own CA with --ca-dir, "+
			"or after a replacement of the CA run 'postroadctl user renew %s' and import the result", c.context.Name, dir, holder.Name)
	}
	fresh, err := contexts.IssueFor(ca, nil, holder, time.Now(), h.life)
	if err == nil {
		err = c.changeContext(func(k *contexts.Context) { k.Cert, k.Key = fresh.Cert, fresh.Key })
	}
	if err == nil {
		fmt.Fprintf(c.out, "%s is valid until %s\n", c.context.Name, time.Now().Add(h.life).Format(time.DateOnly))
	}
	return err
}
