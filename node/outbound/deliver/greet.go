package deliver

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/node/cluster/cutoff"
	"github.com/postroad/postroad/node/mail"
)

// Statuses of the opening dialog (RFC 3463 section 3.8, RFC 5248).
var (
	statusSecurity    = mail.Status{Class: 4, Subject: 7}
	statusCredentials = mail.Status{Class: 4, Subject: 7, Detail: 8}
	statusNeedTLS     = mail.Status{Class: 4, Subject: 7, Detail: 10}
	statusNoMailHere  = mail.Status{Class: 5, Subject: 3, Detail: 2} // RFC 7504 section 5
)

// greet runs the opening dialog: greeting, EHLO, STARTTLS, EHLO, AUTH, as the
// hop asks. With implicit TLS the handshake comes first instead.
func (a *Agent) greet(ctx context.Context, p *peer) error {
	limit := p.limits.Greeting
	implicit := p.implicitTLS()
	if implicit {
		p.phase = PhaseTLS
		if err := a.beginWithTLS(ctx, p, limit); err != nil {
			return err
		}
	}
	p.phase = PhaseGreeting
	r, err := p.await(limit)
	if err != nil {
		return err
	}
	if r.class() != 2 {
		return greetingRefused(p, r)
	}
	p.maskedGreeting = isMaskedGreeting(r)
	p.phase = PhaseHello
	if err := a.hello(p, limit); err != nil {
		return err
	}
	if !implicit {
		p.phase = PhaseTLS
		if err := a.secure(ctx, p, limit); err != nil {
			return err
		}
	}
	p.phase = PhaseHello
	if err := a.checkLoop(p); err != nil {
		return err
	}
	if p.hop.Options.NodeOnly && !p.node {
		return refuse(mail.Defer(statusSecurity, "the host is no node of this organisation, and a rule does not let the mail leave over this connector"))
	}
	if p.hop.Options.RequireTLS && !p.ext.requireTLS {
		return refuse(mail.Fail(statusRequireTLS, "the host does not offer REQUIRETLS, which the sender asked for"))
	}
	if p.staysOnHost() {
		p.protection = mail.NoNetwork
	}
	a.noteSize(&p.receiver)
	p.phase = PhaseAuth
	if err := a.authenticate(ctx, p, limit); err != nil {
		return err
	}
	return p.unasked()
}

// greetingRefused returns the error for a negative greeting. Only 521 from an MX host is permanent,
// because that host never takes mail (RFC 7504 section 3). A 554 may concern only this client or this
// hour. A refusal by a smart host defers the mail, because an administrator can configure another one.
func greetingRefused(p *peer, r *reply) *ConnectError {
	if r.code == 521 && p.hop.Kind == mail.HopMX && !p.at.smart {
		return refusedBy(mail.Failed, statusNoMailHere, "the host takes no mail at all", r)
	}
	return refusedBy(mail.Deferred, mail.StatusNoAnswer, "the host greets with a refusal", r)
}

// hello sends LHLO, EHLO, or HELO where the connector says so or the host does
// not know EHLO (RFC 5321 section 3.2).
func (a *Agent) hello(p *peer, limit time.Duration) error {
	p.ext = extensions{}
	verb := "EHLO"
	if p.hop.Kind == mail.HopLMTP {
		verb = "LHLO" // RFC 2033 section 4.1
	}
	if verb == "LHLO" || !p.hop.Options.UseHELO {
		r, err := p.ask(limit, "%s %s", verb, a.nameFor(p))
		if err != nil {
			return err
		}
		if r.class() == 2 {
			p.ext = parseExtensions(r)
			p.name = firstWord(r)
			return nil
		}
		if r.class() != 5 || verb == "LHLO" {
			return refusedBy(mail.Deferred, mail.StatusNoAnswer, "the host refuses "+verb, r)
		}
	}
	r, err := p.ask(limit, "HELO %s", a.nameFor(p))
	switch {
	case err != nil:
		return err
	case r.class() == 5:
		// The status is 5.5.0, because the host does not speak the protocol at all.
		return refusedBy(mail.Failed, mail.StatusProtocol, "the host refuses EHLO and HELO", r)
	case r.class() != 2:
		return refusedBy(mail.Deferred, mail.StatusNoAnswer, "the host refuses HELO", r)
	}
	p.name = firstWord(r)
	return nil
}

