package admin

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/health"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/internal/budget"
	"github.com/postroad/postroad/internal/requestlimit"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/cluster/cutoff"
	"github.com/postroad/postroad/node/cluster/transport"
	"github.com/postroad/postroad/node/mail/dialog"
	"github.com/postroad/postroad/node/observe/audit"
	"github.com/postroad/postroad/node/observe/handover"
	"github.com/postroad/postroad/node/observe/livelog"
	"github.com/postroad/postroad/node/review"
	acmev1 "github.com/postroad/postroad/proto/postroad/acme/v1"
	auditv1 "github.com/postroad/postroad/proto/postroad/audit/v1"
	channelv1 "github.com/postroad/postroad/proto/postroad/channel/v1"
	consolev1 "github.com/postroad/postroad/proto/postroad/console/v1"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	handoverv1 "github.com/postroad/postroad/proto/postroad/handover/v1"
	issuerv1 "github.com/postroad/postroad/proto/postroad/issuer/v1"
	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
	logv1 "github.com/postroad/postroad/proto/postroad/log/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	noticev1 "github.com/postroad/postroad/proto/postroad/notice/v1"
	probev1 "github.com/postroad/postroad/proto/postroad/probe/v1"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
	trustv1 "github.com/postroad/postroad/proto/postroad/trust/v1"
	"github.com/postroad/postroad/store/directory"
)

// Config of the API.
type Config struct {
	// Socket is the unix socket's path, Listener the TCP side; either may be missing.
	Socket   string
	Listener net.Listener
	// TLS is for Listener; it must demand certificates of the organisation.
	TLS *tls.Config
	// Admits says why the holder of a certificate may not even read; nil: who passes TLS may.
	Admits func(tls.ConnectionState) error
	// Verify returns the holder of a chain of certificates, see [trust.Identity.Verify].
	Verify func(chain []*x509.Certificate) (trust.Name, error)
	// FromNode says whether the holder is a node of the organisation: it passes on
	// what its own caller may do, see caller.go. nil: none is.
	FromNode func(tls.ConnectionState) bool
	// Hashed says whether the server of that name has hashedRecipients; nil: none has.
	Hashed func(server string) bool
	// Delegated reads what an administrator has signed for a node, see [trust.Identity.Delegated].
	Delegated func(written []byte, node *x509.Certificate, now time.Time) (by trust.Name, method string, err error)
	// Certificate returns the node's own certificate. It may be nil without Console.
	Certificate func() *tls.Certificate
	// Console is nil if the web console is off.
	Console Console
	// ClientTLS is for asking the node of that name.
	ClientTLS func(node string) *tls.Config
	// Dial connects to the "host:port" of another node; nil: gRPC's own way.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// DialAdmin replaces Dial for calls, and may go through neighbours. Probes of SMTP ports use Dial. It may be nil.
	DialAdmin func(ctx context.Context, address string) (net.Conn, error)
	// Via returns the neighbour through which calls to a node go, or "". It may be nil.
	Via func(node string) string
	// Lines extends the time limits for nodes behind slow lines. It may be nil.
	Lines *transport.Lines
	// Connections ends the connections of withdrawn certificates. It may be nil.
	Connections *cutoff.Set
	// Memory is the node's budget for requests. It may be nil.
	Memory *budget.Budget
	// PeerTimeout is how long one node may take to answer another's question;
	// 0: 2 s.
	PeerTimeout time.Duration
	// SettleWithin is how long nodes may differ before Validate says so; 0: 3 s.
	SettleWithin time.Duration

	// Restart has the node stop and start again, or says why it would not start. It may be nil.
	Restart func(dryRun bool) error
	// Reviewed is the catalog as the review of a change reads it. If it is nil, the review has Catalog without the recipients.
	Reviewed review.Stored
	// Top returns the counts of this node.
	Top func(*trackingv1.TopRequest) (*trackingv1.TopResponse, error)
	// Handover knows the removed hosts and their history. If it is nil, answers name none.
	Handover *handover.Book
	// DeviceRecords returns the records of this node, and Configuration has the devices' names.
	DeviceRecords func(now time.Time) *trackingv1.GetDeviceRecordsResponse
	// SessionsOf returns the latest sessions of some addresses at this node. It may be nil.
	SessionsOf func(addresses []string, now time.Time) *trackingv1.GetDeviceRecordsResponse
	// Sessions returns the recent sessions of this node's clients. It may be nil.
	Sessions      func(now time.Time) *trackingv1.GetDeviceRecordsResponse
	Configuration func() *directory.Configuration
	// Receipt looks up an idempotency key of the submission API on this node, whose Server is called Name.
	Receipt func(name string) (receipt []byte, underWay bool, err error)
	Name    string
	// Audit keeps the records of the calls that do more than read. It may be nil.
	Audit *audit.Log
	// Log is the node's log, and Taps have its SMTP dialogues.
	Log  *livelog.Log
	Taps []*dialog.Tap
	// Lookup finds the addresses of a host that is to be traced, like [net.Resolver.LookupNetIP].
	Lookup func(ctx context.Context, network, host string) ([]netip.Addr, error)

	Node      Node
	Directory Directory
	Catalog   Catalog
	Sources   Sources
	Keys      Keys
	Issuer    Issuer
	ACME      PublicCertificates
	Probes    Probes
	Examiner  Examiner
	Flows     Flows
	Channels  Channels
	// TestWebhook sends a test event to the Webhook of that name.
	TestWebhook func(ctx context.Context, name string) []*channelv1.ChannelResult
	Notices     Notices
	Trust       Trust
	Recovery    Recovery
	Logger      *zap.Logger
}

