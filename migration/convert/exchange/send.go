package exchange

import (
	"cmp"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/provider"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// route is one address space of a converted send connector.
type route struct {
	pattern   domainPattern
	cost      int32
	from      *object
	name      string
	connector *directoryv1.SMTPConnector
}

func (c *conversion) sendConnectors() {
	for _, o := range c.objects[sendConnector] {
		if o.is("Enabled", "false") {
			c.NotNeeded(o.String(), "It is disabled.")
		} else {
			c.sendConnector(o)
		}
	}
	if len(c.objects[sendConnector]) > 0 && c.sender != nil && !slices.ContainsFunc(c.routes, func(r route) bool { return r.pattern.domain == "" }) {
		c.sender.ConnectorsOnly, c.sender.DefaultSender = true, true
		c.Converted("The absence of a send connector for *", "connectorsOnly, so mail for other domains does not leave")
	}
}

func (c *conversion) sendConnector(o *object) {
	s := &directoryv1.SMTPConnector{UseHelo: o.is("ForceHELO", "true")}
	var routes []route
	for _, text := range o.list("AddressSpaces") {
		pattern, cost, ok := parseAddressSpace(text)
		if !ok {
			c.NotPossible("The address space "+text+" of "+o.String(), "It is no pattern for SMTP domains, so such mail has no route.",
				"Write the domains that it stands for into addressSpaces, or use a ForeignConnector for another type of address.")
			continue
		}
		routes = append(routes, route{pattern: pattern, cost: cost, from: o, connector: s})
		s.AddressSpaces = pattern.addTo(s.AddressSpaces, cost)
	}
	if len(routes) == 0 {
		c.NotPossible(o.String(), "It has no address space that could be converted, so it was left out.",
			"Write an SMTPConnector by hand if mail still uses it.")
		return
	}
	name := c.Add(o.text("Name"), origin(o), s)
	for _, r := range routes {
		r.name = name
		c.routes = append(c.routes, r)
	}
	if o.is("IsScopedConnector", "true") {
		s.Scope = directoryv1.Scope_SCOPE_ROUTING_GROUP
	}
	if size := o.size("MaxMessageSize"); size > 0 {
		s.Restrictions = &directoryv1.Restrictions{MaxMessageSize: size}
	}
	c.smartHosts(o, s)
	c.channel(o, s, name)
	c.converted(o, "the connector "+name, "AddressSpaces", "DNSRoutingEnabled", "SmartHosts", "Port", "IsScopedConnector", "MaxMessageSize",
		"ForceHELO", "IgnoreSTARTTLS", "RequireTLS", "TlsAuthLevel")
	c.credentials(o, s, name)
	c.outbound(o)
	if len(s.SmartHosts) == 0 && c.sender != nil {
		c.senderSettings().MtaSts = new(false)
		c.Converted("Delivery by MX records", "outbound.mtaSts: false, because Exchange does not follow MTA-STS; remove it to verify the hosts")
	}
	if o.is("CloudServicesMailEnabled", "true") {
		c.NotPossible(o.setting("CloudServicesMailEnabled"),
			"Postroad adds none of Exchange's internal header fields, so Microsoft 365 treats the mail as coming from outside.",
			"Check the distribution groups that accept only internal senders, and the rules that mark outside mail.")
	}
	c.rest(o,
		excuse{"SourceTransportServers SourceRoutingGroup HomeMTA HomeMtaServerId FrontendProxyEnabled",
			"These name Exchange's own servers. The new server sends the mail."},
		excuse{"SmartHostsString IsSmtpConnector ConnectorType Region ErrorPolicies", "These describe the connector to Exchange, and change no route."},
		excuse{"ConnectionInactivityTimeOut SmtpMaxMessagesPerConnection", "Postroad opens and closes its connections by settings of its own."},
		excuse{"ProtocolLoggingLevel", "`postroadctl trace smtp` shows outbound dialogues, and protocolLog.outbound writes them to files."})
}

// parseAddressSpace reads "[LOCAL:]SMTP:pattern;cost".
func parseAddressSpace(text string) (_ domainPattern, cost int32, ok bool) {
	text, costText, _ := strings.Cut(strings.TrimPrefix(strings.ToLower(text), "local:"), ";")
	pattern := parseDomain(strings.TrimPrefix(text, "smtp:"))
	n, err := strconv.ParseInt(cmp.Or(costText, "1"), 10, 32)
	return pattern, int32(n), err == nil && n >= 1 && n <= 100 && pattern.valid()
}

func (c *conversion) smartHosts(o *object, s *directoryv1.SMTPConnector) {
	port := cmp.Or(o.number("Port"), 25)
	if o.is("DNSRoutingEnabled", "true") {
		o.list("SmartHosts") // Exchange ignores them too
		if port != 25 {
			c.NotPossible(o.setting("Port"), "The MX hosts are called on port 25.", "Name the hosts with their port in smartHosts.")
		}
		return
	}
	for _, host := range o.list("SmartHosts") {
		host = strings.ToLower(strings.Trim(host, "[]"))
		if port == 25 && provider.IsTenantHost(host) && o.is("RequireTLS", "true") {
			s.Preset = directoryv1.ConnectorPreset_CONNECTOR_PRESET_MICROSOFT365_CONNECTOR
		}
		if _, err := netip.ParseAddr(host); err == nil {
			host = "[" + host + "]"
		}
		if port != 25 {
			host += ":" + strconv.Itoa(int(port))
		}
		s.SmartHosts = append(s.SmartHosts, host)
	}
	switch len(s.SmartHosts) {
	case 0:
		o.fail("SmartHosts", "a list of hosts")
	case 1:
	default:
		s.SmartHostOrder = directoryv1.SmartHostOrder_SMART_HOST_ORDER_EVEN // Exchange takes them in turn
	}
}

// channel converts what the connector asks of TLS.
func (c *conversion) channel(o *object, s *directoryv1.SMTPConnector, name string) {
	level := o.text("TlsAuthLevel")
	switch {
	case o.is("SmartHostAuthMechanism", "BasicAuthRequireTLS"), o.is("RequireTLS", "true") && strings.HasSuffix(level, "Validation"):
		s.Tls = directoryv1.TLSPolicy_TLS_POLICY_VERIFIED
	case o.is("RequireTLS", "true"):
		s.Tls = directoryv1.TLSPolicy_TLS_POLICY_REQUIRED
	case o.is("IgnoreSTARTTLS", "true"):
		s.Tls = directoryv1.TLSPolicy_TLS_POLICY_NONE
	}
	c.certificateNames(o, s, name)
	if !o.is("TlsCertificateName", "") {
		c.NotPossible(o.setting("TlsCertificateName"),
			"The export has no keys, so no client certificate is presented. A host that recognises you by it will refuse the mail.",
			"Export the certificate as PEM files and name them in clientCertificate, or get a new one with ACME.")
	}
}

// certificateNames converts the name that Exchange looks for in the certificate of the next host.
func (c *conversion) certificateNames(o *object, s *directoryv1.SMTPConnector, name string) {
	wanted := parseDomain(o.text("TlsDomain"))
	isOther := func(host string) bool {
		return !provider.IsTenantHost(host) || !domainPattern{wanted.domain, true}.covers(parseDomain(host))
	}
	switch {
	case !o.is("TlsAuthLevel", "DomainValidation") || s.Tls != directoryv1.TLSPolicy_TLS_POLICY_VERIFIED:
		if !o.is("TlsDomain", "") {
			c.NotNeeded(o.setting("TlsDomain"), "Exchange uses it only with RequireTLS and the TlsAuthLevel DomainValidation.")
		}
	case len(s.SmartHosts) > 0 && !slices.ContainsFunc(s.SmartHosts, isOther):
		c.NotNeeded(o.setting("TlsDomain"), "With tls: verified, the certificate must be valid for the smart host's own name, which is in that domain.")
	case o.is("TlsDomain", "") && len(s.SmartHosts) == 0:
		s.CertificateNames = []string{"nexthop"} // Exchange looks for the recipient's domain then.
	case mail.CheckDomain(wanted.domain) != nil:
		c.NotPossible(o.setting("TlsAuthLevel", "TlsDomain"), "TlsDomain names no domain, so the certificate must be valid for the host's own name.",
			"If the certificate has another name, write that into certificateNames of "+name+".")
	default:
		s.CertificateNames = []string{wanted.domain}
		if wanted.subdomains {
			s.CertificateNames = append(s.CertificateNames, "."+wanted.domain)
		}
		c.converted(o, "certificateNames of "+name, "TlsDomain")
	}
}

func (c *conversion) credentials(o *object, s *directoryv1.SMTPConnector, name string) {
	user := o.text("AuthenticationCredential")
	switch mechanism := o.text("SmartHostAuthMechanism"); mechanism {
	case "", "None", "ExternalAuthoritative":
	case "BasicAuth", "BasicAuthRequireTLS":
		s.Preset = directoryv1.ConnectorPreset_CONNECTOR_PRESET_UNSPECIFIED
		s.Tls = cmp.Or(s.Tls, directoryv1.TLSPolicy_TLS_POLICY_OPPORTUNISTIC) // a password alone would make it verified
		s.Credentials = &directoryv1.OutboundCredentials{User: cmp.Or(user, "USER"), PasswordFile: c.PasswordFile(name)}
		c.NotPossible("The password of "+o.String(), "Exchange exports no passwords, so the connector's mail waits.",
			"Write the password into "+s.Credentials.PasswordFile+", and check credentials.user.")
	default:
		c.NotPossible(o.setting("SmartHostAuthMechanism = "+mechanism), "Postroad does not sign in as an Exchange server.",
			"Let the smart host accept mail from the new server's IP address.")
	}
}

// senderSettings returns the outbound settings of c.sender, and makes the server send by them.
func (c *conversion) senderSettings() *directoryv1.Outbound {
	c.sender.DefaultSender = true
	c.sender.Outbound = cmp.Or(c.sender.Outbound, &directoryv1.Outbound{})
	return c.sender.Outbound
}

// outbound converts the settings that Exchange has for each connector and Postroad for the server.
// The first connector that has one decides.
func (c *conversion) outbound(o *object) {
	const cure = "Give the connector a virtual server of its own in localBridgeheads, and set the value in its outbound."
	if helo := strings.ToLower(o.text("Fqdn")); helo != "" {
		if c.sender == nil || mail.CheckDomain(helo) != nil || cmp.Or(c.sender.GetOutbound().GetHeloName(), helo) != helo {
			c.NotPossible(o.setting("Fqdn"), "The connector greets with another name.", cure)
		} else {
			c.senderSettings().HeloName = helo
			c.converted(o, "outbound.heloName, for all connectors", "Fqdn")
		}
	}
	if source, err := netip.ParseAddr(o.text("SourceIPAddress")); err == nil && !source.IsUnspecified() {
		c.NotPossible(o.setting("SourceIPAddress"), "The system chooses the address that mail leaves from.", cure)
	}
}
