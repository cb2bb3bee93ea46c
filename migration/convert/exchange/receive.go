package exchange

import (
	"net/netip"
	"slices"
	"strings"
	"time"

	"go4.org/netipx"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/postroad/postroad/migration/convert"
	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// receiveConnectors makes a virtual server of each connector that clients outside Exchange use.
func (c *conversion) receiveConnectors(server string) error {
	hasFrontend := slices.ContainsFunc(c.objects[receiveConnector], func(o *object) bool { return o.is("TransportRole", "FrontendTransport") })
	for _, o := range c.objects[receiveConnector] {
		v := &directoryv1.VirtualServer{Bindings: bindings(o)}
		switch {
		case !o.is("Server", server):
			c.NotNeeded(o.String()+" on "+o.text("Server"), "It belongs to another server. Convert that one with --from.")
		case o.is("Enabled", "false"):
			c.NotNeeded(o.String(), "It is disabled.")
		case hasFrontend && isInternal(o, v.Bindings):
			c.NotNeeded(o.String(), "It carries mail between the services of Exchange.")
		default:
			if err := c.receiveConnector(o, v); err != nil {
				return err
			}
		}
	}
	return nil
}

// isInternal recognises the three connectors that Exchange 2013 and later install for themselves.
func isInternal(o *object, bindings []string) bool {
	port := strings.Join(bindings, "")
	frontend := o.is("TransportRole", "FrontendTransport")
	return (frontend && port == ":717" || !frontend && (port == ":2525" || port == ":465")) &&
		!o.has("PermissionGroups", "AnonymousUsers") && !o.has("AuthMechanism", "ExternalAuthoritative")
}

func (c *conversion) receiveConnector(o *object, v *directoryv1.VirtualServer) error {
	clients, err := clientsOf(o, v)
	if err != nil {
		return err
	}
	comment := origin(o)
	if slices.ContainsFunc(v.Bindings, func(b string) bool { return b[0] != ':' }) {
		comment += "\nThe host must have the IP address in bindings."
	}
	name := c.Add(o.text("Name"), comment, v)
	c.listeners = append(c.listeners, v)
	if c.sender == nil || len(v.Clients) == 0 && slices.Contains(v.Bindings, ":25") {
		c.sender = v
	}
	c.converted(o, "bindings and clients of "+name, "Bindings", "RemoteIPRanges")
	if err := c.access(o, v, name, clients); err != nil {
		return err
	}
	c.dialogue(o, v, name)
	c.limits(o, v, name)
	c.rest(o,
		excuse{"Server TransportRole EnableAuthGSSAPI ExtendedProtectionPolicy SuppressXAnonymousTls ProxyEnabled AdvertiseClientSettings " +
			"ServiceDiscoveryFqdn MaxAcknowledgementDelay MaxLocalHopCount LiveCredentialEnabled LongAddressesEnabled OrarEnabled",
			"These concern Exchange's own services, and details of Windows authentication."},
		excuse{"ConnectionTimeout MaxInboundConnection MaxInboundConnectionPercentagePerSource MaxLogonFailures MaxProtocolErrors MaxHeaderSize " +
			"MaxHopCount TarpitInterval AuthTarpitInterval",
			"Postroad protects itself with limits of its own; see `postroadctl explain virtualserver.limits`."},
		excuse{"SizeEnabled EnhancedStatusCodesEnabled", "Postroad always announces its size limit and gives enhanced status codes."})
	return nil
}

// bindings joins "0.0.0.0:25" and "[::]:25" to ":25", so that connectors of one port share it.
func bindings(o *object) (list []string) {
	for _, text := range o.list("Bindings") {
		i := strings.LastIndexByte(text, ':')
		host, err := netip.ParseAddr(strings.Trim(text[:max(i, 0)], "[]")) // Exchange 2010 writes ":::25"
		binding := text[max(i, 0):]
		if err != nil {
			o.fail("Bindings", "a list of addresses with ports")
			return nil
		} else if host.Is4() && !host.IsUnspecified() {
			binding = host.String() + binding
		} else if !host.IsUnspecified() {
			binding = "[" + host.String() + "]" + binding
		}
		if !slices.Contains(list, binding) {
			list = append(list, binding)
		}
	}
	if len(list) == 0 {
		o.fail("Bindings", "a list of addresses with ports")
	}
	return list
}

// clientsOf sets the clients of v, and returns their addresses. The ranges stay apart, because the
// narrowest one decides between connectors. A connector for all of IPv4 becomes the default of its port.
func clientsOf(o *object, v *directoryv1.VirtualServer) (*netipx.IPSet, error) {
	var all netipx.IPSetBuilder
	everybody := false
	for _, text := range o.list("RemoteIPRanges") {
		r, err := convert.ParseRange(text)
		if err != nil {
			o.fail("RemoteIPRanges", "a list of IP addresses, networks and ranges")
			return nil, o.err
		}
		all.AddRange(r)
		everybody = everybody || convert.FormatRange(r) == "0.0.0.0/0"
		v.Clients = append(v.Clients, convert.FormatRange(r))
	}
	if len(v.Clients) == 0 {
		o.fail("RemoteIPRanges", "a list of IP addresses, networks and ranges")
	}
	if o.err != nil {
		return nil, o.err
	}
	if everybody {
		v.Clients = nil
	}
	return all.IPSet()
}

// dialogue converts what the connector says and takes in SMTP.
func (c *conversion) dialogue(o *object, v *directoryv1.VirtualServer, name string) {
	if fqdn := strings.ToLower(o.text("Fqdn")); strings.Contains(fqdn, ".") && !strings.HasPrefix(fqdn, strings.ToLower(o.text("Server"))+".") {
		v.Fqdn = fqdn
		c.converted(o, "fqdn of "+name, "Fqdn")
	} else if fqdn != "" {
		c.NotNeeded(o.setting("Fqdn"), "It is the old server's own name. The new server greets with its own.")
	}
	banner := strings.TrimSpace(strings.TrimPrefix(o.text("Banner"), "220"))
	if first, rest, _ := strings.Cut(banner, " "); strings.Contains(first, ".") {
		banner = rest // the host name comes from fqdn
	}
	v.Greeting = banner
	c.converted(o, "greeting of "+name, "Banner")

	p := &directoryv1.ProtocolPolicy{StrictHello: o.is("RequireEHLODomain", "true")}
	read := []string{"RequireEHLODomain", "BareLinefeedRejectionEnabled"}
	for _, e := range [][2]string{{"PipeliningEnabled", "PIPELINING"}, {"DeliveryStatusNotificationEnabled", "DSN"}, {"EightBitMimeEnabled", "8BITMIME"},
		{"ChunkingEnabled", "CHUNKING"}, {"BinaryMimeEnabled", "BINARYMIME"}, {"SmtpUtf8Enabled", "SMTPUTF8"}} {
		read = append(read, e[0])
		if o.is(e[0], "false") {
			p.Without = append(p.Without, e[1])
		}
	}
	if !o.is("BareLinefeedRejectionEnabled", "true") {
		p.LineEnds = directoryv1.LinePolicy_LINE_POLICY_REPAIR // Exchange takes bare line feeds by default, and Postroad does not
	}
	if proto.Size(p) > 0 {
		v.Protocol = p
	}
	c.converted(o, "protocol of "+name, read...)

	c.defaultDomain(o, v, name)
	if o.is("ProtocolLoggingLevel", "Verbose") {
		v.ProtocolLog = &directoryv1.ProtocolLog{Enabled: true}
		c.converted(o, "protocolLog of "+name, "ProtocolLoggingLevel")
	}
	if o.is("RequireTLS", "true") {
		v.Tls = &directoryv1.ServerTLS{Required: true}
		c.converted(o, "tls.required of "+name, "RequireTLS")
	}
	if !o.is("TlsCertificateName", "") {
		c.NotPossible(o.setting("TlsCertificateName"), "The export has no keys, so clients see the node's internal certificate.",
			"Export the certificate as PEM files and set tls.certificateFile and tls.keyFile, or use tls.acme.")
	}
	if !o.is("TlsDomainCapabilities", "") {
		c.NotPossible(o.setting("TlsDomainCapabilities"),
			"Clients get no rights from their certificate, so mail from Microsoft 365 counts as mail from outside.",
			"If the cloud sends its outbound mail through this server, switch that off in the tenant first.")
	}
}

// defaultDomain converts the domain that completes addresses without one. Newer versions of Exchange give the
// name of an accepted domain, and that name need not be the domain itself.
func (c *conversion) defaultDomain(o *object, v *directoryv1.VirtualServer, name string) {
	text := o.text("DefaultDomain")
	if text == "" {
		return
	}
	domain := parseDomain(text).domain
	for _, accepted := range c.objects[acceptedDomain] {
		if accepted.is("Name", text) {
			domain = parseDomain(accepted.text("DomainName")).domain
		}
	}
	if mail.CheckDomain(domain) != nil || !strings.Contains(domain, ".") {
		c.NotPossible(o.setting("DefaultDomain = "+text), "The files have no accepted domain of that name, so addresses without a domain are refused.",
			"Export Get-AcceptedDomain too, or set oldDevices.senderDomain and oldDevices.recipientDomain of "+name+".")
		return
	}
	v.OldDevices = &directoryv1.OldDevices{SenderDomain: domain, RecipientDomain: domain}
	c.converted(o, "oldDevices.senderDomain and oldDevices.recipientDomain of "+name, "DefaultDomain")
}

func (c *conversion) limits(o *object, v *directoryv1.VirtualServer, name string) {
	l := &directoryv1.InboundLimits{
		MaxMessageSize:           o.size("MaxMessageSize"),
		MaxRecipients:            o.number("MaxRecipientsPerMessage"),
		MaxConnectionsPerAddress: o.number("MaxInboundConnectionPerSource"),
	}
	if o.is("MaxInboundConnectionPerSource", "Unlimited") {
		l.MaxConnectionsPerAddress = convert.UnlimitedConnections
	}
	if d := o.duration("ConnectionInactivityTimeout"); d > 10*time.Minute { // a shorter one only frees connections sooner
		l.Timeout = durationpb.New(d)
	}
	if proto.Size(l) > 0 {
		v.Limits = l
	}
	c.converted(o, "limits of "+name, "MaxMessageSize", "MaxRecipientsPerMessage", "MaxInboundConnectionPerSource", "ConnectionInactivityTimeout")

	n, source := o.number("MessageRateLimit"), o.text("MessageRateSource")
	limit := func(per directoryv1.RateLimitKey, word string) {
		if n > 0 && (source == word || source == "All") {
			v.RateLimits = append(v.RateLimits, &directoryv1.RateLimit{Per: per, Messages: n, Period: durationpb.New(time.Minute)})
			c.converted(o, "rateLimits of "+name, "MessageRateLimit", "MessageRateSource")
		}
	}
	limit(directoryv1.RateLimitKey_RATE_LIMIT_KEY_CLIENT, "IPAddress")
	limit(directoryv1.RateLimitKey_RATE_LIMIT_KEY_ACCOUNT, "User")
}
