package route

import (
	"cmp"
	"hash/fnv"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// sender is what a virtual server says of sending.
type sender struct {
	guid      mail.GUID
	name      string
	named     bool // by the connector
	smartHost string
	options   mail.HopOptions
	perLink   int
	direct    bool // before the smart host
	implicit  bool // TLS to the smart host
	creds     *directoryv1.OutboundCredentials
}

// senders are those of a server over all connectors that name one for it, and under
// the zero GUID the one that sends all else.
func senders(conf *directory.Configuration, server string) map[mail.GUID]*sender {
	all := make(map[mail.GUID]*sender)
	self, _ := conf.Server(server)
	v, _ := conf.SendsAs(server)
	all[mail.GUID{}] = newSender(v, self)
	for _, connector := range connectorGUIDs(conf) {
		if v, named := conf.SendsOver(connector, server); named {
			s := newSender(v, self)
			s.named = true
			all[mail.GUID(connector)] = s
		}
	}
	return all
}

func newSender(v directory.VirtualServer, self directory.Server) *sender {
	spec := v.Spec
	o := spec.GetOutbound()
	out := &sender{
		guid:      v.GUID,
		name:      v.Name,
		smartHost: spec.GetSmartHost(),
		perLink:   int(o.GetMaxConnectionsPerLink()),
		direct:    o.GetDirectFirst(),
		implicit:  o.GetImplicitTls(),
		creds:     o.GetCredentials(),
	}
	out.options = mail.HopOptions{TLS: tlsPolicy(o.GetTls()), Port: int(o.GetPort()), MaxConnections: out.perLink}
	out.options.Settings = digest(o, cmp.Or(spec.GetFqdn(), self.Spec.GetFqdn()))
	return out
}

// digest changes with every outbound setting, except the limits: the scheduler applies those to
// open connections itself.
func digest(o *directoryv1.Outbound, fqdn string) uint64 {
	rest := new(directoryv1.Outbound)
	proto.Merge(rest, o)
	rest.MaxConnections, rest.MaxConnectionsPerLink, rest.MaxConnectionsPerDomain, rest.Sites = 0, 0, 0, nil
	b, _ := proto.MarshalOptions{Deterministic: true}.MarshalAppend([]byte(fqdn), rest) // it was read from this form
	h := fnv.New64a()
	h.Write(b)
	return h.Sum64()
}

// sender is the virtual server by which mail leaves over a connector; over none, with
// the zero GUID.
func (v *view) sender(connector mail.GUID) *sender {
	if s, ok := v.senders[connector]; ok {
		return s
	}
	return v.senders[mail.GUID{}]
}

// sends notes on a hop who sends.
func (by *sender) sends(h *mail.Hop) { h.VirtualServer, h.VirtualServerName = by.guid, by.name }

// smtpOptions are the connector's settings; what it leaves open is the virtual
// server's.
func (by *sender) smtpOptions(s *directoryv1.SMTPConnector) mail.HopOptions {
	o := by.options
	if s.GetTls() != directoryv1.TLSPolicy_TLS_POLICY_UNSPECIFIED {
		o.TLS = tlsPolicy(s.GetTls())
	} else if s.GetCredentials().GetOauth() != nil {
		o.TLS = mail.TLSVerified // The virtual server's policy was not chosen with a token in mind.
	}
	o.UseHELO, o.ImplicitTLS, o.CertificateNames = s.GetUseHelo(), s.GetImplicitTls(), s.GetCertificateNames()
	signIn(&o, s.GetCredentials())
	o.Certificate = directory.ClientCertificate(s)
	if o.Certificate != nil && len(s.GetSmartHosts()) > 0 && s.GetTls() == directoryv1.TLSPolicy_TLS_POLICY_UNSPECIFIED {
		o.TLS = max(o.TLS, mail.TLSRequired) // In the clear, the smart host would take us for a stranger.
	}
	o.IPv4Only = o.Certificate == nil && s.GetPreset() == directoryv1.ConnectorPreset_CONNECTOR_PRESET_MICROSOFT365_CONNECTOR
	o.AmazonSES = s.GetPreset() == directoryv1.ConnectorPreset_CONNECTOR_PRESET_AMAZON_SES
	detect(&o, s.GetDetection())
	return o
}

// signIn sets the account and its password or token.
func signIn(o *mail.HopOptions, cr *directoryv1.OutboundCredentials) {
	o.Account, o.PasswordFile, o.OAuth = cr.GetUser(), cr.GetPasswordFile(), directory.OAuth(cr)
	if o.OAuth != nil && o.TLS == mail.TLSOpportunistic {
		o.TLS = mail.TLSVerified // Whoever intercepts a token can use it (RFC 7628 section 5).
	}
}

// detect sets the glitch retries. In HopOptions 0 leaves them to the queue's
// default, so none is -1.
func detect(o *mail.HopOptions, d *directoryv1.Detection) {
	t := directory.Detection(d)
	o.Glitch, o.GlitchWait = t.GlitchRetries, t.GlitchInterval
	if o.Glitch == 0 {
		o.Glitch = -1
	}
}

func tlsPolicy(p directoryv1.TLSPolicy) mail.TLSPolicy {
	switch p {
	case directoryv1.TLSPolicy_TLS_POLICY_NONE:
		return mail.TLSNone
	case directoryv1.TLSPolicy_TLS_POLICY_REQUIRED:
		return mail.TLSRequired
	case directoryv1.TLSPolicy_TLS_POLICY_VERIFIED:
		return mail.TLSVerified
	}
	return mail.TLSOpportunistic
}