// Server is the API of one node.
type Server struct {
	cfg     Config
	health  *health.Server
	peers   *peers
	acting  *peers          // the same, with the patience for what takes its time
	inside  *insideListener // for the console; nil if that is off
	servers []*requestlimit.Server
	serve   []func() error
	reasons reasonFetches
	// lastChange is the revision of the last change that was made through this node.
	lastChange atomic.Int64
	// fileChecks counts the checks of files that are under way, or hang.
	fileChecks atomic.Int32
	// issuerTimedOut is when the issuer last failed to list the new hosts in time, or nil.
	issuerTimedOut atomic.Pointer[time.Time]
	listedHosts    atomic.Pointer[listedHosts]
	// stopping is closed when Run ends: a stream that only waits ends with it.
	stopping chan struct{}
}

const (
	// maxRequest has room for a file of some 500,000 recipients.
	maxRequest = 64 << 20
	// requestWindow does not slow a large request, because gRPC widens it for a message that it reads.
	requestWindow = 64 << 10
	maxCalls      = 256
)

// New prepares the listeners, so that an address in use is known before the
// node says that it runs.
func New(cfg Config) (*Server, error) {
	s := &Server{cfg: cfg, health: health.NewServer(), peers: newPeers(cfg, peerTimeout), acting: newPeers(cfg, actTimeout), stopping: make(chan struct{})}
	s.acting.paths = s.peers.paths // A node has one record.
	s.peers.everyone, s.acting.everyone = s.joinedPeers, s.joinedPeers
	s.SetReady(false)
	if cfg.Socket != "" {
		l, err := listenSocket(cfg.Socket)
		if err != nil {
			return nil, err
		}
		s.add(l, s.newServer(socketCredentials{},
			grpc.ChainUnaryInterceptor(recorded, s.fromSocket, s.spelled, s.logged), grpc.ChainStreamInterceptor(recordedStream, s.fromSocketStream, s.loggedStream)))
	}
	if cfg.Listener != nil {
		s.add(cfg.Listener, s.newServer(portCredentials(cfg.TLS, cfg.Issuer, cfg.Connections),
			grpc.ChainUnaryInterceptor(recorded, s.authorized, s.spelled, s.logged),
			grpc.ChainStreamInterceptor(recordedStream, s.authorizedStream, s.loggedStream)))
	}
	if cfg.Console != nil {
		s.inside = newInsideListener()
		s.add(s.inside, s.newServer(insideCredentials{socketCredentials{}},
			grpc.ChainUnaryInterceptor(recorded, s.authorized, s.spelled, s.logged), grpc.ChainStreamInterceptor(recordedStream, s.authorizedStream, s.loggedStream)))
	}
	return s, nil
}

