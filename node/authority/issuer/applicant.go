package issuer

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
)

// AdmitApplicant decides whether this node may forward a client without a valid node certificate to the issuer, and
// to nothing else. The client needs the proof of a token, or a host's certificate that may have expired but is not
// revoked. The result is the name of its Server.
func (i *Issuer) AdmitApplicant(s tls.ConnectionState, tokenProof []byte) (server string, err error) {
	if len(tokenProof) > 0 {
		return i.checkProof(s, tokenProof)
	}
	name, err := i.cfg.Identity.VerifyLapsed(s.PeerCertificates)
	if err != nil {
		return "", err
	}
	if !name.Role.IsHost() {
		return "", fmt.Errorf("%s %s: connections are forwarded only for nodes and etcd members", name.Role, name.Name)
	}
	if _, exists := i.cfg.Configuration().Server(name.Name); !exists {
		return "", fmt.Errorf("%s is not a Server of the organisation", name.Name)
	}
	return name.Name, nil
}

// ServeForwarded answers the petition of a forwarded connection, and closes it. Unlike the admin port, it offers no admin API.
func (i *Issuer) ServeForwarded(raw net.Conn) {
	defer raw.Close()
	conn := tls.Server(raw, &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if config := i.TLSFor(hello); config != nil {
			return config, nil
		}
		return nil, errors.New("the client has no petition")
	}})
	ctx, cancel := context.WithTimeout(context.Background(), greetWithin)
	defer cancel()
	if conn.HandshakeContext(ctx) == nil {
		i.Serve(conn, conn.ConnectionState())
	}
}
