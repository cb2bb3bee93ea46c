package httpd

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/requestlimit"
	"github.com/postroad/postroad/node/inbound/smtpd"
)

// Bounds of a connection.
const (
	headerTimeout  = 10 * time.Second // for the TLS handshake, and for the header of a request
	bodyTimeout    = 5 * time.Minute
	answerTimeout  = 15 * time.Minute // includes the body, the filters and the second copy
	idleTimeout    = time.Minute
	maxHeaderBytes = 64 << 10
	maxStreams     = 16        // requests at once over one connection of HTTP/2
	maxUnread      = 256 << 10 // octets that such a connection may send ahead
)

// Binding is what a virtual server contributes to one port.
type Binding struct {
	Engine      *smtpd.Server
	Certificate func(*tls.ClientHelloInfo) (*tls.Certificate, error)
	// Account names the user who has signed in, as the organisation spells the name.
	Account func(*smtpd.Conn) string
	Logger  *zap.Logger
}

// Server serves the connections of one port.
type Server struct {
	http  *http.Server
	tls   *tls.Config
	feed  *feed
	lobby *requestlimit.Lobby
	done  chan struct{}

	handshakes *handshakes
}

type connKey struct{}

// Serve starts a server, which runs until Shutdown.
func (s *Service) Serve(b Binding) *Server {
	errorLog, _ := zap.NewStdLogAt(b.Logger, zap.DebugLevel) // The level is valid. Port scanners would fill a higher one.
	handshakes := &handshakes{binding: b}
	v := &Server{
		handshakes: handshakes,

		feed:  &feed{conns: make(chan net.Conn), closed: make(chan struct{})},
		done:  make(chan struct{}),
		lobby: &s.lobby,
		tls:   &tls.Config{MinVersion: tls.VersionTLS12, GetCertificate: handshakes.certificate, NextProtos: []string{"h2", "http/1.1"}},
		http: &http.Server{
			Handler:           s.handler(b),
			ReadHeaderTimeout: headerTimeout, ReadTimeout: bodyTimeout, WriteTimeout: answerTimeout, IdleTimeout: idleTimeout,
			MaxHeaderBytes: maxHeaderBytes,
			HTTP2:          &http.HTTP2Config{MaxConcurrentStreams: maxStreams, MaxReceiveBufferPerConnection: maxUnread, WriteByteTimeout: idleTimeout},
			ConnContext:    func(ctx context.Context, c net.Conn) context.Context { return context.WithValue(ctx, connKey{}, c) },
			ConnState:      handshakes.changed,
			ErrorLog:       errorLog,
		},
	}
	requestlimit.Guard(v.http)
	go func() {
		defer close(v.done)
		v.http.Serve(v.feed) // It ends only by Shutdown.
	}()
	return v
}

// Take serves a connection on which TLS has not begun, and closes it in the end.
func (v *Server) Take(c net.Conn) {
	noted := &notedConn{Conn: c}
	c = v.lobby.Enter(noted)
	v.handshakes.open.Store(c, &noted.handshake)
	select {
	case v.feed.conns <- tls.Server(c, v.tls):
	case <-v.feed.closed:
		v.handshakes.open.Delete(c)
		c.Close()
	}
}

// Shutdown lets the requests under way finish, and cuts them when ctx ends.
func (v *Server) Shutdown(ctx context.Context) {
	if v.http.Shutdown(ctx) != nil {
		v.http.Close()
	}
	<-v.done
}

// feed is the listener of an http.Server whose connections somebody else accepts.
type feed struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func (f *feed) Accept() (net.Conn, error) {
	select {
	case c := <-f.conns:
		return c, nil
	case <-f.closed:
		return nil, net.ErrClosed
	}
}

func (f *feed) Close() error {
	f.once.Do(func() { close(f.closed) })
	return nil
}

func (f *feed) Addr() net.Addr { return &net.TCPAddr{} }
