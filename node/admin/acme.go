package admin

import (
	"context"
	"errors"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/node/authority/trust"
	acmev1 "github.com/postroad/postroad/proto/postroad/acme/v1"
)

// PublicCertificates are the node's certificates by ACME. Each method refuses a server that does
// not serve the host name.
type PublicCertificates interface {
	Fetch(server, name string) (*acmev1.FetchResponse, error)
	Present(server string, req *acmev1.PresentRequest) error
}

type acmeService struct {
	acmev1.UnimplementedACMEServiceServer
	s *Server
}

// callingNode returns the name of the node that calls. People are refused whatever their role, and
// so is the unix socket, since nothing that they do needs a private key.
func (a *acmeService) callingNode(ctx context.Context) (string, error) {
	if a.s.fromNode(ctx) && a.s.cfg.ACME != nil {
		if name, err := trust.NameOf(certificate(ctx)); err == nil {
			return name.Name, nil
		}
	}
	return "", status.Error(codes.PermissionDenied, "only a node that serves the host name may make this call")
}

// Fetch gives a node the certificate and the key of a name that both nodes serve.
func (a *acmeService) Fetch(ctx context.Context, req *acmev1.FetchRequest) (*acmev1.FetchResponse, error) {
	server, err := a.callingNode(ctx)
	if err != nil {
		return nil, err
	}
	resp, err := a.s.cfg.ACME.Fetch(server, req.GetName())
	if err != nil {
		return nil, status.Error(codes.PermissionDenied, err.Error())
	}
	return resp, nil
}

// Present makes this node answer a challenge for a name that both nodes serve.
func (a *acmeService) Present(ctx context.Context, req *acmev1.PresentRequest) (*acmev1.PresentResponse, error) {
	server, err := a.callingNode(ctx)
	if err != nil {
		return nil, err
	}
	if err := a.s.cfg.ACME.Present(server, req); err != nil {
		return nil, status.Error(codes.PermissionDenied, err.Error())
	}
	return &acmev1.PresentResponse{}, nil
}

// FetchCertificate asks another node for its certificate of a host name.
func (s *Server) FetchCertificate(ctx context.Context, server, name string) (*acmev1.FetchResponse, error) {
	return askSharer(ctx, s, server, asking(acmev1.NewACMEServiceClient, acmev1.ACMEServiceClient.Fetch, &acmev1.FetchRequest{Name: name}))
}

// PresentChallenge has another node answer an HTTP-01 challenge.
func (s *Server) PresentChallenge(ctx context.Context, server string, req *acmev1.PresentRequest) error {
	_, err := askSharer(ctx, s, server, asking(acmev1.NewACMEServiceClient, acmev1.ACMEServiceClient.Present, req))
	return err
}

// askSharer is more patient than a command is, since a node that is taken for silent may cost an order.
func askSharer[T any](ctx context.Context, s *Server, server string, ask question[*T]) (*T, error) {
	to, err := s.peers.find(server, unknownServer)
	if err != nil {
		return nil, err
	}
	answer, err := oneWithin(ctx, s.peers, to, 2*connectTimeout, ask)
	if err != nil {
		return nil, errors.New(plain(err, 2*connectTimeout))
	}
	return answer, nil
}
