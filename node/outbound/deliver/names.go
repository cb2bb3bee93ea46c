package deliver

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"strings"
)

// nextHop returns the name that was looked up to find the host: a smart host as it is written, or the recipient's domain.
func (p *peer) nextHop() string {
	if p.at.listed != "" {
		return parseHost(p.at.listed, portSMTP).host
	}
	return p.hop.Domain
}

// wantedNames spells out the connector's certificateNames for an endpoint. A leading dot stands for any name below.
func wantedNames(p *peer) (names []string) {
	nextHop := p.nextHop()
	for _, name := range p.hop.Options.CertificateNames {
		switch name {
		case "hostname":
			name = p.at.host
		case "nexthop":
			name = nextHop
		case "dot-nexthop":
			name = "." + nextHop
		}
		names = append(names, strings.ToLower(strings.TrimSuffix(name, ".")))
	}
	return names
}

// verifyNames makes conf accept a trusted certificate for any of the names, in place of one for the host.
func verifyNames(conf *tls.Config, names []string) {
	conf.InsecureSkipVerify = true
	conf.VerifyConnection = func(s tls.ConnectionState) error {
		if err := verifyHost(&tls.Config{RootCAs: conf.RootCAs}, s); err != nil || matchingName(s.PeerCertificates[0], names) != "" {
			return err
		}
		return &tls.CertificateVerificationError{UnverifiedCertificates: s.PeerCertificates,
			Err: fmt.Errorf("the certificate has none of the names that the connector asks for: %s", strings.Join(names, ", "))}
	}
}

// matchingName returns the name by which a certificate meets one of the names, or "" if it meets none.
func matchingName(c *x509.Certificate, names []string) string {
	for _, name := range names {
		if !strings.HasPrefix(name, ".") && c.VerifyHostname(name) == nil {
			return name
		}
		for _, has := range c.DNSNames {
			if strings.HasPrefix(name, ".") && strings.HasSuffix(strings.ToLower(has), name) {
				return has
			}
		}
	}
	return ""
}
