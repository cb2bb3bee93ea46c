package issuer

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/url"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/authority/trust"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	issuerv1 "github.com/postroad/postroad/proto/postroad/issuer/v1"
	"github.com/postroad/postroad/store/directory"
)

// Renewer keeps the certificate of one node or etcd member fresh. It does nothing while the
// organisation has no issuer.
type Renewer struct {
	Identity *trust.Identity
	// Configuration returns the holder's own copy, which may be old or empty.
	Configuration func() *directory.Configuration
	// Etcd has URLs of etcd's members. A holder that has lost its data folder knows no Server, and
	// looks for a node on these hosts.
	Etcd []string
	// Local is the holder's own Issuer; nil for a member.
	Local *Issuer
	// Dial connects to nodes; nil: the system's way.
	Dial Dial
	// Forward reaches the issuer through one of the Neighbours when Dial fails. Both may be nil.
	Forward    Forward
	Neighbours func() []*issuerv1.Neighbour
	Logger     *zap.Logger

	fault atomic.Pointer[error]
}

const (
	// lookAtRenewal is how often the holder compares its certificate with the clock and the configuration.
	lookAtRenewal = time.Second
	longestPause  = time.Minute
	// othersAsked bounds the load on the cluster while the issuer is away.
	othersAsked = 3
)

// Run renews until ctx ends.
func (r *Renewer) Run(ctx context.Context) error {
	var known *x509.Certificate
	var retry time.Time
	var pause time.Duration
	for {
		changed := r.Identity.Changed()
		now := time.Now()
		authority, _ := r.Identity.Issuer()
		if !authority.Equal(known) {
			known = authority
			retry = now
			pause = 0
		}
		switch {
		case !r.due(now):
			r.fault.Store(nil)
			pause = 0
			retry = now
		case !now.Before(retry):
			// The pause also follows a success, in case the new certificate is due at once.
			pause = min(max(2*pause, lookAtRenewal), max(r.life()/30, lookAtRenewal), longestPause)
			err := r.renew(ctx)
			if ctx.Err() != nil {
				return nil
			}
			retry = time.Now().Add(pause)
			r.report(err)
		}
		if !pace.Doze(ctx, pace.Aligned(lookAtRenewal), changed) {
			return nil
		}
	}
}

func (r *Renewer) report(err error) {
	if err == nil {
		r.fault.Store(nil)
		r.Logger.Info("identity_renewed", zap.Time("valid_until", r.Identity.NotAfter()))
	} else if r.fault.Swap(&err) == nil {
		r.Logger.Warn("renewal_failed", zap.Error(err), zap.Time("valid_until", r.Identity.NotAfter()),
			zap.String("cure", "the renewal is tried again; if the issuer is gone for good, choose another with postroadctl ca issuer"))
	}
}

// life is the lifetime of the certificate in use, or the configured one if that is shorter.
func (r *Renewer) life() time.Duration {
	leaf := r.Identity.Certificate().Leaf
	return min(leaf.NotAfter.Sub(trust.IssuedAt(leaf)), r.Configuration().CertificateLifetime())
}

// due reports whether a third of the certificate's life is over, it is dated in the future, or a newer host authority exists.
func (r *Renewer) due(now time.Time) bool {
	newest, _ := r.Identity.Issuer()
	signer := r.Identity.SignedBy()
	if signer == nil {
		return newest != nil
	}
	// A signer that is not in the holder's record is newer than that record.
	recorded := slices.ContainsFunc(r.Identity.Record().Authorities, func(der []byte) bool { return bytes.Equal(der, signer.Raw) })
	leaf := r.Identity.Certificate().Leaf
	return recorded && !signer.Equal(newest) || now.Before(leaf.NotBefore) || now.Sub(trust.IssuedAt(leaf)) >= r.life()/3
}

// renew makes one attempt.
func (r *Renewer) renew(ctx context.Context) error {
	if r.Local != nil && r.Local.IsIssuer() && r.Local.Fault() == nil {
		chain, err := r.Local.Renew(ctx, r.Identity.Chain())
		if err != nil {
			return err
		}
		return r.Identity.Renewed(chain)
	}
	var first error
	addresses := r.addresses()
	mayForward := r.Forward != nil
	for n := 0; n < min(len(addresses), 2*(1+othersAsked)); n++ {
		reply, err := r.ask(ctx, addresses[n])
		if mayForward && !answered(err) {
			mayForward = false
			reply, err = r.askNeighbours(ctx, err)
		}
		switch to := reply.GetReferral(); {
		case to != "" && !slices.Contains(addresses[:n+1], to):
			addresses = slices.Insert(addresses, n+1, to)
			first = nil // the fault of the real issuer counts
		case to != "":
		case err == nil:
			return r.Identity.Renewed(trust.ParseCertificates(reply.GetRenewed().GetChain()))
		case first == nil:
			first = fmt.Errorf("%s: %w", addresses[n], err)
		}
	}
	return cmp.Or(first, errors.New("no node that is known here is the issuer"))
}

