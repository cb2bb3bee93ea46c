package setup

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node"
	"github.com/postroad/postroad/node/authority/issuer"
	"github.com/postroad/postroad/node/authority/member"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/etcd"
	"github.com/postroad/postroad/store/safefile"
)

// rootReplacement is one run of [NewAuthority] or [TrustRoot], on a host whose node has survived the loss of the CA's key.
type rootReplacement struct {
	*Host
	node *trust.Identity // This is the identity that the host's node had when the run began.
	ctl  *ctlRunner
}

// NewAuthority gives an organisation that has lost ca.key and its recovery key a new root. No key
// is left that could vouch for it, so root on each other host does, with [TrustRoot]. The hosts
// get their new certificates only when all that run trust the root, so mail is not interrupted.
func NewAuthority(ctx context.Context, h *Host, options Recovery) error {
	r, err := openRootReplacement(h)
	if err != nil {
		return err
	}
	admin, err := plainName(cmp.Or(options.Admin, os.Getenv("SUDO_USER"), "admin"))
	if err != nil {
		return fmt.Errorf("--admin: %w", err)
	}
	d, err := r.openEtcd(ctx)
	if err != nil {
		return err
	}
	defer d.Close()
	alone := !awaitMajority(ctx, d)
	if alone && (!options.Force || !member.HasData(h.etcdData())) {
		return errors.New("etcd has no majority, so a new root cannot be recorded; start its members. If most of them are lost for good, " +
			"run this command with --force on a host whose member has survived, and that member goes on alone")
	}
	h.say("This command will:")
	if alone {
		h.say("- make this host's member the only member of etcd")
	}
	h.say("- make a new root in %s, unless that folder has a key, and a context for the administrator %s", h.etc("ca"), admin)
	h.say("- wait until root on each other running host has trusted that root\n- make %s the issuer, which gives all hosts new certificates", r.node.Name.Name)
	if yes, err := newPrompter(h).confirm(ctx, options); !yes {
		return err
	}
	if alone {
		kept, err := member.ForceNewCluster(ctx, h.etcdData())
		if err != nil {
			return err
		}
		h.say("This host's member is the only member of etcd. Its earlier state is kept in %s.", kept)
	}
	if err := r.moveToNewRoot(ctx, d, admin); err != nil {
		return fmt.Errorf("%w\nRun the same command again to continue", err)
	}
	h.say("\nWhat to do next:\n- Make a new recovery key with 'sudo postroadctl recovery create --replace'." +
		"\n- Take each lost host out with 'postroadctl node remove NAME --lost', or bring it back with 'postroadctl node add NAME'" +
		" and then 'postroadctl node replace NAME'." +
		"\n- Give the other people new contexts with 'sudo postroadctl user add'. Then end the trust in the lost root with 'sudo postroadctl ca retire'.")
	h.say("- Move %s to a safe place off this host. Anyone who has it can create administrators.", h.etc("ca"))
	return nil
}

// awaitMajority outlasts an election, and the restart of a member whose CA file an interrupted run has changed.
func awaitMajority(ctx context.Context, d *etcd.Directory) bool {
	began := time.Now()
	for !d.HasMajority(ctx) {
		if time.Since(began) > obstacleLasts || !pace.Sleep(ctx, 250*time.Millisecond) {
			return false
		}
	}
	return true
}

// TrustRoot makes the node and the member of this host trust the root that [NewAuthority] has printed.
func TrustRoot(ctx context.Context, h *Host, options Recovery, word string) error {
	r, err := openRootReplacement(h)
	if err != nil {
		return err
	}
	der, _ := base64.RawURLEncoding.DecodeString(word) // what is left of a damaged word is no certificate
	root, err := x509.ParseCertificate(der)
	switch {
	case err != nil || root.CheckSignatureFrom(root) != nil:
		return errors.New("--trust: this is not a root; copy the whole line that 'postroad recover --new-authority' has printed")
	case !slices.Equal(root.Subject.Organization, []string{r.node.Name.Organization}):
		return fmt.Errorf("--trust: the root is for the organisation %s, and this host belongs to %s",
			strings.Join(root.Subject.Organization, ", "), r.node.Name.Organization)
	}
	h.say("This host will trust the root %.12s beside its present one. Whoever has the key of that root controls this host's node.", trust.KeyOf(root))
	if yes, err := newPrompter(h).confirm(ctx, options); !yes {
		return err
	}
	if err := r.addRoot(root); err != nil {
		return err
	}
	h.say("This host trusts the new root, and gets its new certificates by itself.")
	return nil
}