// nameFor returns our name for EHLO. Outside hosts get the name that the virtual server sets.
func (a *Agent) nameFor(p *peer) string {
	if p.node || p.hop.Kind == mail.HopNode || p.hop.Kind == mail.HopLMTP {
		return a.opts.Hostname
	}
	return p.set.Hostname
}

func firstWord(r *reply) string {
	word, _, _ := strings.Cut(printable(r.line(0)), " ")
	return word
}

// checkLoop fails with 5.3.5 if the next hop is this node itself. A node is recognised by its certificate,
// and an outside host by its EHLO name. LMTP hosts may share our name.
func (a *Agent) checkLoop(p *peer) error {
	alike := p.name != "" && (strings.EqualFold(p.name, a.opts.Hostname) || strings.EqualFold(p.name, p.set.Hostname))
	if !p.self && !(alike && p.outside()) {
		return nil
	}
	return refuse(mail.Fail(mail.StatusLoopsToSelf, fmt.Sprintf(
		"the next hop calls itself %s, which is this server: mail would loop back to where it is", p.name)))
}

// secure runs STARTTLS as the hop's TLS policy, DANE or MTA-STS demand.
func (a *Agent) secure(ctx context.Context, p *peer, limit time.Duration) error {
	stranger, must, err := a.tlsFor(p)
	if err != nil {
		return err
	}
	p.askedNames = p.namesAskedBy(stranger)
	conf := a.tlsForMember(p, stranger)
	if conf == nil {
		return nil
	}
	// A node always offers STARTTLS, so only something on the path can have removed it. HELO has no STARTTLS.
	if !must && conf != stranger && p.set.NodesNeedTLS && !p.hop.Options.UseHELO {
		must, p.tlsForNode = true, true
	}
	demand := &p.at.demand
	if demand.proof != "" {
		a.demandProof(p, conf)
		must = must || demand.binding()
	}
	if !p.ext.startTLS {
		const missing = string(phrase.NoSTARTTLS)
		if demand.binding() {
			return p.unprovenWithoutTLS(missing)
		}
		if p.hop.Options.RequireTLS {
			return p.explainNoTLS(refuse(mail.Fail(statusRequireTLS, missing+", and the sender asked for REQUIRETLS")))
		}
		if must {
			return p.explainNoTLS(refuse(mail.Defer(statusNeedTLS, missing+", which is required here")))
		}
		return nil
	}
	// Without TLS, a node cannot recognise us and would refuse to relay. The mail waits instead.
	must = must || conf != stranger && !p.hop.Travel.IsZero()
	plain := !must && !p.needsAccount() // a password is never sent in the clear
	if plain {
		if a.unreliable.brokenTLS.holds(p.at.address, a.opts.Clock()) {
			return nil
		}
		limit = min(limit, plainAfter)
	}
	r, err := p.ask(limit, "STARTTLS")
	if err != nil {
		if demand.binding() && !errors.As(err, new(*ConnectError)) {
			return demand.handshakeFailed(err)
		}
		return orPlain(plain, err)
	}
	if r.class() != 2 {
		if demand.binding() && r.code != 421 {
			return p.unprovenWithoutTLS(fmt.Sprintf("the host refuses STARTTLS (%s)", r.keep()))
		}
		if must {
			return p.explainNoTLS(refusedBy(mail.Deferred, statusNeedTLS, "the host refuses STARTTLS, which is required here", r))
		}
		// Some hosts hang up after that reply. Another EHLO finds that out before mail is sent.
		return orPlain(plain, a.hello(p, limit))
	}
	if p.in.br.Buffered() > 0 {
		// An attacker on the path may have injected these bytes (RFC 3207 section 4.2). An honest host
		// sends nothing here.
		return protocolError("replies in the clear after STARTTLS was agreed on")
	}
	if conf == stranger && p.outside() {
		a.resume(p, conf)
	}
	if err := a.handshake(ctx, p, conf, plain, limit); err != nil {
		return err
	}
	err = a.hello(p, limit)
	var refusal *ConnectError
	// With TLS 1.3, a server's objection to the handshake arrives only after it (RFC 8446 section 4.4.4).
	// So a connection that breaks here counts as a failed handshake.
	return orPlain(plain && !errors.As(err, &refusal), err)
}

