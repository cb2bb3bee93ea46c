package gossip

import (
	"crypto/tls"
	"net"

	"google.golang.org/grpc/credentials"

	"github.com/postroad/postroad/node/mail"
	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
)

// Forwarder shares the gossip port and the keep-alives, see package forward.
type Forwarder interface {
	// TLSFor returns the settings for a client that asks for forwarding, and nil for all others.
	TLSFor(*tls.ClientHelloInfo) *tls.Config
	// Take takes over a connection that was made with those settings, and returns false for any other.
	Take(conn, socket net.Conn, state tls.ConnectionState) bool
	Tell(peer mail.GUID, k *linkstatev1.Keepalive)
	Hear(peer mail.GUID, k *linkstatev1.Keepalive)
}

func (c *Config) portCredentials() credentials.TransportCredentials {
	if c.Forwarder == nil {
		return c.Connections.Credentials(c.ServerTLS)
	}
	config := c.ServerTLS.Clone()
	config.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) { return c.Forwarder.TLSFor(hello), nil }
	return sharedPort{c.Connections.Credentials(config), c.Forwarder}
}

// sharedPort keeps the forwarder's connections away from gRPC, because TLS has not checked their certificates.
type sharedPort struct {
	credentials.TransportCredentials
	forwarder Forwarder
}

func (p sharedPort) ServerHandshake(socket net.Conn) (net.Conn, credentials.AuthInfo, error) {
	conn, info, err := p.TransportCredentials.ServerHandshake(socket)
	if t, ok := info.(credentials.TLSInfo); ok && err == nil && p.forwarder.Take(conn, socket, t.State) {
		return nil, nil, credentials.ErrConnDispatched
	}
	return conn, info, err
}

func (p sharedPort) Clone() credentials.TransportCredentials { return p }
