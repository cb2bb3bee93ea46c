package deliver

import (
	"crypto/tls"
	"errors"
	"net"
	"strings"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codes"
	"github.com/postroad/postroad/store/secretfile"
)

// present makes a handshake use the connector's client certificate. Without the certificate the mail
// waits, since a provider would refuse it for good.
func (a *Agent) present(c *mail.ClientCertificate, conf *tls.Config) error {
	var pair *tls.Certificate
	if c.ACMEName == "" {
		var err error
		if pair, err = secretfile.KeyPair(c.CertificateFile, c.KeyFile); err != nil {
			problem, fix := secretfile.Explain(err)
			e := refuse(mail.Defer(statusCredentials, "the connector's client certificate cannot be used: "+problem)).
				withCure("put the certificate and its key in place in PEM format, and let the node's user read them")
			e.fix.Steps = fix // It depends on this installation, so it stays out of the outcome.
			return e
		}
	} else if pair, _ = a.opts.ACME(c.ACMEName); pair == nil {
		return refuse(mail.Defer(statusSecurity, "the client certificate for "+c.ACMEName+" has not arrived by ACME yet")).
			withCure("wait for the order, or see the check acme-failing of `postroadctl doctor`")
	}
	// From tls.Config.Certificates, crypto/tls sends nothing unless the host has named the issuer.
	conf.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return pair, nil }
	return nil
}

// RefusedCertificate says whether the last failed dialog with a connector's smart host failed for the client certificate.
// A later success does not change the answer.
func (a *Agent) RefusedCertificate(connector mail.GUID) bool {
	refused, _ := a.refusedCertificates.Load(connector)
	return refused == true
}

// explainCertificate adds the cure if a smart host objects to our certificate, or to its absence.
// With TLS 1.3 the alert comes after the handshake, where it looks like a lost connection. Postfix
// gives a reply instead.
func (p *peer) explainCertificate(c *ConnectError) (objects bool) {
	if !p.at.smart || p.node {
		return false
	}
	text := "the host refuses the client certificate: "
	cure := "give the connector a certificate for client authentication, with its chain, from an authority that the host trusts"
	if p.hop.Options.Certificate == nil {
		text = "the host demands a client certificate: "
		cure = "send through a connector that has clientCertificate"
	}
	if alert, ok := errors.AsType[*net.OpError](c.Err); ok && alert.Op == "remote error" && strings.Contains(alert.Err.Error(), "certificate") {
		c.Outcome.Status = statusSecurity
		c.Outcome.Text = text + alert.Err.Error()
		p.phase = PhaseTLS
	} else if r := c.Outcome.Reply; r == nil || p.phase != PhaseTLS || !codes.Read(*r, 0).Is(codes.ClientCertificate) {
		return false
	}
	_ = c.withCure(cure)
	return true
}