// tlsForMember returns the TLS settings for a connector that may lead to one of our nodes. Nodes relay for
// each other only after mutual TLS, so the settings accept a node's certificate and show ours. Any other
// certificate is judged by stranger, the settings for outside hosts. If stranger is nil, only a node gets
// TLS.
func (a *Agent) tlsForMember(p *peer, stranger *tls.Config) *tls.Config {
	if !p.hop.Options.Joins || a.opts.Members == nil {
		return stranger
	}
	conf := a.opts.Members.TLSFor(p.name)
	if conf == nil {
		return stranger
	}
	admits := conf.VerifyConnection
	conf.VerifyConnection = func(s tls.ConnectionState) error {
		err := admits(s)
		switch {
		case err == nil:
			p.node = true
			p.self = a.opts.Members.IsSelf(s)
			p.nodeName = s.PeerCertificates[0].Subject.CommonName
			return nil
		case a.opts.Connections.Withdrawn(s.PeerCertificates) != nil:
			return fmt.Errorf("%w: %w", errWithdrawn, err)
		case stranger == nil:
			return fmt.Errorf("%w: %w", errPlainNext, err)
		}
		p.verified = !stranger.InsecureSkipVerify
		return verifyHost(stranger, s)
	}
	if stranger != nil {
		conf.MinVersion = stranger.MinVersion
	}
	return conf
}

// errWithdrawn keeps mail from a node whose certificate is withdrawn, even if an outside host would be
// accepted.
var errWithdrawn = errors.New("the host is no longer a node of this organization")

// verifyHost checks a server's certificate as crypto/tls would with these settings.
func verifyHost(conf *tls.Config, s tls.ConnectionState) error {
	if conf.InsecureSkipVerify {
		if conf.VerifyConnection != nil { // see [verifyNames]
			return conf.VerifyConnection(s)
		}
		return nil
	}
	opts := x509.VerifyOptions{Roots: conf.RootCAs, DNSName: conf.ServerName, Intermediates: x509.NewCertPool()}
	for _, c := range s.PeerCertificates[1:] {
		opts.Intermediates.AddCert(c)
	}
	if _, err := s.PeerCertificates[0].Verify(opts); err != nil {
		return &tls.CertificateVerificationError{UnverifiedCertificates: s.PeerCertificates, Err: err}
	}
	return nil
}

// plainAfter limits the wait for STARTTLS and the handshake when TLS is opportunistic. After it, the mail
// is sent in the clear.
const plainAfter = time.Minute

// orPlain marks an error so that connect tries again without STARTTLS, if plain allows that.
func orPlain(plain bool, err error) error {
	if err == nil || !plain {
		return err
	}
	return fmt.Errorf("%w: %w", errPlainNext, err)
}