func (r *Renewer) ask(ctx context.Context, address string) (*issuerv1.Reply, error) {
	if r.Dial == nil {
		return r.askOver(ctx, dialDirectly, address)
	}
	return r.askOver(ctx, r.Dial, address)
}

// clientTLS also shows a certificate that has expired.
func (r *Renewer) clientTLS(server string, shown *tls.Certificate) *tls.Config {
	config := r.Identity.ClientTLS(server)
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return shown, nil }
	return config
}

func (r *Renewer) askOver(ctx context.Context, dial Dial, address string) (*issuerv1.Reply, error) {
	shown := r.Identity.Certificate()
	config := r.clientTLS("", shown)
	var asked string
	verify := config.VerifyConnection
	config.VerifyConnection = func(s tls.ConnectionState) error {
		asked, _ = r.Identity.PeerServer(s)
		return verify(s)
	}
	reply, err := petition(ctx, dial, address, config, &issuerv1.Petition{Kind: &issuerv1.Petition_Renew{Renew: &issuerv1.RenewRequest{}}})
	if why, refused := errors.AsType[refusal](err); refused {
		r.noteWithdrawal(asked, shown.Leaf, why)
	}
	return reply, err
}

// noteWithdrawal lets a node whose certificate has expired hear that it is withdrawn, because etcd
// does not speak to it. Only the issuer is believed, or one compromised node could stop the others.
func (r *Renewer) noteWithdrawal(asked string, shown *x509.Certificate, why refusal) {
	_, issuer := r.Identity.Issuer()
	at, withdrawn := trust.WithdrawnAt(shown, why)
	if !withdrawn || asked != issuer || r.Identity.Name.Role != trust.RoleServer {
		return
	}
	if err := r.Identity.NoteWithdrawn(shown, at); err != nil {
		r.Logger.Error("trust_record_unsaved", zap.Error(err))
	}
}

// addresses returns the admin address of the issuer as the holder knows it, and then those of a few
// other nodes, which know where the issuer has moved.
func (r *Renewer) addresses() []string {
	var issuer, others []string
	_, name := r.Identity.Issuer()
	for _, s := range r.Configuration().Servers() {
		if s.Name == name {
			issuer = append(issuer, directory.AdminAddress(s.Spec))
		} else if r.Local == nil || s.Name != r.Identity.Name.Name {
			others = append(others, directory.AdminAddress(s.Spec))
		}
	}
	if len(issuer)+len(others) == 0 {
		for _, endpoint := range r.Etcd {
			if u, err := url.Parse(endpoint); err == nil {
				others = append(others, net.JoinHostPort(u.Hostname(), strconv.Itoa(directory.PortAdmin)))
			}
		}
	}
	rand.Shuffle(len(others), func(a, b int) { others[a], others[b] = others[b], others[a] })
	return append(issuer, others[:min(len(others), othersAsked)]...)
}

// Standing says who has signed a holder's certificate, and who is to renew it.
func Standing(id *trust.Identity) *directoryv1.Renewal {
	s := &directoryv1.Renewal{IssuedUnixMs: trust.IssuedAt(id.Certificate().Leaf).UnixMilli()}
	if authority, server := id.Issuer(); authority != nil {
		s.Issuer = server
		s.IssuerExpiresUnixMs = authority.NotAfter.UnixMilli()
	}
	if signer := id.SignedBy(); signer != nil {
		s.SignedBy = string(trust.KeyOf(signer))
	}
	return s
}

// Status is [Standing] with what goes wrong at the moment.
func (r *Renewer) Status() *directoryv1.Renewal {
	s := Standing(r.Identity)
	if err := r.fault.Load(); err != nil {
		s.Fault = (*err).Error()
	}
	if r.Local != nil {
		if err := r.Local.Fault(); err != nil {
			s.IssuerFault = err.Error()
		}
	}
	return s
}
