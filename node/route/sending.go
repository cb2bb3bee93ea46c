package route

import (
	"cmp"
	"strconv"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/routing"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

// Sending describes the settings with which the servers of a configuration would send over each connector (a configured
// route for mail). It needs no routing table, and does not say which connector mail would actually take.
type Sending struct {
	config *directory.Configuration
	// settingsOf lists the settings of a virtual server that concern sending. A virtual server is an SMTP listener, and
	// also holds the settings with which its server sends.
	settingsOf func(directory.VirtualServer) []document.Setting
}

// NewSending returns the Sending of a configuration.
func NewSending(config *directory.Configuration) *Sending {
	read := document.SenderSettings()
	return &Sending{
		config:     config,
		settingsOf: func(virtualServer directory.VirtualServer) []document.Setting { return read(virtualServer.Spec) },
	}
}

// By returns a function that lists how one server sends over a connector. The zero GUID stands for mail that uses no
// connector. The list has the next hop and its options, and then the settings of the virtual server. The function caches
// those settings, and is not safe for concurrent use.
func (s *Sending) By(server directory.Server) func(connector mail.GUID) []document.Setting {
	// This snapshot has just enough to build hops as that server would.
	asServer := &snapshot{
		common:   common{config: s.config},
		self:     server,
		outbound: outboundByConnector(s.config, server.Name, s.config.NamingVirtualServers()),
		table:    routing.Build(routing.Topology{}),
	}
	settingsByVirtualServer := make(map[mail.GUID][]document.Setting)
	return func(connector mail.GUID) []document.Setting {
		hop := asServer.sampleHop(connector)
		if _, cached := settingsByVirtualServer[hop.VirtualServer]; !cached {
			virtualServer, _ := s.config.VirtualServerByGUID(hop.VirtualServer)
			settingsByVirtualServer[hop.VirtualServer] = s.settingsOf(virtualServer)
		}
		if s.config.VerifiesForPassword(server.Name, hop) {
			hop.Options.TLS = mail.TLSVerified
		}
		return append([]document.Setting{
			{Field: "virtualServer", Value: cmp.Or(hop.VirtualServerName, "none")},
			{Field: "nextHop", Value: hop.Name},
			{Field: "tls", Value: describeTLS(hop.Options)},
			{Field: "account", Value: describeAccount(hop.Options)},
			{Field: "useHelo", Value: strconv.FormatBool(hop.Options.UseHELO)},
		}, settingsByVirtualServer[hop.VirtualServer]...)
	}
}

// sampleHop returns a typical hop over a connector, or without a connector for the zero GUID. For a connector between
// routing groups, the hop has only a name and a virtual server.
func (s *snapshot) sampleHop(connector mail.GUID) mail.Hop {
	const placeholderDomain = "DNS" // This word takes the place of the domain in the name of a hop to MX hosts.
	dest := mail.Destination{Place: mail.PlaceForeign, Type: directory.TypeSMTP, Domain: placeholderDomain}
	if connector.IsZero() {
		return s.withoutConnector(dest, "")
	}
	if _, ok := s.config.RoutingGroupConnectorByGUID(connector); ok {
		hop := mail.Hop{Name: "the other group"}
		s.outboundFor(connector).setVirtualServer(&hop)
		return hop
	}
	return s.viaConnector(dest, routing.Decision{Via: routing.GUID(connector)})
}

// describeAccount says how this server authenticates on a hop: its account, and any use of OAuth or a client certificate.
func describeAccount(options mail.HopOptions) string {
	text := cmp.Or(options.Account, "none")
	if options.OAuth != nil {
		text += ", by OAuth"
	}
	if certificate := options.Certificate; certificate != nil {
		text += ", with the client certificate " + cmp.Or(certificate.CertificateFile, certificate.ACMEName)
	}
	return text
}

// describeTLS names the TLS policy of a hop. Implicit TLS has no fallback to plain text, so it counts at least as required.
func describeTLS(options mail.HopOptions) string {
	if options.ImplicitTLS {
		return describeTLSPolicy(max(options.TLS, mail.TLSRequired)) + ", implicit"
	}
	return describeTLSPolicy(options.TLS)
}

// describeTLSPolicy returns the word that the configuration uses for a TLS policy.
func describeTLSPolicy(policy mail.TLSPolicy) string {
	switch policy {
	case mail.TLSNone:
		return "none"
	case mail.TLSRequired:
		return "required"
	case mail.TLSVerified:
		return "verified"
	}
	return "opportunistic"
}
