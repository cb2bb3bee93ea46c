package cutoff

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/credentials"
)

// Conn lies below TLS, and leaves its set when it is closed.
type Conn struct {
	net.Conn

	mu      sync.Mutex
	closed  bool
	release func()
}

// Watch closes the connection once the chain that the peer has shown is withdrawn.
func (c *Conn) Watch(s *Set, chain []*x509.Certificate) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.closed {
		c.release = s.Watch(chain, func() { _ = c.Conn.Close() })
	}
}

func (c *Conn) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	if c.release != nil {
		c.release()
	}
	return c.Conn.Close()
}

// Credentials is [credentials.NewTLS] for gRPC connections that the set watches.
func (s *Set) Credentials(c *tls.Config) credentials.TransportCredentials {
	return watchedTLS{credentials.NewTLS(c), s}
}

type watchedTLS struct {
	credentials.TransportCredentials
	set *Set
}

func (t watchedTLS) ClientHandshake(ctx context.Context, authority string, raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	return t.handshake(raw, func(c net.Conn) (net.Conn, credentials.AuthInfo, error) {
		return t.TransportCredentials.ClientHandshake(ctx, authority, c)
	})
}

func (t watchedTLS) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	patient := &lingering{Conn: raw}
	conn, info, err := t.handshake(patient, t.TransportCredentials.ServerHandshake)
	patient.shaken.Store(true)
	return conn, info, err
}

// lingering lets a client read why its certificate was refused. In TLS 1.3 the client is already
// sending by then, so an immediate close would reset the connection and hide the alert.
type lingering struct {
	net.Conn
	shaken atomic.Bool
}

const lingerFor = time.Second

func (l *lingering) Close() error {
	if tcp, ok := l.Conn.(*net.TCPConn); ok && !l.shaken.Load() && tcp.CloseWrite() == nil && tcp.SetReadDeadline(time.Now().Add(lingerFor)) == nil {
		_, _ = io.CopyN(io.Discard, tcp, 64<<10)
	}
	return l.Conn.Close()
}

func (t watchedTLS) handshake(raw net.Conn, shake func(net.Conn) (net.Conn, credentials.AuthInfo, error)) (net.Conn, credentials.AuthInfo, error) {
	under := &Conn{Conn: raw}
	conn, info, err := shake(under)
	if secure, ok := info.(credentials.TLSInfo); ok && err == nil {
		under.Watch(t.set, secure.State.PeerCertificates)
	}
	return conn, info, err
}

func (t watchedTLS) Clone() credentials.TransportCredentials {
	return watchedTLS{t.TransportCredentials.Clone(), t.set}
}
