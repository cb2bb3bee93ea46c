package issuer

import (
	"bytes"
	"context"
	"crypto/x509"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/node/authority/trust"
)

// Renew returns the successor of a chain whose key the caller has proved. The chain may have
// expired, or be dated in the future. The new certificate has the same key, role, name and hosts.
func (i *Issuer) Renew(ctx context.Context, chain []*x509.Certificate) ([]*x509.Certificate, error) {
	name, err := i.cfg.Identity.VerifyLapsed(chain)
	if err != nil {
		return nil, fmt.Errorf("%w; to admit the host again, make a token with `postroadctl node add`", err)
	}
	if !name.Role.IsHost() {
		return nil, fmt.Errorf("%s %s: only nodes and etcd members renew their certificates", name.Role, name.Name)
	}
	old := chain[0]
	conf := i.cfg.Configuration()
	if _, exists := conf.Server(name.Name); !exists {
		if name.Role != trust.RoleServer || !slices.ContainsFunc(i.members(ctx), func(m Member) bool { return m.holds(old) }) {
			return nil, fmt.Errorf("%s is neither a Server nor a member of etcd; apply the Server again if this host is to go on", name.Name)
		}
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	authority, err := i.signer()
	if err != nil {
		return nil, err
	}
	if joined := i.book.Joined[name.String()]; joined.Key != trust.KeyOf(old) && trust.FirstIssuedAt(old).Before(joined.At) {
		return nil, fmt.Errorf("a host has joined as %s at %s, and has taken the place of this certificate; switch this host off, or let it join again",
			name.Name, joined.At.UTC().Format(time.RFC3339))
	}
	if jump := i.clockJump(); jump != 0 && canWait(old, authority, i.now()) {
		return nil, fmt.Errorf("the issuer's %s by %v, so it puts renewals off for %v; correct that clock if it is wrong",
			phrase.ClockJumped, jump.Round(time.Minute), clockPatience)
	}
	leaf, err := authority.Renew(old, i.now(), conf.CertificateLifetime())
	if err != nil {
		return nil, err
	}
	// A full disk on the issuer must not cost the other hosts their certificates.
	if err := i.change(func(b *book) { b.enter(leaf) }); err != nil {
		i.bookFault(err)
	}
	i.logIssued(leaf)
	return i.cfg.Identity.ChainOf(leaf, authority.Certificate()), nil
}

// clockPatience is how long the issuer doubts its clock after a jump. The other hosts would refuse
// a certificate with a wrong date.
const clockPatience = 10 * time.Minute

func (i *Issuer) clockJump() time.Duration { return i.clock.Jump(i.now(), clockPatience) }

// canWait reports whether a certificate serves its holder as well as a renewal would.
func canWait(c *x509.Certificate, authority *trust.Authority, now time.Time) bool {
	lasts := now.After(c.NotBefore) && now.Add(2*clockPatience).Before(c.NotAfter)
	return lasts && bytes.Equal(c.AuthorityKeyId, authority.Certificate().SubjectKeyId)
}

func (i *Issuer) logIssued(c *x509.Certificate) {
	name, _ := trust.NameOf(c) // the issuer has just written it
	i.cfg.Logger.Info("certificate_issued", zap.String("role", string(name.Role)), zap.String("name", name.Name),
		zap.String("key", string(trust.KeyOf(c))), zap.Time("valid_until", c.NotAfter))
}
