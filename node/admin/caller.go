package admin

import (
	"cmp"
	"context"
	"crypto/x509"
	"fmt"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"

	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/node/authority/trust"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// What a node passes on it asks in its own name, and adds for whom: the certificates
// that the caller showed, leaf first, or the user of its socket. That is for logs, for a node
// could say anything: what it may do for him is what an administrator or an operator has signed.
const (
	callerName  = "postroad-caller"
	callerChain = "postroad-caller-chain-bin"
)

// onBehalf adds to a question who asked it here, if somebody did.
func onBehalf(ctx context.Context) context.Context {
	switch u := authInfo(ctx).(type) {
	case socketUser:
		return metadata.AppendToOutgoingContext(ctx, callerName, u.String())
	case keyless: // gRPC allows only ASCII in this field
		return metadata.AppendToOutgoingContext(ctx, callerName, strings.Trim(strconv.QuoteToASCII(u.Name), `"`))
	case credentials.TLSInfo:
		for _, c := range u.State.PeerCertificates {
			ctx = metadata.AppendToOutgoingContext(ctx, callerChain, string(c.Raw))
		}
	}
	return ctx
}

// forwardDelegation copies the caller's signed delegation into outgoing calls. See package trust.
func forwardDelegation(ctx context.Context) context.Context {
	for _, d := range metadata.ValueFromIncomingContext(ctx, trust.DelegationKey) {
		ctx = metadata.AppendToOutgoingContext(ctx, trust.DelegationKey, d)
	}
	return ctx
}

// inOwnName takes the caller's delegation out of outgoing calls. It may be for the node that has passed
// the question on, and a member of etcd would refuse it from this one.
func inOwnName(ctx context.Context) context.Context {
	return metadata.NewOutgoingContext(ctx, metadata.MD{})
}

// behalf is for whom another node asks.
type behalf struct {
	name  string              // of the socket's user
	chain []*x509.Certificate // else
}

func (b behalf) String() string {
	if len(b.chain) > 0 {
		return b.chain[0].Subject.CommonName
	}
	return b.name
}

// behalfOf reads what onBehalf wrote; an error is no answer to "for whom".
func behalfOf(ctx context.Context) (b behalf, err error) {
	md, _ := metadata.FromIncomingContext(ctx)
	for _, raw := range md.Get(callerChain) {
		c, err := x509.ParseCertificate([]byte(raw))
		if err != nil {
			return behalf{}, fmt.Errorf("the certificate of whom it asks for: %w", err)
		}
		b.chain = append(b.chain, c)
	}
	if names := md.Get(callerName); len(names) == 1 && len(b.chain) == 0 {
		b.name = names[0]
	}
	return b, nil
}

// allowed says why a node may not ask for its caller; nil: it may.
func (s *Server) allowed(ctx context.Context, method string, rights trust.Rights, needs demand) error {
	b, err := behalfOf(ctx)
	switch {
	case err != nil:
		return err
	case len(b.chain) > 0:
		user, err := s.cfg.Verify(b.chain)
		if err == nil {
			err = needs.refusal(user)
		}
		if err != nil {
			return fmt.Errorf("%s asks for %s: %w", caller(ctx), b, err)
		}
	case b.name == "":
		return fmt.Errorf("%s does not say for whom it asks", caller(ctx))
	}
	if rights.Harmless {
		return nil
	}
	return s.signed(ctx, method, rights, needs, b)
}

// signed says why it is not proved that a user with the needed role wants what a node asks for somebody.
func (s *Server) signed(ctx context.Context, method string, rights trust.Rights, needs demand, b behalf) error {
	node := certificate(ctx)
	by, signed, err := s.signer(ctx, node)
	switch {
	case err != nil:
		return err
	case signed == "" && rights.ReadsMail:
		return fmt.Errorf("%[1]s asks for %[2]s, and only an administrator's signature lets a node read mail on another; "+
			"run postroadctl on the host of %[3]s, or with an administrator's context (--context)", caller(ctx), b, s.cfg.Node.Status().GetName())
	case signed == "":
		organization, err := s.organization()
		if err != nil || !directory.SignsActions(organization) {
			return err
		}
		return fmt.Errorf("%s asks for %s, and %s that; run postroadctl of this version "+
			"with a context that has the role %s (--context), or on the host of %s", caller(ctx), b, phrase.Unsigned, needs.role, s.cfg.Node.Status().GetName())
	case signed != method:
		return fmt.Errorf("%s has signed %s, not this", by.Name, signed)
	case len(b.chain) > 0 && b.chain[0].Subject.CommonName != by.Name:
		return fmt.Errorf("%s asks for %s, and %s has signed it", caller(ctx), b, by.Name)
	}
	// The signature covers the method and not the request, which the node could have changed.
	return needs.refusal(by)
}

// organization returns the settings of the organisation, or nil if this node has none yet.
func (s *Server) organization() (*directoryv1.Organization, error) {
	objects, _, _, err := s.cfg.Catalog.Objects(directory.KindOrganization, "")
	if err != nil || len(objects) == 0 {
		return nil, err
	}
	return objects[0].GetOrganization(), nil
}

// strict reports whether the organisation is strict. It assumes so if it cannot tell.
func (s *Server) strict() bool {
	organization, err := s.organization()
	return err != nil || organization.GetSecurity() == directoryv1.Security_SECURITY_STRICT
}

// signer is the user who has signed what a node may do for him, and what that is;
// empty: nobody.
func (s *Server) signer(ctx context.Context, node *x509.Certificate) (by trust.Name, method string, err error) {
	md, _ := metadata.FromIncomingContext(ctx)
	if d := md.Get(trust.DelegationKey); len(d) > 0 && node != nil {
		return s.cfg.Delegated([]byte(d[0]), node, time.Now())
	}
	return trust.Name{}, "", nil
}

// who is the one that acts, for logs and tracking: the name in the certificate; or
// what the client says of itself, over the socket, there and through another node.
func (s *Server) who(ctx context.Context, by string) string {
	if s.fromNode(ctx) {
		b, _ := behalfOf(ctx)
		if len(b.chain) > 0 {
			return b.String()
		}
		by = cmp.Or(by, b.name) // that node has put the user of its socket beside it
		if signer, _, err := s.signer(ctx, certificate(ctx)); err == nil && signer.Name != "" && signer.Name != by {
			return fmt.Sprintf("%s for %s", signer.Name, by)
		}
		return by
	}
	if name := caller(ctx); name != "" {
		return name
	}
	if u, ok := authInfo(ctx).(socketUser); ok {
		if by == "" {
			return u.String()
		}
		return fmt.Sprintf("%s (%s)", by, u)
	}
	return by
}