func (s *Server) newServer(creds credentials.TransportCredentials, options ...grpc.ServerOption) *requestlimit.Server {
	return requestlimit.NewServer(requestlimit.Config{
		Memory: s.cfg.Memory, Credentials: creds, MaxMessage: maxRequest, Window: requestWindow, MaxCalls: maxCalls, Collects: true,
	}, options...)
}

func (s *Server) add(l net.Listener, g *requestlimit.Server) {
	acmev1.RegisterACMEServiceServer(g, &acmeService{s: s})
	auditv1.RegisterAuditServiceServer(g, &auditService{s: s})
	channelv1.RegisterChannelServiceServer(g, &channelService{s: s})
	consolev1.RegisterConsoleServiceServer(g, &consoleService{s: s})
	directoryv1.RegisterDirectoryServiceServer(g, &directoryService{s: s})
	directoryv1.RegisterSourceServiceServer(g, &sourceService{s: s})
	directoryv1.RegisterKeyServiceServer(g, &keyService{s: s})
	directoryv1.RegisterRecoveryServiceServer(g, &recoveryService{s: s})
	doctorv1.RegisterDoctorServiceServer(g, &doctorService{s: s})
	handoverv1.RegisterHandoverServiceServer(g, &handoverService{s: s})
	issuerv1.RegisterIssuerServiceServer(g, &issuerService{s: s})
	linkstatev1.RegisterLinkStateServiceServer(g, &linkStateService{s: s, node: s.cfg.Node})
	logv1.RegisterLogServiceServer(g, &logService{s: s})
	nodev1.RegisterNodeServiceServer(g, &nodeService{s: s})
	noticev1.RegisterNoticeServiceServer(g, &noticeService{s: s})
	probev1.RegisterProbeServiceServer(g, &probeService{s: s})
	queuev1.RegisterQueueServiceServer(g, &queueService{s: s, node: s.cfg.Node})
	topologyv1.RegisterTopologyServiceServer(g, &topologyService{s: s, node: s.cfg.Node})
	trackingv1.RegisterTrackingServiceServer(g, &trackingService{s: s})
	trackingv1.RegisterTopServiceServer(g, &topService{s: s})
	trackingv1.RegisterDeviceServiceServer(g, &deviceService{s: s})
	trustv1.RegisterTrustServiceServer(g, &trustService{s: s})
	healthv1.RegisterHealthServer(g, s.health)
	registerReflection(g)
	s.servers = append(s.servers, g)
	s.serve = append(s.serve, func() error { return g.Serve(l) })
}

// listenSocket takes over the socket of a node that died. A socket that still
// answers belongs to a living one and is left alone, and so is any other file.
func listenSocket(path string) (net.Listener, error) {
	if st, err := os.Lstat(path); err == nil && st.Mode().Type() != fs.ModeSocket {
		return nil, fmt.Errorf("admin socket %s: something else is there, %s; set adminSocket to another path", path, st.Mode())
	}
	if c, err := net.Dial("unix", path); err == nil {
		c.Close()
		return nil, fmt.Errorf("admin socket %s: another process answers on it; stop it or set adminSocket to another path", path)
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("admin socket: %w", err)
	}
	l, err := net.Listen("unix", path)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
		return nil, fmt.Errorf("admin socket: %w; make the folder, for the node's user, or set adminSocket to another path", err)
	}
	if err != nil {
		return nil, fmt.Errorf("admin socket: %w", err)
	}
	// Until here the usual umask already bars others: connecting needs write permission.
	if err := os.Chmod(path, 0o600); err != nil {
		l.Close()
		return nil, fmt.Errorf("admin socket: %w", err)
	}
	return l, nil
}

