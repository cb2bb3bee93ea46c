package vserver

import (
	"crypto/tls"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync/atomic"

	"go.uber.org/zap"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/inbound/policy"
	"github.com/postroad/postroad/node/inbound/smtpd"
	"github.com/postroad/postroad/node/inbound/w3clog"
	"github.com/postroad/postroad/node/inbound/winauth"
	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/ldap"
)

// This file has one running virtual server, which is an SMTP listener with its own rules, and applies new settings to
// it. The Set runs all virtual servers of a node, which is one server of the cluster. A binding is a configured
// listening address, such as ":25".

// virtual is one running virtual server. It is the backend of its protocol engine, which speaks SMTP. The Set's lock
// guards the plain fields that an update changes, and sessions read the atomic ones.
type virtual struct {
	deps    Deps
	metrics *metrics
	name    string
	log     *zap.Logger
	rules   atomic.Pointer[rules]
	engine  *smtpd.Server
	// guard counts failed sign-ins for the whole node.
	guard *smtpd.AuthGuard
	// nodes has the addresses from which other nodes have signed in.
	nodes nodeAddresses
	// unknownFields are the facts that a simulated dialogue lacks. There are none for real clients.
	unknownFields []filter.Field
	// supposed is nil except in the simulated dialogues of [Inquire].
	supposed *suppositions
	// reachesCheck is nil except in the replay of a recorded session.
	reachesCheck func(*checkRun, *check)
	policies     policy.Client
	// patient has the clients that have passed the pregreet test.
	patient patientClients
	// These three are shared by the whole node, and are nil in a simulated dialogue.
	rates     *rates
	passwords *ldap.Passwords
	windows   *winauth.Acceptor

	// listeners has the socket of each binding.
	listeners map[string]*socket
	// applied has the settings that are in effect, which are older than the configuration if the new ones have failed.
	applied directory.VirtualServer
	// outdated is true while applied is older than the configuration.
	outdated atomic.Bool
	// bound has the addresses of listeners, for sessions to read without the lock.
	bound atomic.Pointer[[]boundAddress]
	// certs has the certificates from the virtual server's own files, or is nil.
	certs *certificates
	// acme has the host names whose certificates come by ACME.
	acme []string
	// startTLS is true if STARTTLS is offered.
	startTLS bool
	// certFault is why certs could not be reloaded or are not valid now.
	certFault error
	// logFault is why a protocol log could not be opened.
	logFault error
	// reportedWriteFault is the text of the protocol logs' write error when it was last polled.
	reportedWriteFault string

	// api has the listener of each binding of the mail API.
	api            map[string]*apiListener
	apiCertificate atomic.Pointer[func(*tls.ClientHelloInfo) (*tls.Certificate, error)]

	protocolLog atomic.Pointer[w3clog.Log]
	// protocolConfig is the configuration with which protocolLog was opened.
	protocolConfig w3clog.Config
	outbound       atomic.Pointer[outboundLog]
}

// close closes the protocol logs and the connections to policy services, after the last session has ended.
func (v *virtual) close() {
	v.closeLog(v.protocolLog.Swap(nil))
	v.closeOutbound()
	v.policies.Close()
}

// boundAddress is a binding with the address and port at which it really listens.
type boundAddress struct {
	binding string
	at      netip.AddrPort
}

// newVirtual returns a virtual server without settings or sockets. prepare gives it settings.
func newVirtual(deps Deps, m *metrics, guard *smtpd.AuthGuard, name string) *virtual {
	v := &virtual{
		deps:    deps,
		metrics: m,
		guard:   guard,
		name:    name,
		log:     deps.Logger.With(zap.String("virtual_server", name)),
	}
	v.engine = smtpd.New(smtpd.Config{}, v, v.log)
	return v
}

// prepare reads new settings and loads their certificates. The running virtual server does not change until apply is
// called, so the Set can still give the settings up if their sockets cannot be opened.
func (v *virtual) prepare(settings directory.VirtualServer, conf *directory.Configuration) (apply func(), err error) {
	r := newRules(settings, conf)
	certs, err := v.certificatesOf(settings.Spec.GetTls())
	if err != nil {
		return nil, err
	}
	var acme []string
	if v.deps.ACME != nil {
		acme = conf.ACMENames(settings.Spec)
	}
	c, err := v.fullEngineConfig(r, settings.Spec, certs, acme)
	if err != nil {
		return nil, err
	}
	c.ConnectionsOf = v.connectionsPerClient(r, c, conf)
	return func() {
		if certs != v.certs {
			v.certs = certs
			v.certFault = nil
		}
		v.acme = acme
		v.apiCertificate.Store(new(v.certificateFor(certs, acme)))
		v.startTLS = c.TLS != nil && !r.implicitTLS && c.Without&smtpd.ExtSTARTTLS == 0
		v.applied = settings
		// The rules apply to open connections from their next command on, and the engine's configuration to new ones.
		v.rules.Store(r)
		v.engine.SetConfig(c)
		v.updateProtocolLogs(settings.Spec.GetProtocolLog())
	}, nil
}

