package member

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log"
	"maps"
	"math"
	"net"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/etcd/server/v3/etcdserver/api/etcdhttp"
	"go.etcd.io/etcd/server/v3/etcdserver/api/rafthttp"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3rpc"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/internal/requestlimit"
	"github.com/postroad/postroad/node/authority/trust"
	changev1 "github.com/postroad/postroad/proto/postroad/change/v1"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

const (
	// greetWithin is the time for a TLS handshake, and for the header of a request.
	greetWithin = 20 * time.Second
	// reservedFiles is how many file descriptors clients must leave to etcd's own data.
	reservedFiles = 150
	// maxStreams bounds the requests of one connection, and maxHeader has room for the permits that a node shows.
	maxStreams, maxHeader = 1024, 256 << 10
	// maxRefusedBody is enough of a request to tell its sender why it is refused.
	maxRefusedBody = 64 << 10
)

// ports serves etcd's handlers in place of etcd's own listeners. Those read their authorities only
// once, cannot ask who a peer is, and cannot close the connection of a withdrawn certificate.
type ports struct {
	admitted     *admission
	client, peer *port
	streams      peerStreams
	grpc         *grpc.Server // nil until clients are served
}

// port is one listener with its connections.
type port struct {
	listener net.Listener
	server   http.Server
	served   sync.WaitGroup
	refuse   func(context.Context, *presented) error
	grace    func(*presented) time.Duration // how long a connection stays open after its holder is refused

	mu   sync.Mutex
	open map[net.Conn]*connection
}

// connection is what a port knows about one of its connections.
type connection struct {
	net.Conn
	shown        *presented // set under the port's lock, by the first request
	refusedSince time.Time  // used by closeRefused alone
}

type connectionKey struct{}

type presentedKey struct{}

// listen opens both ports. They answer after servePeers and serveClients.
func listen(a *admission, client, peer url.URL) (*ports, error) {
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		return nil, err
	}
	clients, err := transport.NewListenerWithOpts(client.Host, "http")
	if err != nil {
		return nil, err
	}
	// The timeouts end a stream whose peer has gone, as in etcd's own listener.
	peers, err := transport.NewListenerWithOpts(peer.Host, "http", transport.WithTimeout(rafthttp.ConnReadTimeout, rafthttp.ConnWriteTimeout))
	if err != nil {
		return nil, errors.Join(err, clients.Close())
	}
	clients = transport.LimitListener(clients, max(int(min(files.Cur, math.MaxInt32))-reservedFiles, 1))
	return &ports{
		admitted: a,
		client:   &port{listener: clients, refuse: a.refuseClient, grace: a.lastWords},
		peer:     &port{listener: peers, refuse: a.refusePeer, grace: func(*presented) time.Duration { return 0 }},
	}, nil
}

// servePeers refuses strangers in the handshake. A host that once belonged gets further, because
// a removed member has to hear that it was removed.
func (p *ports) servePeers(s *etcdserver.EtcdServer) {
	peers := etcdhttp.NewPeerHandler(s.Logger(), s)
	greet := func(hello *tls.ClientHelloInfo, shown *presented) error {
		p.admitted.roster.meet(shown)
		err := p.admitted.refusePeer(hello.Context(), shown)
		if err != nil && !errors.As(err, new(departedError)) {
			return err
		}
		if holder, _ := shown.verify(p.admitted.identity); holder.Role == trust.RoleServer {
			return comesFromItsHost(hello.Context(), shown.chain[0], hello.Conn.RemoteAddr())
		}
		return nil
	}
	p.peer.serve(p.admitted, nil, greet, func(w http.ResponseWriter, r *http.Request, refusal error) {
		if refusal == nil || errors.As(refusal, new(departedError)) && asksAsRemoved(s, r) {
			defer p.streams.track(r)()
			peers.ServeHTTP(w, r)
			return
		}
		// A member that got 403 would take itself for removed, and stop.
		w.Header().Set("Connection", "close")
		http.Error(w, refusal.Error(), http.StatusUnauthorized)
	})
}

// asksAsRemoved reports whether a request is one that etcd answers only with "this member was removed".
func asksAsRemoved(s *etcdserver.EtcdServer, r *http.Request) bool {
	id, err := types.IDFromString(path.Base(r.URL.Path))
	return err == nil && strings.HasPrefix(path.Clean(r.URL.Path), rafthttp.RaftStreamPrefix+"/") && s.IsIDRemoved(uint64(id))
}

// serveClients lets every certificate of the organisation through the handshake, so that the
// answer to each request can say why it is refused.
func (p *ports) serveClients(s *etcdserver.EtcdServer, options []grpc.ServerOption, c Config) {
	p.grpc = v3rpc.Server(s, nil, nil, options...)
	if c.Changes != nil {
		changev1.RegisterChangeServiceServer(p.grpc, c.Changes(p.admitted.local()))
	}
	if c.Grants != nil {
		changev1.RegisterGrantServiceServer(p.grpc, c.Grants(p.admitted.local()))
	}
	changev1.RegisterWitnessServiceServer(p.grpc, &witnessService{admitted: p.admitted, dir: c.Dir})
	directoryv1.RegisterRecoveryServiceServer(p.grpc, backupService{maker: p.admitted.backups})
	if p.admitted.restart != nil {
		directoryv1.RegisterDirectoryServiceServer(p.grpc, restartService{a: p.admitted})
	}
	pages := http.NewServeMux()
	etcdhttp.HandleDebug(pages)
	etcdhttp.HandleVersion(pages, s)
	etcdhttp.HandleMetrics(pages)
	etcdhttp.HandleHealth(s.Logger(), pages, s)
	greet := func(_ *tls.ClientHelloInfo, shown *presented) error { return shown.issued(p.admitted.identity) }
	p.client.serve(p.admitted, []string{"h2", "http/1.1"}, greet, func(w http.ResponseWriter, r *http.Request, refusal error) {
		switch {
		case r.ProtoMajor == 2 && strings.HasPrefix(r.Header.Get("Content-Type"), "application/grpc"):
			if refusal != nil { // gRPC reads and inflates a request before any interceptor sees it
				r.Body = http.MaxBytesReader(w, r.Body, maxRefusedBody)
				r.Header.Del("Grpc-Encoding")
			}
			p.grpc.ServeHTTP(w, r) // the interceptors refuse in gRPC's form
		case refusal != nil:
			http.Error(w, status.Convert(refusal).Message(), http.StatusForbidden)
		default:
			pages.ServeHTTP(w, r)
		}
	})
}

