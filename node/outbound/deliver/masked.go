package deliver

import (
	"bytes"

	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/cure"
)

// A firewall that inspects ESMTP, such as Cisco's ASA or PIX, overwrites the greeting with asterisks, and the keywords that it does not
// allow with the letter X. STARTTLS is often among them.

// isMaskedGreeting allows for older firewalls, which leave the digits 2 and 0.
func isMaskedGreeting(r *reply) bool {
	text := r.line(0)
	return len(r.ends) == 1 && bytes.Contains(text, []byte("****")) && len(bytes.Trim(text, "*20 ")) == 0
}

// isMaskedKeyword allows for a last letter that counts the masked keywords, as in XXXXXXXA.
func isMaskedKeyword(keyword string) bool {
	return len(keyword) == len("STARTTLS") && keyword[:len(keyword)-1] == "XXXXXXX"
}

// whyNoTLS returns the likely reason why STARTTLS is missing or refused, as the end of an error, and its fix. Both may be empty.
func (p *peer) whyNoTLS() (ending, fix string) {
	switch {
	case p.maskedGreeting || p.ext.masked:
		return ": " + string(phrase.InspectsESMTP), cure.StopESMTPInspection
	case p.hop.Kind == mail.HopNode || p.tlsForNode:
		return ": " + string(phrase.NodeWithoutTLS), cure.RestoreNodeTLS
	}
	return "", ""
}

// explainNoTLS adds the likely cause and its fix to the error of a connection that needs TLS and cannot start it.
func (p *peer) explainNoTLS(e *ConnectError) *ConnectError {
	ending, fix := p.whyNoTLS()
	if ending == "" {
		return p.withPlainCure(e)
	}
	e.Outcome.Text += ending
	e.fix.Steps = fix
	return e
}

// offerClearText adds the way out if a node behind a connector gets no mail only because STARTTLS is missing or refused.
func (a *Agent) offerClearText(p *peer, c *ConnectError) {
	if p.tlsForNode && c.Outcome.Status == statusNeedTLS {
		c.fix = cure.ClearTextToNode(a.opts.Place, c.fix.Steps, p.hop.ConnectorName)
	}
}

// unprovenWithoutTLS is explainNoTLS for a host whose domain demands TLS.
func (p *peer) unprovenWithoutTLS(text string) *ProofError {
	e := p.at.demand.noSTARTTLS(text)
	ending, _ := p.whyNoTLS()
	e.Text += ending
	return e
}