// handshake encrypts the stream; plain says whether mail may go in the clear if that fails.
func (a *Agent) handshake(ctx context.Context, p *peer, conf *tls.Config, plain bool, limit time.Duration) error {
	if err := p.socket.SetDeadline(time.Now().Add(limit)); err != nil {
		return orPlain(plain, err)
	}
	under := &cutoff.Conn{Conn: p.wire.Conn}
	if p.at.classicHello {
		conf = withoutPostQuantum(conf)
	}
	conn := tls.Client(under, conf)
	stop := a.watchHello(p)
	err := conn.HandshakeContext(ctx)
	stop(err == nil)
	p.tap.Handshake(conn, err)
	if err != nil {
		if errors.Is(err, errWithdrawn) {
			e := refuse(mail.Defer(statusSecurity, err.Error()))
			e.Err = err
			return e
		}
		if !p.at.smallPackets && a.lostPackets(p, err) {
			return errSmallPacketsNext
		}
		if p.resumption.offered {
			return errFullHandshake
		}
		if ctx.Err() == nil && a.mayRejectPostQuantum(p, conn, err) {
			return errClassicNext
		}
		if p.mayLackSuites(conn, err) {
			return errWeakNext
		}
		if failed := p.at.demand.handshakeFailed(err); failed != nil {
			return failed
		}
		if plain || errors.Is(err, errPlainNext) {
			return orPlain(true, err)
		}
		text := "the TLS handshake failed: " + err.Error()
		if p.hop.Kind == mail.HopNode {
			text = fmt.Sprintf("the host did not prove to be %s: %v", p.hop.Name, err)
		}
		o := mail.Defer(statusSecurity, text)
		var forged *tls.CertificateVerificationError
		if p.hop.Options.RequireTLS && p.hop.Kind != mail.HopNode && errors.As(err, &forged) {
			// RFC 8689 section 4.2.1: a wrong certificate is a permanent failure, unlike a broken
			// connection.
			o = mail.Fail(statusRequireTLS, "the sender asked for REQUIRETLS, and "+text)
		}
		e := refuse(o)
		e.Err = err
		return e
	}
	p.wire.Conn = conn
	p.node = p.node || p.hop.Kind == mail.HopNode
	if p.node {
		under.Watch(a.opts.Connections, conn.ConnectionState().PeerCertificates)
	}
	p.tls = true
	p.verified = p.node || p.verified || !conf.InsecureSkipVerify || p.hop.Options.TLS == mail.TLSVerified
	p.protection = p.protectionAfter(conn.ConnectionState())
	p.wrap()
	return nil
}

// tlsFor returns the TLS settings for a peer, and whether TLS is required. With nil settings, TLS is not
// used.
func (a *Agent) tlsFor(p *peer) (*tls.Config, bool, error) {
	if p.hop.Kind == mail.HopNode {
		if a.opts.NodeTLS != nil {
			if conf := a.opts.NodeTLS(p.hop.Server); conf != nil {
				return conf, true, nil
			}
		}
		return nil, false, refuse(mail.Defer(statusSecurity, "this node has no certificate with which to talk to "+p.hop.Name))
	}
	conf := &tls.Config{MinVersion: tls.VersionTLS12}
	if a.opts.TLS != nil {
		conf = a.opts.TLS.Clone()
	}
	conf.ServerName = strings.TrimSuffix(p.at.host, ".")
	if p.at.weakSuites {
		conf.CipherSuites = allSuites()
	}
	if c := p.hop.Options.Certificate; c != nil && (p.hop.Options.TLS != mail.TLSNone || p.hop.Options.RequireTLS) {
		if err := a.present(c, conf); err != nil {
			return nil, false, err
		}
	}
	if p.hop.Options.RequireTLS {
		if p.hop.Kind == mail.HopMX && !p.at.smart && !p.at.demand.vouched {
			// RFC 8689 section 4.2.1: what DNS says of the mail host needs DNSSEC or MTA-STS to
			// be believed. Without them only a certificate of the domain itself counts.
			conf.ServerName = p.hop.Domain
		}
		return conf, true, nil
	}
	if p.verifiesForPassword() {
		conf.ServerName = p.trustedName()
		return conf, true, nil
	}
	switch p.hop.Options.TLS {
	case mail.TLSNone:
		return nil, false, nil
	case mail.TLSVerified:
		if names := wantedNames(p); names != nil {
			verifyNames(conf, names)
		}
		return conf, true, nil
	}
	// Without DANE or a policy there is no name worth verifying; encryption alone
	// defeats the passive listener (RFC 7435).
	conf.InsecureSkipVerify = true
	return conf, p.hop.Options.TLS == mail.TLSRequired, nil
}