// Run serves until ctx ends, then finishes the calls under way.
func (s *Server) Run(ctx context.Context) error {
	failed := make(chan error, len(s.serve))
	for _, f := range s.serve {
		go func() { failed <- f() }()
	}
	var err error
	served := 0
	select {
	case <-ctx.Done():
	case err = <-failed:
		served++
	}
	s.health.Shutdown()
	close(s.stopping)
	s.stop()
	for ; served < len(s.serve); served++ {
		<-failed
	}
	s.peers.close()
	s.acting.close()
	return err
}

// stop waits a little for calls under way and then cuts them off.
func (s *Server) stop() {
	for _, g := range s.servers {
		cut := time.AfterFunc(time.Second, g.Stop)
		g.GracefulStop()
		cut.Stop()
	}
}

// SetReady is what grpc.health.v1 says.
func (s *Server) SetReady(ready bool) {
	state := healthv1.HealthCheckResponse_NOT_SERVING
	if ready {
		state = healthv1.HealthCheckResponse_SERVING
	}
	s.health.SetServingStatus("", state)
}

// rightsOf returns the row of a method in the table of rights, and refuses a method without one.
func rightsOf(method string) (trust.Rights, error) {
	rights, known := trust.RightsOf(method)
	if !known {
		return rights, status.Errorf(codes.PermissionDenied, "%s has no row in the table of rights, so nobody may call it", method)
	}
	return rights, nil
}

// fromNode says whether another node asks.
func (s *Server) fromNode(ctx context.Context) bool {
	t, ok := authInfo(ctx).(credentials.TLSInfo)
	return ok && s.cfg.FromNode != nil && s.cfg.FromNode(t.State)
}

func (s *Server) authorized(ctx context.Context, req any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	unresolved := s.resolveDevices(req) // Only a caller with rights may learn which devices exist.
	if err := cmp.Or(s.mayCall(ctx, info.FullMethod, req), unresolved); err != nil {
		return nil, err
	}
	redactFilter(ctx, req)
	resp, err := next(forwardDelegation(ctx), req)
	hideContent(ctx, resp, s.knownAddresses(req)...)
	return resp, err
}

func (s *Server) authorizedStream(srv any, stream grpc.ServerStream, info *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	if err := s.mayCall(stream.Context(), info.FullMethod, nil); err != nil {
		return err
	}
	return s.whileCertified(stream, func(stream grpc.ServerStream) error { return next(srv, admittedStream{stream, s}) })
}

// fromSocket and fromSocketStream serve the unix socket, whose owner may make every call that has
// a row in the table of rights. A front end that acts for other people must not rely on the
// socket: it calls through [Server.ConnectAs], as the person who signed in.
func (s *Server) fromSocket(ctx context.Context, req any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	if _, err := rightsOf(info.FullMethod); err != nil {
		return nil, err
	}
	if err := s.resolveDevices(req); err != nil {
		return nil, err
	}
	return next(forwardDelegation(ctx), req)
}

func (s *Server) fromSocketStream(srv any, stream grpc.ServerStream, info *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	if _, err := rightsOf(info.FullMethod); err != nil {
		return err
	}
	return s.whileCertified(stream, func(stream grpc.ServerStream) error { return next(srv, stream) })
}

// admittedStream ends when the caller is not admitted any more.
type admittedStream struct {
	grpc.ServerStream
	s *Server
}

func (a admittedStream) SendMsg(m any) error {
	if err := a.s.admitted(a.Context()); err != nil {
		return err
	}
	hideContent(a.Context(), m)
	return a.ServerStream.SendMsg(m)
}

