package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/postroad/postroad/cmd/contexts"
	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/authority/trustsync"
	"github.com/postroad/postroad/store/etcd"
)

const (
	// renewBefore is how long before its end the administrator's certificate is renewed. The trouble is reported at warnBefore.
	renewBefore = trust.HolderLife / 3
	warnBefore  = 30 * 24 * time.Hour
)

var errNoContext = errors.New("no administrator's context")

// connect opens the member of this host as an administrator.
func (f *founder) connect(ctx context.Context, a Answers, admin contexts.Context) (*etcd.Directory, error) {
	id, err := admin.Identity()
	if err != nil {
		return nil, err
	}
	d, err := etcd.Open(ctx, etcd.Config{Endpoints: []string{"https://" + a.At(portEtcd)}, TLS: id.EtcdTLS(), Organization: a.Organization, Dial: f.dial})
	if err == nil {
		d.ProtectEssentialServers(trustsync.IssuerIn(id))
	}
	return d, err
}

// openAsAdministrator waits until etcd answers to the stored context.
func (f *founder) openAsAdministrator(ctx context.Context, a Answers) (store, error) {
	admin, err := renewContext(a, time.Now())
	if admin == nil {
		return nil, err
	}
	d, err := f.connect(ctx, a, *admin)
	if err != nil {
		return nil, err
	}
	if err := await(ctx, func(ctx context.Context) error { _, err := d.Origin(ctx); return err }); err != nil {
		d.Close()
		return nil, fmt.Errorf("etcd does not answer: %w", err)
	}
	return d, nil
}

// keepContext renews the administrator's certificate until ctx ends. Nobody would think of that in a container.
func (f *founder) keepContext(ctx context.Context, a Answers) {
	pace.NowAndEvery(ctx, time.Hour, func() {
		_, err := renewContext(a, time.Now())
		if f.follows() { // without a file, the context may have been moved on purpose
			f.noteUnapplied("The next change of "+f.File, err, "Put the context and the CA's folder back, or import a renewed context with `postroadctl context import`.")
		}
	})
}

// renewContext returns the first administrator's context, and renews it if it is due and the CA's key is on
// this host. It returns both a context and an error if the certificate ends soon.
func renewContext(a Answers, now time.Time) (*contexts.Context, error) {
	path, err := contexts.Path()
	if err != nil {
		return nil, err
	}
	file, err := contexts.Read(path)
	if err != nil {
		return nil, err
	}
	c := cmp.Or(file.Find(contexts.NameFor(trust.Name{Organization: a.Organization, Name: a.contextOwner()})), file.Find(file.Current))
	if c == nil {
		return nil, fmt.Errorf("%s has %w", path, errNoContext)
	}
	holder, cert, err := c.Holder()
	if err != nil || cert.NotAfter.Sub(now) > renewBefore {
		return c, err
	}
	renewed, err := reissue(*c, holder, now)
	if err == nil {
		return &renewed, contexts.Update(path, func(f *contexts.File) error { f.Put(renewed); return nil })
	}
	if cert.NotAfter.Sub(now) > warnBefore {
		return c, nil
	}
	return c, fmt.Errorf("the certificate of the context %s ends on %s, and cannot be renewed: %w", c.Name, cert.NotAfter.UTC().Format(time.DateOnly), err)
}

func reissue(c contexts.Context, holder trust.Name, now time.Time) (contexts.Context, error) {
	if c.CADir == "" || !exists(filepath.Join(c.CADir, trust.AuthorityKey)) { // OpenAuthority would make a new one
		return c, errors.New("the CA's key is not on this host")
	}
	ca, err := trust.OpenAuthority(c.CADir, holder.Organization, now)
	if err != nil {
		return c, err
	}
	next, err := contexts.Issue(ca, []byte(c.CA), holder, now)
	c.Cert, c.Key = next.Cert, next.Key
	return c, err
}
