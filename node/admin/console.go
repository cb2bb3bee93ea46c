package admin

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"math"
	"net"
	"sync"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/node/authority/grants"
	"github.com/postroad/postroad/node/authority/trust"
	consolev1 "github.com/postroad/postroad/proto/postroad/console/v1"
)

// Console is the node's web console, as far as the API knows it.
type Console interface {
	// Link returns a link that signs the person in once, or says why there is no console.
	Link(Person) (*consolev1.CreateLinkResponse, error)
}

// Person is somebody for whom the console calls the API.
type Person struct {
	// Chain is the person's certificate, leaf first. A guest has none.
	Chain []*x509.Certificate
	// Guest names a user of the socket who showed no certificate. A guest is a viewer, because
	// nobody could withdraw a guest's session.
	Guest string
	// Delegations are the person's signatures, by method.
	Delegations map[string][]byte
	// Session is set instead of all these for a person whom a member of etcd has verified.
	Session *grants.Session
}

// maxLinkRequest bounds the signatures that a link and its session keep in memory.
const maxLinkRequest = 64 << 10

type consoleService struct {
	consolev1.UnimplementedConsoleServiceServer
	s *Server
}

func (c *consoleService) CreateLink(ctx context.Context, req *consolev1.CreateLinkRequest) (*consolev1.CreateLinkResponse, error) {
	if c.s.cfg.Console == nil {
		return nil, status.Errorf(codes.FailedPrecondition, "the console of %s is off; to switch it on, add the line `console: {enabled: true}` "+
			"to that node's node.yaml and restart the node", c.s.cfg.Node.Status().GetName())
	}
	p, err := c.person(ctx, req)
	if err != nil {
		return nil, err
	}
	link, err := c.s.cfg.Console.Link(p)
	if err != nil {
		return nil, status.Error(codes.FailedPrecondition, err.Error())
	}
	return link, nil
}

// person returns who asks for a link: the holder of the TLS certificate, or over the socket the
// signer of the request.
func (c *consoleService) person(ctx context.Context, req *consolev1.CreateLinkRequest) (Person, error) {
	p := Person{Delegations: req.GetDelegations()}
	size := 0
	for method, signed := range p.Delegations {
		size += len(method) + len(signed)
	}
	if size > maxLinkRequest {
		return p, status.Errorf(codes.InvalidArgument, "delegations: %d bytes are more than the limit of %d", size, maxLinkRequest)
	}
	switch u := authInfo(ctx).(type) {
	case credentials.TLSInfo:
		if roleOf(ctx).IsPerson() {
			p.Chain = u.State.PeerCertificates
			return p, nil
		}
	case socketUser:
		proof := p.Delegations[consolev1.ConsoleService_CreateLink_FullMethodName]
		if proof == nil {
			return Person{Guest: u.String()}, nil
		}
		_, method, err := c.s.cfg.Delegated(proof, c.s.cfg.Certificate().Leaf, time.Now())
		if err != nil {
			return p, status.Error(codes.PermissionDenied, err.Error())
		}
		if method == consolev1.ConsoleService_CreateLink_FullMethodName {
			signer, err := trust.Signer(proof)
			p.Chain = []*x509.Certificate{signer}
			return p, err
		}
	}
	return p, status.Error(codes.PermissionDenied, "only people can sign in to the console; choose a user's context with --context")
}

// ConnectAs opens the API inside the process. Its calls pass the same checks, and write the same
// log lines, as those that the person makes over TCP. The caller must have proof of who the person is.
func (s *Server) ConnectAs(p Person) (*grpc.ClientConn, error) {
	var who credentials.AuthInfo = keyless{Role: trust.RoleViewer, Name: p.Guest}
	if p.Session != nil {
		who = keyless(p.Session.Person)
	} else if len(p.Chain) > 0 {
		who = credentials.TLSInfo{State: tls.ConnectionState{PeerCertificates: p.Chain}}
	}
	return grpc.NewClient("passthrough:///console", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return s.inside.dial(ctx, who) }),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)), grpc.WithUnaryInterceptor(p.invoke), grpc.WithStreamInterceptor(p.stream))
}

