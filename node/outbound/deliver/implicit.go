package deliver

import (
	"context"
	"crypto/tls"
	"errors"
	"strings"
	"time"

	"github.com/postroad/postroad/node/mail"
)

// errNotImplicit asks connect for another try with STARTTLS. Some hosts greet in the clear on
// port 465, among them Exchange.
var errNotImplicit = errors.New("the host does not begin with TLS")

// implicitTLS says whether the connection begins with the handshake (RFC 8314 section 3.3). Only
// connections to smart hosts do: if the hop asks for it, or on port 465 unless TLS is off or the host greets in the clear.
func (p *peer) implicitTLS() bool {
	o := &p.hop.Options
	byPort := strings.HasSuffix(p.at.address, ":465") && o.TLS != mail.TLSNone && !p.at.greetsInClear
	return p.at.smart && (o.ImplicitTLS || byPort)
}

// beginWithTLS runs the handshake before the greeting. Mail never goes in the clear instead.
func (a *Agent) beginWithTLS(ctx context.Context, p *peer, limit time.Duration) error {
	p.hop.Options.TLS = max(p.hop.Options.TLS, mail.TLSRequired)
	conf, _, err := a.tlsFor(p)
	if err != nil {
		return err
	}
	p.askedNames = p.namesAskedBy(conf)
	a.resume(p, conf)
	err = a.handshake(ctx, p, conf, false, limit)
	var failed *ConnectError
	switch {
	case !errors.As(err, &failed) || !errors.As(err, new(tls.RecordHeaderError)):
	case p.hop.Options.ImplicitTLS:
		failed.Outcome.Text = errNotImplicit.Error() + " on this port; remove implicitTls, or correct the port"
	default:
		return errNotImplicit
	}
	return err
}

// withPlainCure suggests `tls: none` for a host without TLS, if TLS was required only because the port is 465.
// The end of the text is short, because link state keeps only that part.
func (p *peer) withPlainCure(e *ConnectError) *ConnectError {
	if p.at.mayBePlain {
		e.Outcome.Text += ": no TLS on port 465; set `tls: none`"
		e.fix.Steps = "port 465 stands for TLS. To send to this host in the clear, set `tls: none` in the connector, or below outbound in the virtual server"
	}
	return e
}
