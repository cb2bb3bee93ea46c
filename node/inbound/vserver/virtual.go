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
	"github.com/postroad/postroad/node/border/policy"
	"github.com/postroad/postroad/node/border/winauth"
	"github.com/postroad/postroad/node/inbound/smtpd"
	"github.com/postroad/postroad/node/inbound/w3clog"
	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/ldap"
)

// virtual is one running virtual server: its rules, the engine, and the
// listeners that feed it. Its fields but the atomic ones belong to the Set's lock.
type virtual struct {
	deps          Deps
	metrics       *metrics
	name          string
	log           *zap.Logger
	rules         atomic.Pointer[rules]
	engine        *smtpd.Server
	guard         *smtpd.AuthGuard // the node's
	nodes         nodeAddresses
	unknownFields []filter.Field // that a rehearsal does not know of its client
	supposed      *suppositions  // nil except in [Inquire]
	policies      policy.Client
	patient       patientClients
	// These belong to the node too, and are nil in a rehearsal.
	rates     *rates
	passwords *ldap.Passwords
	windows   *winauth.Acceptor

	listeners          map[string]*socket             // by binding
	applied            directory.VirtualServer        // the settings that hold
	bound              atomic.Pointer[[]boundAddress] // listeners, for sessions
	certs              *certificates                  // own ones; nil: the node's
	acme               []string                       // host names with certificates by ACME
	startTLS           bool                           // is offered
	certFault          error                          // why they could not be read again
	logFault           error                          // why there is no protocol log
	reportedWriteFault string                         // what the status says of one that cannot be written

	api            map[string]*apiListener // by binding
	apiCertificate atomic.Pointer[func(*tls.ClientHelloInfo) (*tls.Certificate, error)]

	protocolLog    atomic.Pointer[w3clog.Log]
	protocolConfig w3clog.Config // of protocol
	outbound       atomic.Pointer[outboundLog]
}

// close ends what outlives connections.
func (v *virtual) close() {
	v.closeLog(v.protocolLog.Swap(nil))
	v.closeOutbound()
	v.policies.Close()
}

// boundAddress is where a binding listens.
type boundAddress struct {
	binding string
	at      netip.AddrPort
}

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

// prepare reads the settings. Nothing changes before apply is called; on an error there
// is nothing to apply.
func (v *virtual) prepare(settings directory.VirtualServer, conf *directory.Configuration) (apply func(), err error) {
	r := newRules(settings, conf)
	c := r.engineConfig(settings.Spec)
	certs, err := v.certificatesOf(settings.Spec.GetTls())
	if err != nil {
		return nil, err
	}
	var acme []string
	if v.deps.ACME != nil {
		acme = conf.ACMENames(settings.Spec)
	}
	c.TLS, c.AuthGuard = v.tlsConfig(certs, acme), v.guard
	if c.TLS != nil && settings.Spec.GetTls().GetOnlyTls13() {
		c.TLS = c.TLS.Clone()
		c.TLS.MinVersion = tls.VersionTLS13
	}
	if c.TLS == nil && len(settings.Spec.GetApi().GetBindings()) > 0 {
		return nil, errors.New("api: needs TLS, but this node has no certificate; write tls.certificateFile and tls.keyFile")
	}
	if c.Old, err = v.oldDevicesConfig(r.oldDevices, r.fqdn, certs, acme); err != nil {
		return nil, err
	}
	c.Tap, c.VirtualServer = v.deps.Inbound, v.name
	c.Provisional = v.deps.Provisional
	if r.strict {
		c.ConnectionsOf = v.connectionsPerClient(r, c, conf)
	}
	return func() {
		if certs != v.certs {
			v.certs, v.certFault = certs, nil
		}
		v.acme = acme
		v.apiCertificate.Store(new(v.certificateFor(certs, acme)))
		v.startTLS = c.TLS != nil && !r.implicitTLS && c.Without&smtpd.ExtSTARTTLS == 0
		v.applied = settings
		// Rules hold for open connections from their next command on, what the engine
		// keeps for new connections.
		v.rules.Store(r)
		v.engine.SetConfig(c)
		v.updateProtocolLogs(settings.Spec.GetProtocolLog())
	}, nil
}

// certificatesOf are the virtual server's own, those in use if they are the same; nil:
// it has none.
func (v *virtual) certificatesOf(s *directoryv1.ServerTLS) (*certificates, error) {
	files := filesOf(s)
	switch {
	case len(files) == 0 && v.deps.TLS == nil && (s.GetRequired() || s.GetImplicit()):
		return nil, errors.New("tls: is required, but this node has no certificate; write tls.certificateFile and tls.keyFile")
	case len(files) == 0:
		return nil, nil
	case v.certs != nil && slices.Equal(v.certs.files, files):
		return v.certs, nil
	}
	return loadCertificates(files)
}

// tlsConfig asks clients for a certificate but requires none: nodes show
// theirs, and only AUTH EXTERNAL looks at it.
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

// certificateFor shows nodes, which trust no other, the cluster's certificate,
// and everybody else one of the virtual server's own as soon as it has one.
func (v *virtual) certificateFor(own *certificates, acme []string) func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	cluster := v.deps.TLS
	return func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
		if all := v.ownCertificates(own, acme); cluster == nil || len(all) > 0 && !v.deps.ForNode(hello) {
			return chooseCertificate(all, hello), nil
		}
		if cluster.GetCertificate != nil {
			return cluster.GetCertificate(hello)
		}
		return &cluster.Certificates[0], nil
	}
}

// clientOf is what is known of a client before it has said anything.
func (v *virtual) clientOf(c *smtpd.Conn) client {
	ip := c.ClientIP()
	h := &hostLookup{ctx: c.Context(), dns: v.deps.Resolver, ip: ip}
	// Who may forward connections has looked, and would have found the same.
	if f := c.Forwarded(); f.Name != "" || f.NameUnavailable {
		h.done, h.verifiedName = true, mail.DomainKey(f.Name)
		h.reverseName = h.verifiedName
	}
	return client{ip: ip, host: h, supposed: v.supposed}
}

func (v *virtual) NewSession(c *smtpd.Conn) (smtpd.Session, error) {
	s := newSession(v, c)
	if s.rules().answersVRFY {
		return verifyingSession{s}, nil
	}
	return s, nil
}

// bindingAt is the binding that a connection came in by; "" if it was closed
// meanwhile.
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

// publishBindings tells sessions of a change of the listeners.
func (v *virtual) publishBindings() {
	var list []boundAddress
	for b, l := range v.listeners {
		if at, err := netip.ParseAddrPort(l.addressOf(b).String()); err == nil {
			list = append(list, boundAddress{b, at})
		}
	}
	v.bound.Store(&list)
}
