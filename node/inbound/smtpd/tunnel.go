package smtpd

import (
	"crypto/tls"
	"net"
)

// Tunnel is another protocol that a client can select by ALPN (RFC 7301) in the handshake of STARTTLS.
type Tunnel interface {
	// TLSFor returns the settings for a client that selects the protocol, and nil for all others.
	TLSFor(*tls.ClientHelloInfo) *tls.Config
	// Take takes over a connection that was made with those settings, and returns false for any other.
	// The connection counts towards the server's limits only until Take returns, so that it cannot crowd out mail.
	Take(conn, socket net.Conn, state tls.ConnectionState) bool
}

func allowTunnel(config *tls.Config, tunnel Tunnel) {
	others := config.GetConfigForClient
	config.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if own := tunnel.TLSFor(hello); own != nil || others == nil {
			return own, nil
		}
		return others(hello)
	}
}

// offerToTunnel ends the SMTP session if the handshake has selected the tunnel.
func (c *Conn) offerToTunnel() {
	if c.cfg.Tunnel != nil && c.cfg.Tunnel.Take(c.tls, c.raw, c.tls.ConnectionState()) {
		c.tunnelled, c.broken, c.closed = true, true, true
		c.unused = nil
	}
}