// openRootReplacement prepares a host for work beside its running services, and reads its node's identity.
func openRootReplacement(h *Host) (*rootReplacement, error) {
	h.beside = true
	if _, err := h.open(); err != nil {
		return nil, err
	}
	p, _ := h.readProgress() // a host that was set up by hand has none
	h.useOwnName(p)
	id, err := h.nodeIdentity()
	if err != nil {
		return nil, fmt.Errorf("%w; run this command as root, on a host that has its node's files", err)
	}
	return &rootReplacement{Host: h, node: id, ctl: newCtlRunner(h)}, nil
}

// openEtcd connects to etcd as the node of this host.
func (r *rootReplacement) openEtcd(ctx context.Context) (*etcd.Directory, error) {
	c, err := node.LoadConfig(r.etc("node.yaml"))
	if err != nil {
		return nil, err
	}
	to := etcd.Config{Endpoints: etcd.KnownEndpoints(c.Data, c.Etcd.Endpoints), TLS: r.node.EtcdTLS(), Organization: c.Organization, Dial: r.dial}
	if !member.HasData(r.etcdData()) {
		to.Dial = c.EtcdDialer(ctx, r.node, r.dial)
	}
	d, err := etcd.Open(ctx, to)
	if err == nil {
		d.KeepToCluster(c.Data, c.Etcd.Endpoints)
	}
	return d, err
}

// moveToNewRoot takes the steps that an earlier run has left.
func (r *rootReplacement) moveToNewRoot(ctx context.Context, d *etcd.Directory, admin string) error {
	addresses := map[string]string{}
	servers, _, err := d.List(ctx, directory.KindServer)
	if err != nil {
		return err
	}
	var own *directory.Object
	for _, o := range servers {
		name := o.GetMetadata().GetName()
		s := o.GetServer()
		addresses[name] = directory.AdminAddress(s)
		if name == r.node.Name.Name {
			own = o
		}
		if name == r.node.Name.Name && (s.GetPerimeter() || s.GetHashedRecipients()) {
			return fmt.Errorf("%s is in the perimeter, and must not hold the organisation's keys; choose a host inside", name)
		}
	}
	ca, err := r.newRoot()
	if err != nil {
		return err
	}
	root := ca.Certificate()
	if err := r.addRoot(root); err != nil {
		return err
	}
	r.say("The root %.12s is in %s.", trust.KeyOf(root), r.etc("ca"))
	saved, path, err := contextSaver{host: r.Host, replaces: true}.save(ca,
		Answers{Organization: r.node.Name.Organization, Admin: admin, Hostname: hostIn(addresses[r.node.Name.Name])})
	if err != nil {
		return err
	}
	r.ctl.useContext(path, saved.Name)
	r.say("\nRun this line on each other host, also on one that is switched off now and returns later:\n\n  sudo postroad recover --trust %s\n",
		base64.RawURLEncoding.EncodeToString(root.Raw))
	addresses[r.node.Name.Name] = r.reach(addresses[r.node.Name.Name])
	if err := r.awaitTrust(ctx, root, addresses, node.ForwardToAdmin(r.dial, r.node, own.GetServer())); err != nil {
		return err
	}
	return r.becomeIssuer(ctx, root)
}

func hostIn(address string) string {
	return strings.Trim(address[:max(strings.LastIndex(address, ":"), 0)], "[]")
}