// fullEngineConfig returns the protocol engine's configuration, including TLS and the node's dependencies.
func (v *virtual) fullEngineConfig(r *rules, spec *directoryv1.VirtualServer, certs *certificates, acme []string) (smtpd.Config, error) {
	c := r.engineConfig(spec)
	c.TLS = v.tlsConfig(certs, acme)
	if c.TLS != nil && spec.GetTls().GetOnlyTls13() {
		c.TLS = c.TLS.Clone() // It may be the node's, which others share.
		c.TLS.MinVersion = tls.VersionTLS13
	}
	if c.TLS == nil && len(spec.GetApi().GetBindings()) > 0 {
		return c, errors.New("api: needs TLS, but this node has no certificate; write tls.certificateFile and tls.keyFile")
	}
	var err error
	if c.Old, err = v.oldDevicesConfig(r.oldDevices, r.fqdn, certs, acme); err != nil {
		return c, err
	}
	c.MayProxy = v.deps.mayNameClients(v.name, spec.GetProtocol().GetProxyNetworks())
	c.MayXClient = v.deps.mayNameClients(v.name, spec.GetProtocol().GetXclientNetworks())
	if !r.noIntegrated { // Only a virtual server that accepts nodes forwards for them.
		c.Tunnel = v.deps.Forwarder
	}
	c.AuthGuard = v.guard
	c.Tap = v.deps.Inbound
	c.VirtualServer = v.name
	c.Provisional = v.provisional
	return c, nil
}

// provisional says whether refusals have to be temporary, because the settings in effect may not be the wanted ones.
// A client that only the new settings allow must not lose its mail over a missing certificate file.
func (v *virtual) provisional() bool { return v.outdated.Load() || v.deps.Provisional() }

// certificatesOf returns the certificates from the files that the setting tls names, or nil if it names none. It reuses
// the loaded ones if the files are the same. It fails if TLS is required and neither the setting nor the node has a
// certificate.
func (v *virtual) certificatesOf(s *directoryv1.ServerTLS) (*certificates, error) {
	files := filesOf(s)
	needsTLS := s.GetRequired() || s.GetImplicit()
	switch {
	case len(files) == 0 && v.deps.TLS == nil && needsTLS:
		return nil, errors.New("tls: is required, but this node has no certificate; write tls.certificateFile and tls.keyFile")
	case len(files) == 0:
		return nil, nil
	case v.certs != nil && slices.Equal(v.certs.files, files):
		return v.certs, nil
	}
	return loadCertificates(files)
}

// tlsConfig returns the TLS configuration, which is the node's if the virtual server has no certificates of its own.
// Clients are asked for a certificate, but the handshake neither requires nor verifies one. Other nodes show theirs for
// AUTH EXTERNAL.
func (v *virtual) tlsConfig(own *certificates, acme []string) *tls.Config {
	if own == nil && len(acme) == 0 {
		return v.deps.TLS
	}
	return &tls.Config{
		MinVersion:     tls.VersionTLS12, // RFC 8996
		GetCertificate: v.certificateFor(own, acme),
		ClientAuth:     tls.RequestClientCert,
	}
}

// certificateFor returns the function that chooses the certificate for a handshake. Other nodes trust only the cluster,
// so they get the node's certificate. Every other client gets one of the virtual server's own, as soon as there is one.
func (v *virtual) certificateFor(own *certificates, acme []string) func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	cluster := v.deps.TLS
	return func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
		all := v.ownCertificates(own, acme)
		if cluster == nil {
			return chooseCertificate(all, hello), nil
		}
		if len(all) > 0 && !v.deps.ForNode(hello) && !v.deps.ForForwarding(hello) {
			return chooseCertificate(all, hello), nil
		}
		if cluster.GetCertificate != nil {
			return cluster.GetCertificate(hello)
		}
		return &cluster.Certificates[0], nil
	}
}

// clientOf describes the client of a connection before it has signed in. Its host name is looked up only when a rule
// needs it.
func (v *virtual) clientOf(c *smtpd.Conn) client {
	ip := c.ClientIP()
	h := &hostLookup{ctx: c.Context(), dns: v.deps.Resolver, ip: ip}
	// A trusted proxy has already looked the name up, and has passed the result on by XCLIENT.
	if f := c.Forwarded(); f.Name != "" || f.NameUnavailable {
		h.done = true
		h.verifiedName = mail.DomainKey(f.Name)
		h.reverseName = h.verifiedName
	}
	return client{ip: ip, atOwnAddress: v.deps.IsOwnAddress(ip), host: h, supposed: v.supposed}
}

// NewSession implements the engine's backend, and is called when a client says HELO or EHLO.
func (v *virtual) NewSession(c *smtpd.Conn) (smtpd.Session, error) {
	s := newSession(v, c)
	if s.rules().answersVRFY {
		return verifyingSession{s}, nil
	}
	return s, nil
}

// bindingAt returns the binding that serves a connection's local address, and prefers one for exactly that address to a
// wildcard. It returns "" if the binding was closed meanwhile.
func (v *virtual) bindingAt(local net.Addr) string {
	list := v.bound.Load()
	at, err := netip.ParseAddrPort(local.String())
	if err != nil || list == nil {
		return ""
	}
	found := ""
	for _, b := range *list {
		if b.at.Port() != at.Port() {
			continue
		}
		if b.at.Addr().Unmap() == at.Addr().Unmap() {
			return b.binding
		}
		if b.at.Addr().IsUnspecified() {
			found = b.binding
		}
	}
	return found
}

// publishBindings copies the addresses of v.listeners to v.bound, where sessions can read them. It must follow each
// change of the listeners.
func (v *virtual) publishBindings() {
	var list []boundAddress
	for b, l := range v.listeners {
		if at, err := netip.ParseAddrPort(l.addressOf(b).String()); err == nil {
			list = append(list, boundAddress{b, at})
		}
	}
	v.bound.Store(&list)
}
