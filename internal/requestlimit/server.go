package requestlimit

import (
	"context"
	"net"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/internal/budget"
)

const (
	// maxMetadata has room for the certificates and signatures that a node passes on. gRPC would take 16 MiB.
	maxMetadata = 256 << 10
	// handshakeWithin ends the connection of a client that says nothing. gRPC would wait two minutes.
	handshakeWithin = 20 * time.Second
	// slack is what a connection or a call may hold beyond its window without a claim. Ordinary
	// commands therefore work while the budget is used up.
	slack = 256 << 10
)

// Config says what a gRPC server takes in.
type Config struct {
	// Memory may be nil. The server claims from the share of clients that have signed in, and never waits.
	Memory *budget.Budget
	// Credentials is nil for a server without TLS.
	Credentials credentials.TransportCredentials
	// MaxMessage is the size of the largest message in octets, after decompression.
	MaxMessage int
	// Window is how many octets a client may send on a call before the server asks for them.
	Window int32
	// MaxCalls bounds the open calls of a connection, and those of the holder of a certificate.
	MaxCalls int
	// Collects says that a handler keeps all messages of a stream. Otherwise it must be done with each before it receives the next.
	Collects bool
}

// Server is a gRPC server that bounds every method that is registered with it.
type Server struct {
	*grpc.Server
	cfg   Config
	lobby Lobby

	mu    sync.Mutex
	calls map[string]int // by holder
}

// NewServer makes a server. The options must set neither credentials nor a codec, and must chain their interceptors.
func NewServer(cfg Config, options ...grpc.ServerOption) *Server {
	if cfg.Credentials == nil {
		cfg.Credentials = insecure.NewCredentials()
	}
	s := &Server{cfg: cfg, calls: map[string]int{}}
	s.Server = grpc.NewServer(append([]grpc.ServerOption{
		grpc.Creds(metering{cfg.Credentials, s}), grpc.ConnectionTimeout(handshakeWithin),
		grpc.MaxHeaderListSize(maxMetadata), grpc.MaxConcurrentStreams(uint32(cfg.MaxCalls)),
		grpc.StaticStreamWindowSize(cfg.Window), grpc.StaticConnWindowSize(max(cfg.Window, 4<<20)),
		grpc.MaxRecvMsgSize(cfg.MaxMessage), grpc.ForceServerCodecV2(newCodec()), keepCompressed(),
		grpc.ChainStreamInterceptor(s.boundStream),
	}, options...)...)
	return s
}

// RegisterService puts a [call] between each unary handler and its request. An interceptor could not do
// that, because gRPC decodes a unary request before it runs any.
func (s *Server) RegisterService(service *grpc.ServiceDesc, implementation any) {
	bounded := *service
	bounded.Methods = slices.Clone(service.Methods)
	for i, method := range service.Methods {
		bounded.Methods[i].Handler = func(srv any, ctx context.Context, receive func(any) error, intercept grpc.UnaryServerInterceptor) (any, error) {
			c, err := s.begin(ctx)
			if err != nil {
				return nil, err
			}
			defer c.end()
			return method.Handler(srv, ctx, func(m any) error { return c.receive(receive, m) }, intercept)
		}
	}
	s.Server.RegisterService(&bounded, implementation)
}

// boundStream is the first interceptor, so the others see decoded messages.
func (s *Server) boundStream(srv any, stream grpc.ServerStream, _ *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	c, err := s.begin(stream.Context())
	if err != nil {
		return err
	}
	defer c.end()
	return next(srv, boundedStream{stream, c})
}

type boundedStream struct {
	grpc.ServerStream
	call *call
}

func (b boundedStream) RecvMsg(m any) error { return b.call.receive(b.ServerStream.RecvMsg, m) }

// begin starts a call. Unless it fails, the caller must end it.
func (s *Server) begin(ctx context.Context) (*call, error) {
	p, _ := peer.FromContext(ctx)
	conn := p.LocalAddr.(meteredAddr).conn
	s.mu.Lock()
	defer s.mu.Unlock()
	if conn.holder != "" && s.calls[conn.holder] >= s.cfg.MaxCalls {
		return nil, status.Errorf(codes.Unavailable, "the holder of this certificate has %d calls open on this node; end some, or try again later", s.cfg.MaxCalls)
	}
	s.calls[conn.holder]++
	conn.change(func() { conn.calls++ })
	return &call{server: s, conn: conn, claim: s.cfg.Memory.Open(budget.SignedIn, conn.holder)}, nil
}

func (c *call) end() {
	c.claim.Release()
	c.conn.change(func() { c.conn.calls-- })
	s := c.server
	s.mu.Lock()
	defer s.mu.Unlock()
	s.calls[c.conn.holder]--
	if s.calls[c.conn.holder] == 0 {
		delete(s.calls, c.conn.holder)
	}
}

// free is what a connection or a call may hold without a claim.
func (s *Server) free() int64 { return int64(s.cfg.Window) + slack }

// metering keeps a connection in the lobby during its handshake, and meters it afterwards.
type metering struct {
	credentials.TransportCredentials
	server *Server
}

func (m metering) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	if _, remote := raw.(*net.TCPConn); remote {
		defer m.server.lobby.enter(raw, handshakeCost).leave()
	}
	conn, info, err := m.TransportCredentials.ServerHandshake(raw)
	if err != nil {
		return nil, nil, err
	}
	holder := ""
	if secure, ok := info.(credentials.TLSInfo); ok && len(secure.State.PeerCertificates) > 0 {
		holder = secure.State.PeerCertificates[0].Subject.String()
	}
	return &meteredConn{Conn: conn, server: m.server, holder: holder, claim: m.server.cfg.Memory.Open(budget.SignedIn, holder)}, info, nil
}

func (m metering) Clone() credentials.TransportCredentials { return m }