func (p *port) serve(a *admission, protocols []string, greet func(*tls.ClientHelloInfo, *presented) error,
	answer func(w http.ResponseWriter, r *http.Request, refusal error),
) {
	p.mu.Lock() // closeRefused already runs
	p.open = map[net.Conn]*connection{}
	p.mu.Unlock()
	p.server.ConnContext, p.server.ConnState = p.opened, p.changed
	p.server.ReadHeaderTimeout = greetWithin
	p.server.HTTP2 = &http.HTTP2Config{MaxConcurrentStreams: maxStreams}
	p.server.MaxHeaderBytes = maxHeader
	p.server.ErrorLog = log.New(newHTTPLog(a.log), "", 0)
	p.server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		shown, refusal := p.judge(r)
		if refusal == nil {
			requestlimit.Admit(r)
		}
		answer(w, r.WithContext(context.WithValue(r.Context(), presentedKey{}, shown)), refusal)
	})
	requestlimit.Guard(&p.server)
	config := &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		return &tls.Config{
			MinVersion: tls.VersionTLS12, NextProtos: protocols, SessionTicketsDisabled: true,
			Certificates: []tls.Certificate{*a.identity.Certificate()},
			ClientAuth:   tls.RequireAnyClientCert,
			VerifyConnection: func(s tls.ConnectionState) error {
				return greet(hello, &presented{chain: s.PeerCertificates, at: time.Now()})
			},
		}, nil
	}}
	// Serve returns when the listener is closed, and waits out every other error of Accept.
	p.served.Go(func() { _ = p.server.Serve(tls.NewListener(new(requestlimit.Lobby).Listener(p.listener), config)) })
}

func (p *port) opened(ctx context.Context, conn net.Conn) context.Context {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.open[conn] = &connection{Conn: conn}
	return context.WithValue(ctx, connectionKey{}, p.open[conn])
}

func (p *port) changed(conn net.Conn, state http.ConnState) {
	if state == http.StateClosed || state == http.StateHijacked {
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.open, conn)
	}
}

// judge returns the chain behind a request, and why its holder is refused.
func (p *port) judge(r *http.Request) (*presented, error) {
	c := r.Context().Value(connectionKey{}).(*connection)
	p.mu.Lock()
	if c.shown == nil {
		c.shown = &presented{chain: r.TLS.PeerCertificates, at: time.Now()}
	}
	shown := c.shown
	p.mu.Unlock()
	return shown, p.refuse(r.Context(), shown)
}

// closeRefused closes the connections of holders who are refused. A stream would otherwise run
// on, and a client that has a new certificate would never show it.
func (p *port) closeRefused(ctx context.Context, now time.Time) {
	p.mu.Lock()
	used := slices.DeleteFunc(slices.Collect(maps.Values(p.open)), func(c *connection) bool { return c.shown == nil })
	p.mu.Unlock()
	for _, c := range used {
		if p.refuse(ctx, c.shown) == nil {
			c.refusedSince = time.Time{}
			continue
		}
		if c.refusedSince.IsZero() {
			c.refusedSince = now
		}
		if now.Sub(c.refusedSince) >= p.grace(c.shown) {
			_ = c.Conn.(*tls.Conn).NetConn().Close() // TLS would wait to say goodbye
		}
	}
}

// stop gives the requests that are under way some time to finish.
func (p *port) stop(within time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), within)
	defer cancel()
	_ = p.server.Shutdown(ctx)
	_ = p.server.Close()
	_ = p.listener.Close() // it may never have been served
	p.served.Wait()
}

func (p *ports) stopClients() {
	p.client.stop(2 * time.Second)
	if p.grpc != nil {
		p.grpc.Stop()
	}
}

// httpLog takes the log of net/http, which has refused handshakes and the panics of handlers.
type httpLog struct{ log *zap.Logger }

// newHTTPLog logs only a few lines a minute, because a refused peer tries ten times a second.
func newHTTPLog(to *zap.Logger) httpLog {
	return httpLog{to.WithOptions(zap.WrapCore(func(core zapcore.Core) zapcore.Core {
		return zapcore.NewSamplerWithOptions(core, time.Minute, 10, 0)
	}))}
}

func (h httpLog) Write(line []byte) (int, error) {
	text, ok := strings.CutPrefix(strings.TrimSpace(string(line)), "http: TLS handshake error from ")
	if strings.Contains(text, "panic serving") {
		h.log.Error("etcd_request_panicked", zap.String("error", text))
	}
	from, why, _ := strings.Cut(text, ": ")
	if hungUp := why == "EOF" || strings.HasPrefix(why, "read tcp") || strings.HasPrefix(why, "write tcp"); ok && !hungUp {
		h.log.Warn("etcd_connection_refused", zap.String("from", from), zap.String("error", why))
	}
	return len(line), nil
}

// endpoint is the URL at which clients are served.
func (p *ports) endpoint() string { return fmt.Sprintf("https://%s", p.client.listener.Addr()) }
