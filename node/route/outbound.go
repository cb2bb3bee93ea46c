package route

import (
	"cmp"
	"hash/fnv"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/provider"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// outboundSettings are the settings with which one virtual server sends mail. A virtual server is mainly an SMTP
// listener, but each server also sends by the settings of one of its virtual servers. A connector (a configured route for
// mail) may name another virtual server for its own mail, and an SMTP connector may override single settings.
type outboundSettings struct {
	virtualServer     mail.GUID // This is zero if the server has no virtual server.
	virtualServerName string
	namedByConnector  bool // A connector has chosen this virtual server explicitly.

	options               mail.HopOptions // These are the options of a hop to outside hosts, without credentials.
	maxConnectionsPerLink int

	// The remaining fields concern the virtual server's own smart host.
	smartHost   string
	directFirst bool // The destination's MX hosts are tried before the smart host.
	implicitTLS bool // Connections to the smart host begin with TLS instead of STARTTLS.
	credentials *directoryv1.OutboundCredentials
}

// outboundByConnector returns the settings of a server for each connector that names a virtual server for it. The zero
// GUID has the server's default settings, which apply to all other mail.
func outboundByConnector(config *directory.Configuration, serverName string, connectors []directory.GUID) map[mail.GUID]*outboundSettings {
	server, _ := config.Server(serverName)
	defaultVirtualServer, _ := config.SendsAs(serverName)
	all := map[mail.GUID]*outboundSettings{{}: newOutboundSettings(defaultVirtualServer, server)}
	for _, connector := range connectors {
		if virtualServer, named := config.SendsOver(connector, serverName); named {
			settings := newOutboundSettings(virtualServer, server)
			settings.namedByConnector = true
			all[mail.GUID(connector)] = settings
		}
	}
	return all
}

// newOutboundSettings reads the settings of a virtual server. The server supplies the host name if the virtual server has
// none of its own.
func newOutboundSettings(virtualServer directory.VirtualServer, server directory.Server) *outboundSettings {
	spec := virtualServer.Spec
	outbound := spec.GetOutbound()
	maxConnections := int(outbound.GetMaxConnectionsPerLink())
	return &outboundSettings{
		virtualServer:     virtualServer.GUID,
		virtualServerName: virtualServer.Name,
		options: mail.HopOptions{
			TLS:            tlsPolicy(outbound.GetTls()),
			Port:           int(outbound.GetPort()),
			MaxConnections: maxConnections,
			Settings:       settingsDigest(outbound, cmp.Or(spec.GetFqdn(), server.Spec.GetFqdn())),
		},
		maxConnectionsPerLink: maxConnections,
		smartHost:             spec.GetSmartHost(),
		directFirst:           outbound.GetDirectFirst(),
		implicitTLS:           outbound.GetImplicitTls(),
		credentials:           outbound.GetCredentials(),
	}
}

// settingsDigest hashes a virtual server's outbound settings and host name. The digest is part of a hop's key, so after a
// change no mail uses a connection that was opened with the old settings. The limits are left out, because the scheduler
// applies them to open connections itself.
func settingsDigest(outbound *directoryv1.Outbound, fqdn string) uint64 {
	withoutLimits := new(directoryv1.Outbound)
	proto.Merge(withoutLimits, outbound)
	withoutLimits.MaxConnections = 0
	withoutLimits.MaxConnectionsPerLink = 0
	withoutLimits.MaxConnectionsPerDomain = 0
	withoutLimits.Sites = nil
	// Marshalling cannot fail, because the settings were unmarshalled from the same form.
	encoded, _ := proto.MarshalOptions{Deterministic: true}.MarshalAppend([]byte(fqdn), withoutLimits)
	hash := fnv.New64a()
	hash.Write(encoded)
	return hash.Sum64()
}

// outboundFor returns the settings for mail over a connector. These are the default settings unless the connector names a
// virtual server.
func (s *snapshot) outboundFor(connector mail.GUID) *outboundSettings {
	if settings, ok := s.outbound[connector]; ok {
		return settings
	}
	return s.defaultOutbound()
}

// defaultOutbound returns the settings for mail that uses no connector.
func (s *snapshot) defaultOutbound() *outboundSettings { return s.outbound[mail.GUID{}] }

// setVirtualServer records in a hop which virtual server sends its mail.
func (o *outboundSettings) setVirtualServer(hop *mail.Hop) {
	hop.VirtualServer = o.virtualServer
	hop.VirtualServerName = o.virtualServerName
}

// optionsFor returns the options of a hop over an SMTP connector. It starts from the virtual server's options, and adds
// the connector's settings. The connector's TLS policy overrides the virtual server's.
func (o *outboundSettings) optionsFor(connector *directoryv1.SMTPConnector) mail.HopOptions {
	options := o.options
	options.UseHELO = connector.GetUseHelo()
	options.ImplicitTLS = connector.GetImplicitTls()
	options.CertificateNames = connector.GetCertificateNames()

	hasOwnTLSPolicy := connector.GetTls() != directoryv1.TLSPolicy_TLS_POLICY_UNSPECIFIED
	if hasOwnTLSPolicy {
		options.TLS = tlsPolicy(connector.GetTls())
	} else if connector.GetCredentials().GetOauth() != nil {
		options.TLS = mail.TLSVerified // The virtual server's policy was not chosen with a token in mind.
	}
	setCredentials(&options, connector.GetCredentials(), connector.GetSmartHosts())

	options.Certificate = directory.ClientCertificate(connector)
	certificateForSmartHost := options.Certificate != nil && len(connector.GetSmartHosts()) > 0
	if certificateForSmartHost && !hasOwnTLSPolicy {
		// Without TLS the smart host would not see the client certificate, and would treat this server as a stranger.
		options.TLS = max(options.TLS, mail.TLSRequired)
	}

	options.Preset = directory.PresetName(connector)
	options.IPv4Only = options.Certificate == nil && provider.Named(options.Preset).NeedsIPv4()
	setGlitchRetries(&options, connector.GetDetection())
	return options
}

// setCredentials replaces the account and its password or OAuth token in the options. With a token, it also turns
// opportunistic TLS into verified TLS, because anybody who intercepts a token can use it (RFC 7628 section 5).
func setCredentials(options *mail.HopOptions, credentials *directoryv1.OutboundCredentials, hosts []string) {
	options.Account = credentials.GetUser()
	options.PasswordFile = credentials.GetPasswordFile()
	options.OAuth = directory.OAuth(credentials, hosts...)
	if options.OAuth != nil && options.TLS == mail.TLSOpportunistic {
		options.TLS = mail.TLSVerified
	}
}

// setGlitchRetries sets how often and how soon a failed connection is retried before the link counts as failed.
func setGlitchRetries(options *mail.HopOptions, detection *directoryv1.Detection) {
	const noRetries = -1 // In HopOptions, 0 selects the queue's default.
	settings := directory.Detection(detection)
	options.Glitch = cmp.Or(settings.GlitchRetries, noRetries)
	options.GlitchWait = settings.GlitchInterval
	options.GlitchChosen = detection.GetGlitchInterval() != nil || settings.GlitchRetries == 0
}

// tlsPolicy converts a configured TLS policy. The default is opportunistic TLS.
func tlsPolicy(policy directoryv1.TLSPolicy) mail.TLSPolicy {
	switch policy {
	case directoryv1.TLSPolicy_TLS_POLICY_NONE:
		return mail.TLSNone
	case directoryv1.TLSPolicy_TLS_POLICY_REQUIRED:
		return mail.TLSRequired
	case directoryv1.TLSPolicy_TLS_POLICY_VERIFIED:
		return mail.TLSVerified
	}
	return mail.TLSOpportunistic
}
