package issuer

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"slices"
	"time"

	"go.uber.org/zap"
	"google.golang.org/protobuf/encoding/protodelim"

	"github.com/postroad/postroad/node/authority/trust"
	issuerv1 "github.com/postroad/postroad/proto/postroad/issuer/v1"
	"github.com/postroad/postroad/store/directory"
)

// TLSFor returns the settings for a client that comes with a petition, and nil for all others. These
// settings check no certificate, so every connection for which [Issuer.Takes] is true must go to
// [Issuer.Serve] and nowhere else.
func (i *Issuer) TLSFor(hello *tls.ClientHelloInfo) *tls.Config {
	if !slices.Equal(hello.SupportedProtos, []string{protocol}) {
		return nil
	}
	// A joining host has only the hash of the root, so it needs the root itself.
	cert := *i.cfg.Identity.Certificate()
	cert.Certificate = slices.Clone(cert.Certificate)
	for _, root := range i.cfg.Identity.Roots() {
		cert.Certificate = append(cert.Certificate, root.Raw)
	}
	return &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: []string{protocol}, Certificates: []tls.Certificate{cert},
		ClientAuth: tls.RequestClientCert, SessionTicketsDisabled: true,
	}
}

// Takes reports whether a connection was made with the settings of [Issuer.TLSFor].
func (i *Issuer) Takes(s tls.ConnectionState) bool { return s.NegotiatedProtocol == protocol }

// Serve answers the one petition of a connection, and closes it.
func (i *Issuer) Serve(conn net.Conn, s tls.ConnectionState) {
	defer conn.Close()
	ctx, cancel := context.WithTimeout(context.Background(), petitionWithin)
	defer cancel()
	_ = conn.SetReadDeadline(time.Now().Add(greetWithin))
	_ = conn.SetWriteDeadline(time.Now().Add(petitionWithin))
	p := new(issuerv1.Petition)
	if (protodelim.UnmarshalOptions{MaxSize: maxPetition}).UnmarshalFrom(bufio.NewReader(conn), p) != nil {
		return
	}
	reply, err := i.answer(ctx, p, s.PeerCertificates)
	if err != nil {
		reply = &issuerv1.Reply{Kind: &issuerv1.Reply_Refusal{Refusal: err.Error()}}
		// Strangers cannot fill the log: they have neither a secret nor a certificate.
		if _, unknown := i.cfg.Identity.VerifyLapsed(s.PeerCertificates); unknown == nil || p.GetJoin() != nil && !errors.Is(err, errUnknownToken) {
			i.cfg.Logger.Warn("certificate_refused", zap.Stringer("client", conn.RemoteAddr()), zap.Error(err))
		}
	}
	_, _ = protodelim.MarshalTo(conn, reply) // a host that misses the reply asks again
}

func (i *Issuer) answer(ctx context.Context, p *issuerv1.Petition, chain []*x509.Certificate) (*issuerv1.Reply, error) {
	switch {
	case p.GetJoin() != nil:
		j, err := i.admit(ctx, p.GetJoin())
		return &issuerv1.Reply{Kind: &issuerv1.Reply_Joined{Joined: j}}, err
	case p.GetEndpoints() != nil:
		return i.endpoints(chain)
	case p.GetRenew() == nil:
		return nil, errors.New("this node does not know that petition; upgrade it")
	}
	_, name := i.cfg.Identity.Issuer()
	if issuer, known := i.cfg.Configuration().Server(name); known && !i.IsIssuer() {
		if _, err := i.cfg.Identity.VerifyLapsed(chain); err == nil {
			return &issuerv1.Reply{Kind: &issuerv1.Reply_Referral{Referral: directory.AdminAddress(issuer.Spec)}}, nil
		}
	}
	renewed, err := i.Renew(ctx, chain)
	return &issuerv1.Reply{Kind: &issuerv1.Reply_Renewed{Renewed: &issuerv1.RenewResponse{Chain: trust.EncodeCertificates(renewed...)}}}, err
}
