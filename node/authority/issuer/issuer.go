package issuer

import (
	"bytes"
	"cmp"
	"context"
	"crypto"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/authority/trust"
	issuerv1 "github.com/postroad/postroad/proto/postroad/issuer/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/safefile"
)

// Config is what an [Issuer] needs of its node.
type Config struct {
	// Data is the node's data folder.
	Data     string
	Identity *trust.Identity
	// Configuration returns the node's own copy, which is there while etcd is away.
	Configuration func() *directory.Configuration
	// Members asks etcd for its members.
	Members func(context.Context) ([]Member, error)
	// Endpoints returns the URLs by which this node reaches etcd.
	Endpoints func() []string
	// Neighbours returns the nodes that may forward for a Server. It may be nil.
	Neighbours func(server string) []*issuerv1.Neighbour
	// ForeignEtcd says that etcd has an authority of its own, for which the issuer cannot sign.
	ForeignEtcd bool
	Logger      *zap.Logger
}

// Issuer signs certificates while the record names its node as the issuer, and refers holders to
// the issuer otherwise. It is safe for many goroutines.
type Issuer struct {
	cfg    Config
	folder string
	now    func() time.Time
	clock  pace.JumpWatch

	mu        sync.Mutex // guards the fields below, and the files in folder
	book      book
	authority *trust.Authority // the last one that was read
}

// New reads what the issuer has noted before. A damaged book does not keep the node from starting.
func New(cfg Config) *Issuer {
	i := &Issuer{cfg: cfg, folder: filepath.Join(cfg.Data, folderName), now: time.Now}
	i.clockJump()
	var err error
	if i.book, err = readBook(i.folder); err != nil {
		i.bookFault(err)
	}
	return i
}

func (i *Issuer) bookFault(err error) {
	i.cfg.Logger.Error("issuer_book_fault", zap.Error(err), zap.String("cure", "renewals go on; check the disk, and make open join tokens again"))
}

// lookAtMembers is how often the issuer notes etcd's members.
const lookAtMembers = time.Minute

// Run keeps the issuer's files up to date until ctx ends.
func (i *Issuer) Run(ctx context.Context) error {
	for {
		changed := i.cfg.Identity.Changed()
		i.clockJump() // the patience counts from the first look
		if i.IsIssuer() {
			i.members(ctx)
		} else {
			i.resign()
		}
		if !pace.Doze(ctx, lookAtMembers, changed) {
			return nil
		}
	}
}

// IsIssuer reports whether the record names this node as the issuer.
func (i *Issuer) IsIssuer() bool {
	_, server := i.cfg.Identity.Issuer()
	return server == i.cfg.Identity.Name.Name
}

// resign deletes the key of a node that is no longer the issuer. Its host authority stays valid
// for the hosts that have not renewed yet, so nobody else may get that key.
func (i *Issuer) resign() {
	i.mu.Lock()
	defer i.mu.Unlock()
	_, successor := i.cfg.Identity.Issuer()
	if successor == "" || successor == i.cfg.Identity.Name.Name {
		return
	}
	err := os.Remove(filepath.Join(i.folder, keyFile))
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	i.book = newBook()
	i.authority = nil
	i.cfg.Logger.Info("issuer_resigned", zap.String("issuer", successor), zap.Error(errors.Join(err, i.book.save(i.folder, i.now()))))
}

// signer returns the host authority with its key. The caller holds mu.
func (i *Issuer) signer() (*trust.Authority, error) {
	cert, server := i.cfg.Identity.Issuer()
	switch self := i.cfg.Identity.Name.Name; {
	case cert == nil:
		return nil, errors.New("the organisation has no issuer; choose one with `postroadctl ca issuer SERVER`")
	case server != self:
		return nil, fmt.Errorf("the issuer is %s, not %s", server, self)
	case i.now().After(cert.NotAfter):
		return nil, fmt.Errorf("the host authority of %s expired on %s; replace the cluster's CA with `postroadctl ca replace`",
			self, cert.NotAfter.UTC().Format(time.DateOnly))
	case i.authority != nil && i.authority.Certificate().Equal(cert):
		return i.authority, nil
	}
	current := filepath.Join(i.folder, keyFile)
	next := filepath.Join(i.folder, nextKeyFile)
	if key, err := readKey(next); err == nil && key.PublicKey.Equal(cert.PublicKey) {
		if err := cmp.Or(os.Rename(next, current), safefile.SyncFolder(i.folder)); err != nil {
			return nil, err
		}
	}
	key, err := readKey(current)
	if err == nil {
		i.authority, err = trust.HostAuthority(cert, key)
	}
	if err != nil {
		return nil, fmt.Errorf("the issuer %[1]s cannot use the key of its host authority (%[2]w); give it a new one with `postroadctl ca issuer %[1]s`",
			server, err)
	}
	return i.authority, nil
}

// Fault says why this node cannot sign although it is the issuer.
func (i *Issuer) Fault() error {
	if !i.IsIssuer() {
		return nil
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	_, err := i.signer()
	return err
}

// PrepareKey returns the public key for a new host authority on this node. It returns the same key
// until the record has a certificate for it, so two administrators do not spoil each other's work.
func (i *Issuer) PrepareKey() (*issuerv1.PrepareKeyResponse, error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	path := filepath.Join(i.folder, nextKeyFile)
	_, _ = i.signer() // it takes over a prepared key that has come into force
	if key, err := readKey(path); err != nil || i.certified(key.PublicKey.Equal) {
		_ = os.Remove(path) // keyIn reports a file that stays unreadable
	}
	key, err := keyIn(path)
	if err != nil {
		return nil, err
	}
	resp := &issuerv1.PrepareKeyResponse{}
	if resp.PublicKey, err = x509.MarshalPKIXPublicKey(key.Public()); err != nil {
		return nil, err
	}
	resp.Signature, resp.Chain, err = i.cfg.Identity.Attest(resp.PublicKey)
	return resp, err
}

// certified reports whether the record has had an authority with such a key.
func (i *Issuer) certified(is func(crypto.PublicKey) bool) bool {
	return slices.ContainsFunc(i.cfg.Identity.Record().Authorities, func(der []byte) bool {
		c, err := x509.ParseCertificate(der)
		return err == nil && is(c.PublicKey)
	})
}

// Issued returns the latest certificate that this node has signed for each key, sorted by holder.
func (i *Issuer) Issued() (certs []*x509.Certificate) {
	i.mu.Lock()
	defer i.mu.Unlock()
	for _, der := range i.book.Issued {
		if c, err := x509.ParseCertificate(der); err == nil {
			certs = append(certs, c)
		}
	}
	slices.SortFunc(certs, func(a, b *x509.Certificate) int {
		return cmp.Or(cmp.Compare(a.Subject.CommonName, b.Subject.CommonName), a.NotBefore.Compare(b.NotBefore), bytes.Compare(a.Raw, b.Raw))
	})
	return certs
}

// change stores a change of the book. The book stays as it was if that fails. The caller holds mu.
func (i *Issuer) change(edit func(*book)) error {
	next := i.book.clone()
	edit(&next)
	if err := next.save(i.folder, i.now()); err != nil {
		return fmt.Errorf("the issuer %s cannot write to its data folder: %w", i.cfg.Identity.Name.Name, err)
	}
	i.book = next
	return nil
}