// newRoot makes the root, or opens that of an earlier run. Its ca.crt also gets the present roots,
// so that new contexts accept the hosts that have not renewed yet.
func (r *rootReplacement) newRoot() (*trust.Authority, error) {
	file := r.etc("ca", trust.AuthorityCert)
	if exists(file) && !exists(r.etc("ca", "ca.key")) {
		if err := os.Rename(file, fmt.Sprintf("%s.lost-%d", file, time.Now().Unix())); err != nil {
			return nil, err
		}
	}
	ca, err := trust.OpenAuthority(r.etc("ca"), r.node.Name.Organization, time.Now())
	if err != nil {
		return nil, err
	}
	same := func(c *x509.Certificate) bool { return trust.KeyOf(c) == trust.KeyOf(ca.Certificate()) }
	if slices.ContainsFunc(r.node.Authorities(), same) && !slices.ContainsFunc(r.node.Roots(), same) {
		return nil, fmt.Errorf("%s holds a root that was retired; move that folder away", r.etc("ca"))
	}
	roots := append([]*x509.Certificate{ca.Certificate()}, slices.DeleteFunc(r.node.Roots(), same)...)
	return ca, safefile.Write(file, trust.EncodeCertificates(roots...), 0o644)
}

// addRoot extends the CA file, which the running node and member follow. Everybody may read the
// new file, so that there is no moment in which they cannot.
func (r *rootReplacement) addRoot(root *x509.Certificate) error {
	text, err := os.ReadFile(r.etc("ca.crt"))
	roots := trust.ParseCertificates(text)
	if err != nil || slices.ContainsFunc(roots, root.Equal) {
		return err
	}
	if err := safefile.Write(r.etc("ca.crt"), trust.EncodeCertificates(append(roots, root)...), 0o644); err != nil {
		return err
	}
	return os.Chmod(r.etc("ca.crt"), 0o644) // whatever the umask is
}

// awaitTrust returns when every node that answers trusts the root. This host's node must answer.
func (r *rootReplacement) awaitTrust(ctx context.Context, root *x509.Certificate, addresses map[string]string, forwarded issuer.Dial) error {
	for said := ""; ; {
		lacking, silent := issuer.Distrusting(ctx, r.node, root, addresses, forwarded)
		switch waiting := strings.Join(lacking, ", "); {
		case ctx.Err() != nil:
			return ctx.Err()
		case slices.Contains(silent, r.node.Name.Name):
			return fmt.Errorf("the node of this host does not answer at %s; start it", addresses[r.node.Name.Name])
		case len(lacking) == 0 && len(silent) > 0:
			r.say("These hosts do not answer: %s. If one of them returns, its mail waits until root has run the line there.", strings.Join(silent, ", "))
			return nil
		case len(lacking) == 0:
			return nil
		case waiting != said:
			said = waiting
			r.say("Waiting for %s.", waiting)
		}
		pace.Sleep(ctx, time.Second)
	}
}

// becomeIssuer tries until the node knows a host authority of the root. The first attempts may
// fail, because the members of etcd restart in turn when their CA file has changed.
func (r *rootReplacement) becomeIssuer(ctx context.Context, root *x509.Certificate) error {
	var said []byte
	err := await(ctx, func(ctx context.Context) error {
		id, err := r.nodeIdentity()
		if err != nil {
			return err
		}
		if authority, _ := id.Issuer(); authority != nil && authority.CheckSignatureFrom(root) == nil {
			return nil
		}
		cmd := r.ctl.command(ctx, "ca", "issuer", id.Name.Name)
		cmd.Stdout, cmd.Stderr = nil, nil
		said, _ = cmd.CombinedOutput() // it also fails for hosts that do not answer, so the record decides
		pace.Sleep(ctx, time.Second)
		return fmt.Errorf("'postroadctl ca issuer %s' has not made this host the issuer: %s", id.Name.Name, strings.TrimSpace(string(said)))
	})
	if err == nil && len(said) > 0 {
		r.say("%s", strings.TrimSpace(string(said)))
	}
	return err
}
