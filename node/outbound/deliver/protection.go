package deliver

import (
	"crypto/tls"
	"net"
	"net/netip"
	"strings"

	"github.com/postroad/postroad/node/mail"
)

// This file says how a connection is protected, for tracking. It changes no decision about the mail.

// staysOnHost reports whether the mail crosses no network. Other programs on loopback than a content scanner, which returns the
// mail, may be tunnels or relays.
func (p *peer) staysOnHost() bool {
	at, _ := netip.ParseAddrPort(p.at.address)
	return p.at.network == "unix" || at.Addr().IsLoopback() && p.isScanner()
}

// namesAskedBy returns the names of which conf, the result of [Agent.tlsFor], demands one in a certificate of a trusted authority.
// It must be called before [Agent.demandProof] changes conf.
func (p *peer) namesAskedBy(conf *tls.Config) []string {
	switch {
	case conf == nil:
	case !conf.InsecureSkipVerify:
		return []string{conf.ServerName}
	case conf.VerifyConnection != nil: // see [verifyNames]
		return wantedNames(p)
	}
	return nil
}

// protectionAfter describes a successful handshake. Of several checks that have passed, it names the one that the recipient's
// domain has asked for.
func (p *peer) protectionAfter(s tls.ConnectionState) mail.TLS {
	d := &p.at.demand
	host := strings.TrimSuffix(p.at.host, ".")
	// A policy in testing mode lets the handshake succeed although the host has failed it.
	meetsPolicy := d.proof == ProofSTS || d.proof == ProofSTSTesting && p.tolerated == nil
	switch {
	case p.node:
		return mail.Verified(s.Version, mail.VerifiedByCluster, s.PeerCertificates[0].Subject.CommonName)
	case d.vouched && d.proof == ProofDANE: // an unsigned MX record may name an attacker's host, with valid TLSA records
		return mail.Verified(s.Version, mail.VerifiedByDANE, host)
	case d.vouched && meetsPolicy && d.failed == nil:
		return mail.Verified(s.Version, mail.VerifiedByMTASTS, host)
	}
	if name := matchingName(s.PeerCertificates[0], p.askedNames); name != "" {
		return mail.Verified(s.Version, mail.VerifiedByCA, name)
	}
	return mail.Encrypted(s.Version)
}

// turnedProtection describes a connection that the other host has opened. That host has shown a password at most.
func turnedProtection(conn net.Conn) mail.TLS {
	if c, ok := conn.(interface{ ConnectionState() tls.ConnectionState }); ok {
		if s := c.ConnectionState(); s.HandshakeComplete {
			return mail.Encrypted(s.Version)
		}
	}
	return mail.ClearText
}

// noteProtection describes the connection over which Graph has answered. The transport may have replaced it since the last call.
func (c *graphClient) noteProtection(s *tls.ConnectionState) {
	if s == nil || s.Version == c.tlsVersion {
		return
	}
	c.tlsVersion = s.Version
	c.protection = mail.Encrypted(s.Version)
	if len(s.VerifiedChains) > 0 {
		c.protection = mail.Verified(s.Version, mail.VerifiedByCA, c.at.host)
	}
}
