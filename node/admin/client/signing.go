package client

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/authority/trust"
)

// Signing returns the options of a connection that adds a signed permit to each call. With it the
// node may carry out that call for the user at etcd and at other nodes. node is the name of the
// node behind a socket. Over TCP it is empty, because the certificate says it.
func Signing(by *trust.Identity, node string) []grpc.DialOption {
	if by == nil {
		return nil
	}
	return []grpc.DialOption{grpc.WithPerRPCCredentials(signer{by, node}), grpc.WithChainUnaryInterceptor(announceUnary)}
}

type requestKey struct{}

// announce tells the signer all messages of a request. The permit precedes them on the wire.
func announce(ctx context.Context, messages ...proto.Message) context.Context {
	return context.WithValue(ctx, requestKey{}, sync.OnceValues(func() (trust.Content, error) { return trust.ContentOf(messages...) }))
}

// announced describes the announced request, or else an empty one. Only the first call encodes the messages.
func announced(ctx context.Context) (trust.Content, error) {
	if content, ok := ctx.Value(requestKey{}).(func() (trust.Content, error)); ok {
		return content()
	}
	return trust.ContentOf()
}

func announceUnary(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, call grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	return call(announce(ctx, req.(proto.Message)), method, req, reply, cc, opts...)
}

type signer struct {
	by   *trust.Identity
	node string
}

func (s signer) GetRequestMetadata(ctx context.Context, _ ...string) (map[string]string, error) {
	r, _ := credentials.RequestInfoFromContext(ctx)
	if !s.by.Name.Role.MayDelegate(r.Method) {
		return nil, nil
	}
	node := trust.Name{Organization: s.by.Name.Organization, Role: trust.RoleServer, Name: s.node}
	if t, ok := r.AuthInfo.(credentials.TLSInfo); ok {
		var err error
		if node, err = trust.NameOf(t.State.PeerCertificates[0]); err != nil {
			return nil, err
		}
	}
	written, err := s.sign(ctx, node, r.Method)
	if err != nil {
		return nil, nil // a call that needs the permit is refused with a reason
	}
	md := map[string]string{trust.DelegationKey: string(written)}
	if node.Name, _ = ctx.Value(onwardKey{}).(string); node.Name != "" {
		written, err = s.sign(ctx, node, r.Method)
		md[trust.OnwardKey] = string(written)
	}
	return md, err
}

// sign covers the content of every request that changes the directory. A stream that was not
// announced gets the permit for an empty request, which allows nothing.
func (s signer) sign(ctx context.Context, node trust.Name, method string) ([]byte, error) {
	if rights, _ := trust.RightsOf(method); !rights.WritesDirectory {
		return s.by.Delegate(node, method, time.Now())
	}
	content, err := announced(ctx)
	if err != nil {
		return nil, err
	}
	return s.by.Sign(content.Permit(node, method), time.Now())
}

func (s signer) RequireTransportSecurity() bool { return s.node == "" }