// admitted says why the holder of a certificate may ask nothing.
func (s *Server) admitted(ctx context.Context) error {
	if _, inside := authInfo(ctx).(keyless); inside || s.cfg.Admits == nil {
		return nil
	}
	p, ok := peer.FromContext(ctx)
	if !ok {
		return status.Error(codes.PermissionDenied, "the caller is not known")
	}
	t, ok := p.AuthInfo.(credentials.TLSInfo)
	if !ok {
		return status.Error(codes.PermissionDenied, "the caller showed no certificate")
	}
	if err := s.cfg.Admits(t.State); err != nil {
		return status.Error(codes.PermissionDenied, err.Error())
	}
	return nil
}

// mayCall says why the holder of a certificate may not call a method; req is nil for streams.
func (s *Server) mayCall(ctx context.Context, method string, req any) error {
	if err := s.admitted(ctx); err != nil {
		return err
	}
	rights, err := rightsOf(method)
	if err != nil {
		return err
	}
	if who, ok := authInfo(ctx).(keyless); ok {
		return s.keylessMayCall(who, method, rights, req)
	}
	switch role := roleOf(ctx); {
	case role.IsPerson():
		return s.userMayCall(ctx, method, rights, req)
	case role == trust.RoleServer:
		return s.nodeMayCall(ctx, method, rights, req)
	}
	return status.Error(codes.PermissionDenied,
		"only nodes and users may use the admin API, and this certificate is for neither; choose a user's context with --context")
}

func (s *Server) userMayCall(ctx context.Context, method string, rights trust.Rights, req any) error {
	// The certificate may have expired since the connection was opened.
	user, err := s.cfg.Verify(authInfo(ctx).(credentials.TLSInfo).State.PeerCertificates)
	if err == nil {
		err = s.demandOf(method, rights, req).refusal(user)
	}
	if err != nil {
		s.cfg.Logger.Warn("admin_call_refused", zap.String("method", method), zap.String("who", caller(ctx)), zap.Error(err))
		return status.Error(codes.PermissionDenied, err.Error())
	}
	return nil
}

func (s *Server) nodeMayCall(ctx context.Context, method string, rights trust.Rights, req any) error {
	if err := s.keepDetails(ctx, rights); err != nil {
		return err
	}
	if filtersOnHeader(req) && s.strict() {
		// Otherwise a compromised node could spell out the headers of mail on all others.
		rights.ReadsMail, rights.Forwardable = true, true
	} else if !rights.Acts() || passedOn(req) {
		return nil
	}
	if rights.Forwardable && s.fromNode(ctx) {
		if err := s.allowed(ctx, method, rights, s.demandOf(method, rights, req)); err != nil {
			s.cfg.Logger.Warn("admin_change_refused", zap.String("method", method), zap.String("via", caller(ctx)), zap.Error(err))
			return status.Error(codes.PermissionDenied, err.Error())
		}
		return nil
	}
	does := "changes something"
	if rights.ReadsMail {
		does = "shows the content of mail"
	}
	return status.Errorf(codes.PermissionDenied, "this request %s: it needs a context with the role %s (`postroadctl user add`) or the node's unix socket",
		does, rights.LeastRole())
}

// passedOn are requests that another node has checked. A node may ask for its own mail anyway.
func passedOn(req any) bool {
	r, ok := req.(*queuev1.DequeueRequest)
	return ok && r.GetPassedOn()
}

// caller is the name in the certificate or the console session of who asks; empty over the unix socket.
func caller(ctx context.Context) string {
	if who, ok := authInfo(ctx).(keyless); ok {
		return who.Name
	}
	if c := certificate(ctx); c != nil {
		return c.Subject.CommonName
	}
	return ""
}

// certificate is that of who asks; nil over the unix socket.
func certificate(ctx context.Context) *x509.Certificate {
	t, ok := authInfo(ctx).(credentials.TLSInfo)
	if !ok || len(t.State.PeerCertificates) == 0 {
		return nil
	}
	return t.State.PeerCertificates[0]
}

// authInfo is how the caller has identified itself: by TLS, as a socketUser, or not at all (nil).
func authInfo(ctx context.Context) credentials.AuthInfo {
	if p, ok := peer.FromContext(ctx); ok {
		return p.AuthInfo
	}
	return nil
}
