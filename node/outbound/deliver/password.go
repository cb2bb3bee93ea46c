package deliver

import (
	"crypto/tls"
	"errors"
	"strings"

	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/cure"
)

// verifiesForPassword reports whether the host must have a valid certificate because the hop's password is meant for it. That also
// holds for a check that does not authenticate. A host that DANE verifies needs no other proof.
func (p *peer) verifiesForPassword() bool {
	byDANE := p.at.demand.proof == ProofDANE && p.at.demand.vouched
	return p.set.VerifyForPassword && p.takesLogin() && !byDANE
}

// trustedName returns the name that the certificate must have. A forged MX record must not choose it, so an MX host's own name counts
// only if it lies below the name that was looked up, or if DNSSEC or MTA-STS confirms it.
func (p *peer) trustedName() string {
	host, asked := mail.DomainKey(p.at.host), mail.DomainKey(p.nextHop())
	if p.at.secureMX || p.at.demand.vouched || strings.HasSuffix(host, "."+asked) {
		return host
	}
	return asked
}

// explainUnverified adds the fix if the host's certificate has kept the password from it.
func (a *Agent) explainUnverified(p *peer, c *ConnectError) {
	_, invalid := errors.AsType[*tls.CertificateVerificationError](c.Err)
	if !invalid || !p.verifiesForPassword() || p.hop.Options.RequireTLS {
		return
	}
	// The text reaches senders, so only the fix names objects.
	c.withCure(string(phrase.PasswordNeedsVerified)).fix = cure.UnverifiedHost(a.opts.Place, p.hop.ConnectorName, p.set.VirtualServer)
}