func (p Person) invoke(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, next grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	ctx, err := p.sign(ctx, method)
	if err != nil {
		return err
	}
	return inBrowser(next(ctx, method, req, reply, cc, opts...))
}

func (p Person) stream(ctx context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn, method string,
	next grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	ctx, err := p.sign(ctx, method)
	if err != nil {
		return nil, err
	}
	s, err := next(ctx, desc, cc, method, opts...)
	if err != nil {
		return nil, err
	}
	return browserStream{s}, nil
}

// sign adds the person's signature for the method to a call, if there is one.
func (p Person) sign(ctx context.Context, method string) (context.Context, error) {
	d := p.Delegations[method]
	if p.Session != nil {
		d = p.Session.Delegation(method)
		// Without strict, an unsigned change would pass for the node's own, and escape the limits of a session.
		if rights, _ := trust.RightsOf(method); d == nil && rights.WritesDirectory && rights.Allows(p.Session.Person.Role) {
			return nil, status.Error(codes.Unavailable, "No member of etcd has confirmed your session for this change. Try again in a minute.")
		}
	}
	if d != nil {
		ctx = metadata.AppendToOutgoingContext(ctx, trust.DelegationKey, string(d))
	}
	return ctx, nil
}

type browserStream struct{ grpc.ClientStream }

func (s browserStream) RecvMsg(m any) error { return inBrowser(s.ClientStream.RecvMsg(m)) }

// inBrowser rewords the refusal of a call that nobody has signed, whose cure is for the command line.
func inBrowser(err error) error {
	if err != nil && phrase.Unsigned.In(err.Error()) {
		return status.Error(codes.PermissionDenied, "This organisation needs your signature for this action, and a browser cannot sign. "+
			"Run `postroadctl console` under your own name, and sign in with the link that it prints.")
	}
	return err
}

// keyless is the [credentials.AuthInfo] of a [Person] without a certificate.
type keyless trust.Name

func (keyless) AuthType() string { return "keyless" }

func (s *Server) keylessMayCall(who keyless, method string, rights trust.Rights, req any) error {
	if err := s.demandOf(method, rights, req).refusal(trust.Name(who)); err != nil {
		s.cfg.Logger.Warn("admin_call_refused", zap.String("method", method), zap.String("who", who.Name), zap.Error(err))
		return status.Error(codes.PermissionDenied, err.Error())
	}
	return nil
}

// insideListener accepts the connections of [Server.ConnectAs].
type insideListener struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

// insideConn is a connection that carries its caller.
type insideConn struct {
	net.Conn
	who credentials.AuthInfo
}

// insideNetwork is the network of the console's connections.
const insideNetwork = "memory"

func (insideConn) RemoteAddr() net.Addr { return &net.UnixAddr{Net: insideNetwork, Name: "console"} }

func newInsideListener() *insideListener {
	return &insideListener{conns: make(chan net.Conn), closed: make(chan struct{})}
}

func (l *insideListener) dial(ctx context.Context, who credentials.AuthInfo) (net.Conn, error) {
	client, server := net.Pipe()
	select {
	case l.conns <- insideConn{server, who}:
		return client, nil
	case <-l.closed:
		return nil, net.ErrClosed
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (l *insideListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *insideListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

func (l *insideListener) Addr() net.Addr { return insideConn{}.RemoteAddr() }

// insideCredentials hand an [insideConn]'s caller to gRPC.
type insideCredentials struct {
	credentials.TransportCredentials
}

func (insideCredentials) ServerHandshake(c net.Conn) (net.Conn, credentials.AuthInfo, error) {
	return c, c.(insideConn).who, nil
}
