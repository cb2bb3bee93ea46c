package admin

import (
	"cmp"
	"context"
	"crypto/x509"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/authority/trust"
)

// recheckEvery is how often the certificates behind an open stream are verified. A timer for the
// day of expiry would miss a withdrawal, an authority that expires, and a clock that is set.
const recheckEvery = time.Second

// whileCertified serves a stream, and ends it when the certificate of its user expires or is withdrawn.
func (s *Server) whileCertified(stream grpc.ServerStream, serve func(grpc.ServerStream) error) error {
	ctx, cancel := context.WithCancelCause(forwardDelegation(stream.Context()))
	defer cancel(nil)
	if chains := s.usersOf(ctx); len(chains) > 0 {
		go s.recheck(ctx, chains, cancel)
	}
	certified := certifiedStream{stream, ctx}
	err := serve(certified)
	return cmp.Or(certified.lapsed(), err)
}

// usersOf returns the valid certificates of the people behind a call: the caller, the user for whom
// another node asks, and the signer of a delegation.
func (s *Server) usersOf(ctx context.Context) (chains [][]*x509.Certificate) {
	if t, ok := authInfo(ctx).(credentials.TLSInfo); ok && roleOf(ctx).IsPerson() {
		return append(chains, t.State.PeerCertificates)
	}
	if b, _ := behalfOf(ctx); len(b.chain) > 0 {
		chains = append(chains, b.chain)
	}
	if signed := metadata.ValueFromIncomingContext(ctx, trust.DelegationKey); len(signed) > 0 {
		if signer, err := trust.Signer([]byte(signed[0])); err == nil {
			chains = append(chains, []*x509.Certificate{signer})
		}
	}
	// The call has been allowed, so it does not rest on a certificate that is invalid already.
	return slices.DeleteFunc(chains, func(chain []*x509.Certificate) bool {
		user, err := s.cfg.Verify(chain)
		return err != nil || !user.Role.IsPerson()
	})
}

func (s *Server) recheck(ctx context.Context, chains [][]*x509.Certificate, end context.CancelCauseFunc) {
	for pace.Sleep(ctx, recheckEvery) {
		for _, chain := range chains {
			if _, err := s.cfg.Verify(chain); err != nil {
				end(status.Errorf(codes.PermissionDenied, "your certificate is no longer valid (%v); ask an administrator for a new context", err))
				return
			}
		}
	}
}

// certifiedStream carries nothing once the certificate of its user has lapsed, even if its handler
// ignores the context.
type certifiedStream struct {
	grpc.ServerStream
	ctx context.Context
}

func (c certifiedStream) Context() context.Context { return c.ctx }

func (c certifiedStream) lapsed() error {
	if cause := context.Cause(c.ctx); status.Code(cause) == codes.PermissionDenied {
		return cause
	}
	return nil
}

func (c certifiedStream) SendMsg(m any) error {
	if err := c.lapsed(); err != nil {
		return err
	}
	return c.ServerStream.SendMsg(m)
}

func (c certifiedStream) RecvMsg(m any) error {
	err := c.ServerStream.RecvMsg(m)
	return cmp.Or(c.lapsed(), err)
}
