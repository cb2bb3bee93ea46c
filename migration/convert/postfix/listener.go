package postfix

import (
	"cmp"
	"math"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/postroad/postroad/migration/convert"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// listener is an smtpd service, and the virtual server that it becomes.
type listener struct {
	view
	name   string
	spec   *directoryv1.VirtualServer
	all    clients // can connect
	signIn bool    // clients can authenticate
	oldTLS bool    // clients could use TLS 1.0 or 1.1

	checks  []checkDraft
	checked audience // may have been refused by one of those checks
}

func (c *converter) convertListeners() {
	if len(c.source.services) == 0 {
		c.Converted("master.cf (not found, so Postfix's standard services are assumed)", "a virtual server on port 25")
		_ = c.source.parse([]byte(standardServices)) // a constant that the tests read
	}
	c.disableServices()
	var drafts drafts
	for _, s := range c.source.services {
		if s.kind != "inet" || s.command != "smtpd" && s.command != "postscreen" {
			continue
		}
		l := &listener{view: view{c, s}, spec: &directoryv1.VirtualServer{}}
		s.used = true
		if s.command == "postscreen" {
			behind := c.source.service(l.get("smtpd_service_name"), "pass")
			l.service = cmp.Or(behind, s)
			if behind != nil {
				behind.used = true
			}
		}
		if port := l.bind(s); port != "" {
			l.name = c.Add(cmp.Or(map[string]string{"25": "smtp", "465": "submissions", "587": "submission"}[port], "port-"+port),
				"From "+s.String()+", with the smtpd settings of main.cf.", l.spec)
			c.Converted(s.String(), "VirtualServer "+l.name)
			c.listeners = append(c.listeners, l)
			l.convert()
			if s.command == "postscreen" && (view{c, s}).screens() {
				postscreen{view{c, s}, l}.convert()
			}
			l.convertRestrictions(&drafts)
		}
	}
	drafts.finish(c)
	if len(c.listeners) == 0 {
		l := &listener{view: c.main, spec: &directoryv1.VirtualServer{State: directoryv1.RunState_RUN_STATE_STOPPED}}
		c.Add("smtp", "Postfix had no SMTP service. This virtual server is stopped, and only holds the settings for sending.", l.spec)
		c.listeners = append(c.listeners, l)
	}
}

// keepSenderChecks turns the default checks of senders off. Postfix refuses its own domains only by a restriction, which
// has become a check or a rule with all its exceptions.
func (c *converter) keepSenderChecks() {
	for _, l := range c.listeners {
		if l.name != "" { // The stand-in for a Postfix without SMTP service has no clients.
			c.KeepSenderChecks(l.spec, false)
		}
	}
}

// disableServices removes the ports that master_service_disable closes.
func (c *converter) disableServices() {
	const name = "master_service_disable"
	if c.main.peekValue(name) != "inet" { // any other value is reported as not converted
		return
	}
	closed := func(s *service) bool { return s != nil && s.kind == "inet" }
	c.source.services = slices.DeleteFunc(c.source.services, closed)
	c.source.settings = slices.DeleteFunc(c.source.settings, func(s *setting) bool { return closed(s.service) })
	c.main.converted(name, "a stopped virtual server")
	c.Step("Postfix listens on no port, and neither does the result. If you have closed the ports only for the switch, remove " + name +
		" from your copy of main.cf and convert again.")
}

const standardServices = `
smtp    inet n - n - - smtpd
smtp    unix - - n - - smtp
relay   unix - - n - - smtp
error   unix - - n - - error
retry   unix - - n - - error
discard unix - - n - - discard
local   unix - n n - - local
virtual unix - n n - - virtual
lmtp    unix - - n - - lmtp
`

// portNumber reads a port, or the name of a mail service. It is empty for anything else.
func portNumber(text string) string {
	if n, err := strconv.ParseUint(text, 10, 16); err == nil && n > 0 {
		return strconv.Itoa(int(n))
	}
	return map[string]string{"smtp": "25", "smtps": "465", "ssmtp": "465", "submissions": "465", "submission": "587"}[strings.ToLower(text)]
}

// bind sets the bindings, and returns the port. It is empty if the service cannot be converted.
func (l *listener) bind(s *service) (port string) {
	hosts := l.main.list("inet_interfaces")
	setting := s.String()
	if i := strings.LastIndexByte(s.name, ':'); i >= 0 {
		hosts = []string{cmp.Or(s.name[:i], "all")}
		port = portNumber(s.name[i+1:])
	} else {
		port = portNumber(s.name)
		setting = l.main.label("inet_interfaces")
	}
	if port == "" {
		l.NotPossible(s.String(), "The converter does not know the port of that name, so nothing listens there.",
			"Write the port's number in your copy of master.cf, and convert again.")
		return ""
	}
	l.all = everybody()
	if protocols := l.main.list("inet_protocols"); len(protocols) == 1 && protocols[0] != "all" {
		l.all = networksOf(map[bool]string{true: "::/0", false: "0.0.0.0/0"}[protocols[0] == "ipv6"])
	}
	var addresses []netip.Addr
	for _, host := range hosts {
		switch network, ok := parseNetwork(host); {
		case host == "all" || ok && network.Addr().IsUnspecified():
			l.spec.Bindings = []string{":" + port}
			l.Converted(setting, "bindings")
			return port
		case host == "loopback-only" || host == "localhost":
			addresses = append(addresses, netip.MustParseAddr("127.0.0.1"), netip.IPv6Loopback())
		case ok && network.IsSingleIP():
			addresses = append(addresses, network.Addr())
		case len(l.source.host.Addresses[host]) > 0:
			addresses = append(addresses, l.source.host.Addresses[host]...)
		default:
			l.NotPossible(setting+", "+host, "This is no IP address, so the virtual server does not listen there.", "Add the address to bindings.")
		}
	}
	addresses = slices.DeleteFunc(addresses, func(a netip.Addr) bool { return !l.all.set.Contains(a) })
	if len(addresses) == 0 {
		addresses = append(addresses, netip.MustParseAddr("127.0.0.1"))
	}
	for _, a := range addresses {
		if binding := net.JoinHostPort(a.String(), port); !slices.Contains(l.spec.Bindings, binding) {
			l.spec.Bindings = append(l.spec.Bindings, binding)
		}
	}
	if !slices.ContainsFunc(addresses, func(a netip.Addr) bool { return !a.IsLoopback() }) {
		l.all = l.all.within(loopback())
	}
	l.Converted(setting, "bindings")
	return port
}

func (l *listener) convert() {
	if name := strings.ToLower(l.get("myhostname")); name != l.host {
		l.spec.Fqdn = name
		l.converted("myhostname", "fqdn")
	}
	if _, text := cutWord(l.get("smtpd_banner")); l.changed("smtpd_banner") && strings.Contains(text, "Postfix") {
		l.NotNeeded(l.label("smtpd_banner"), "The greeting names Postroad in place of Postfix.")
	} else if l.changed("smtpd_banner") {
		l.spec.Greeting = text
		l.converted("smtpd_banner", "greeting")
	}
	l.convertTLS()
	l.convertAuthentication()
	l.convertLimits()
	l.convertProtocol()
	l.convertMilters()
}

// orNil leaves an empty block out of the file.
func orNil[M proto.Message](m M) (none M) {
	if proto.Size(m) == 0 {
		return none
	}
	return m
}

func (l *listener) convertTLS() {
	level := l.level("smtpd_tls_security_level")
	if level != "" && level != "none" && level != "may" { // Postfix takes the stricter levels for this one
		level = "encrypt"
	}
	tls := &directoryv1.ServerTLS{Implicit: l.yes("smtpd_tls_wrappermode")}
	tls.Required = !tls.Implicit && (level == "encrypt" || level == "" && l.yes("smtpd_enforce_tls"))
	if !tls.Implicit && !tls.Required && !l.offersOptionalTLS(level) {
		if l.servers > 1 {
			l.NotNeeded(l.label("smtpd_tls_security_level"),
				"Postfix offered no STARTTLS. Postroad offers it, because other nodes need it. Try your devices before the switch.")
			return
		}
		// A device that has never been offered TLS may fail at it, or at the node's own certificate.
		l.spec.Protocol = &directoryv1.ProtocolPolicy{Without: []string{"STARTTLS"}}
		l.converted("smtpd_tls_security_level", "protocol.without, because Postfix offered no STARTTLS; remove that before another node joins")
		return
	}
	l.convertedIfSet("tls", "smtpd_tls_security_level", "smtpd_tls_wrappermode", "smtpd_enforce_tls", "smtpd_use_tls")
	tls.CertificateFile, tls.KeyFile = l.certificate("smtpd", "tls.certificateFile and keyFile")
	tls.Certificates = l.certificatesByName()
	if second := l.get("smtpd_tls_eccert_file"); second != "" && second != tls.CertificateFile && l.get("smtpd_tls_chain_files") == "" {
		tls.Certificates = append(tls.Certificates, &directoryv1.CertificateFiles{CertificateFile: second, KeyFile: cmp.Or(l.get("smtpd_tls_eckey_file"), second)})
		l.convertedIfSet("tls.certificates; Postroad prefers the certificate of smtpd_tls_cert_file", "smtpd_tls_eccert_file", "smtpd_tls_eckey_file")
	}
	l.convertVersions(tls)
	l.spec.Tls = orNil(tls)
}

// offersOptionalTLS says whether STARTTLS is on offer without being required. Without a level, the older smtpd_use_tls decides.
func (l *listener) offersOptionalTLS(level string) bool {
	if level == "" {
		return l.yes("smtpd_use_tls")
	}
	return level == "may"
}

// certificatesByName reads the certificates among which a client chooses by the name that it asks for (SNI).
func (l *listener) certificatesByName() (all []*directoryv1.CertificateFiles) {
	const name = "tls_server_sni_maps"
	for _, t := range l.lookupTables(name) {
		for _, e := range t.entries {
			files := list(e.value)
			if len(files) == 0 || len(files) > 2 || slices.ContainsFunc(files, func(f string) bool { return f[0] != '/' || strings.Contains(f, "$") }) {
				l.skip(e, "The entry does not name the files of one key and one certificate, so clients get another certificate.", "List the files in tls.certificates.")
				continue
			}
			pair := &directoryv1.CertificateFiles{KeyFile: files[0], CertificateFile: files[len(files)-1]}
			if !slices.ContainsFunc(all, func(p *directoryv1.CertificateFiles) bool { return proto.Equal(p, pair) }) {
				all = append(all, pair)
			}
			l.converted(name, "tls.certificates, which are chosen by the names in them; the user postroad must be able to read these files")
		}
	}
	return all
}

// snakeOil is the certificate of Debian's default configuration. The node may not read its key.
const snakeOil = "/etc/ssl/certs/ssl-cert-snakeoil.pem"

// certificate finds the files of the SMTP server or the SMTP client.
func (v view) certificate(side, into string) (certificate, key string) {
	into += "; the user postroad must be able to read these files"
	if chain := v.list(side + "_tls_chain_files"); len(chain) > 2 {
		v.notPossible(side+"_tls_chain_files", "The converter cannot tell which of these files belong together, so none is used.",
			"Name a certificate and its key in the converted file.")
		return "", ""
	} else if len(chain) > 0 {
		v.converted(side+"_tls_chain_files", into)
		for _, name := range list("cert_file key_file eccert_file eckey_file") {
			if s := v.setting(side + "_tls_" + name); s != nil && s.service == v.setting(side+"_tls_chain_files").service {
				v.NotNeeded(s.String(), "Postfix ignores it beside "+side+"_tls_chain_files.")
			}
		}
		return chain[len(chain)-1], chain[0]
	}
	for _, kind := range []string{"_tls_", "_tls_ec"} {
		certificate, key = v.get(side+kind+"cert_file"), v.get(side+kind+"key_file")
		if side == "smtpd" && certificate == snakeOil {
			for _, name := range []string{side + kind + "cert_file", side + kind + "key_file"} {
				v.NotNeeded(v.label(name), "It names the self-signed certificate that Debian makes for each host. The node shows its own instead.")
			}
			return "", ""
		} else if certificate != "" && certificate != "none" {
			v.convertedIfSet(into, side+kind+"cert_file", side+kind+"key_file")
			return certificate, cmp.Or(key, certificate)
		}
	}
	return "", ""
}

func (l *listener) convertAuthentication() {
	if l.signIn = l.yes("smtpd_sasl_auth_enable"); !l.signIn {
		l.spec.Authentication = &directoryv1.ServerAuthentication{NoBasic: true}
		return
	}
	auth := &directoryv1.ServerAuthentication{}
	if !l.yes("smtpd_tls_auth_only") && !l.spec.GetTls().GetRequired() && !l.spec.GetTls().GetImplicit() &&
		!strings.Contains(l.get("smtpd_sasl_security_options"), "noplaintext") {
		auth.BasicInClear = true
		l.converted("smtpd_tls_auth_only", "authentication.basicInClear, because Postfix took passwords without TLS")
	}
	l.convertPasswords(auth)
	l.spec.Authentication = orNil(auth)
}

// count is a parameter's value if it differs from Postfix's default, and otherwise 0.
func (v view) count(name, into string) int32 {
	if !v.changed(name) {
		return 0
	}
	v.converted(name, into)
	return int32(min(v.number(name), math.MaxInt32))
}

// period is like count, for a time in seconds.
func (v view) period(name, into string) *durationpb.Duration {
	if !v.changed(name) || v.time(name, time.Second) == 0 {
		return nil
	}
	v.converted(name, into)
	return durationpb.New(v.time(name, time.Second))
}

// connectionsPerAddress is 0 for the default of Postfix, which is Postroad's too. Postfix itself takes 0 for no limit.
func (l *listener) connectionsPerAddress() int32 {
	const name = "smtpd_client_connection_count_limit"
	n := l.count(name, "limits.maxConnectionsPerAddress, which also applies to clients that may relay")
	if n == 0 && l.changed(name) {
		return convert.UnlimitedConnections
	}
	return n
}

func (l *listener) convertLimits() {
	l.spec.Limits = orNil(&directoryv1.InboundLimits{
		MaxMessageSize:           l.number("message_size_limit"),
		MaxRecipients:            l.count("smtpd_recipient_limit", "limits.maxRecipients"),
		MaxConnectionsPerAddress: l.connectionsPerAddress(),
		MaxErrors:                l.count("smtpd_hard_error_limit", "limits.maxErrors"),
		Timeout:                  l.period("smtpd_timeout", "limits.timeout"),
		HandshakeTimeout:         l.period("smtpd_starttls_timeout", "limits.handshakeTimeout"),
	})
	l.converted("message_size_limit", "limits.maxMessageSize")
	l.convertHeaderSize()
	if hops := l.count("hopcount_limit", "hopCount"); hops > 0 {
		l.spec.HopCount = min(max(hops, 10), directory.MaxHopCount)
	}
	rate := &directoryv1.RateLimit{
		Messages:    l.count("smtpd_client_message_rate_limit", "rateLimits"),
		Recipients:  l.count("smtpd_client_recipient_rate_limit", "rateLimits"),
		Connections: l.count("smtpd_client_connection_rate_limit", "rateLimits"),
	}
	if orNil(rate) == nil {
		return
	}
	rate.Per = directoryv1.RateLimitKey_RATE_LIMIT_KEY_CLIENT
	rate.Period = durationpb.New(l.time("anvil_rate_time_unit", time.Second))
	l.convertedIfSet("rateLimits", "anvil_rate_time_unit", "smtpd_client_event_limit_exceptions")
	if l.changed("smtpd_client_event_limit_exceptions") {
		rate.Except = l.addressList("smtpd_client_event_limit_exceptions").within(l.all).networks()
	} else {
		rate.Except = l.myNetworks().within(l.all).networks()
		for _, name := range l.myHostNames() {
			l.leaveNameOut(l.label("mynetworks")+", "+name, name, "A rate limit excepts no clients by host name, so it applies to these clients too.")
		}
	}
	l.spec.RateLimits = []*directoryv1.RateLimit{rate}
}

// convertHeaderSize accounts for a limit that no field of real mail reaches. Hardening guides halve the default to spare Postfix's memory.
func (l *listener) convertHeaderSize() {
	const name, ample = "header_size_limit", 50 << 10
	if size, _ := strconv.Atoi(l.main.peek(name)); size >= ample && l.main.changed(name) { // any other value is reported as not converted
		l.NotNeeded(l.main.label(name), "Postroad cuts no header field short. It refuses a message whose whole header is larger than 1 MiB.")
	}
}

func (l *listener) convertProtocol() {
	p := cmp.Or(l.spec.Protocol, &directoryv1.ProtocolPolicy{})
	p.StrictPaths = l.yes("strict_rfc821_envelopes")
	l.convertedIfSet("protocol.strictPaths", "strict_rfc821_envelopes")
	for _, keyword := range list(strings.ToUpper(l.get("smtpd_discard_ehlo_keywords"))) {
		if slices.Contains(directory.Keywords(), keyword) && !slices.Contains(p.Without, keyword) {
			p.Without = append(p.Without, keyword)
			l.converted("smtpd_discard_ehlo_keywords", "protocol.without")
		}
	}
	if l.changed("smtputf8_enable") && !l.yes("smtputf8_enable") && !slices.Contains(p.Without, "SMTPUTF8") {
		p.Without = append(p.Without, "SMTPUTF8")
		l.converted("smtputf8_enable", "protocol.without")
	}
	if l.changed("smtpd_authorized_xclient_hosts") {
		p.XclientNetworks = l.addressList("smtpd_authorized_xclient_hosts").networks()
		l.converted("smtpd_authorized_xclient_hosts", "protocol.xclientNetworks")
	}
	excluded := l.get("smtpd_forbid_bare_newline_exclusions")
	if l.get("smtpd_forbid_bare_newline") != "reject" {
		p.LineEnds = directoryv1.LinePolicy_LINE_POLICY_REPAIR
		l.converted("smtpd_forbid_bare_newline", "protocol.lineEnds; a device that also ends its commands with a bare LF needs oldDevices.bareLineFeeds")
	} else if excluded != "" {
		l.notPossible("smtpd_forbid_bare_newline_exclusions", "Mail with a bare LF is refused from all clients.",
			"Give the excluded clients a virtual server of their own, with protocol.lineEnds: repair.")
	}
	l.convertNULs(p)
	if l.get("smtpd_upstream_proxy_protocol") != "" || l.get("postscreen_upstream_proxy_protocol") != "" {
		l.spec.State = directoryv1.RunState_RUN_STATE_STOPPED // or all clients of a trusted proxy might relay
	}
	l.spec.Protocol = orNil(p)
	l.spec.OldDevices = &directoryv1.OldDevices{SenderDomain: l.origin, RecipientDomain: l.origin}
	l.converted("myorigin", "oldDevices.senderDomain and recipientDomain, sendmailDomain of the Server, and the domain of names without one in the tables")
}

// convertNULs converts the only value that these two parameters have in practice.
func (l *listener) convertNULs(p *directoryv1.ProtocolPolicy) {
	const reject, strip, nul = "message_reject_characters", "message_strip_characters", `\0`
	cleanup := l.cleanup()
	if cleanup.peekValue(reject) != nul {
		p.Nuls = directoryv1.LinePolicy_LINE_POLICY_REPAIR
	}
	if cleanup.peekValue(reject)+cleanup.peekValue(strip) == "" {
		cleanup.converted(reject, "protocol.nuls; a message with a NUL character is accepted as before, but the character is removed")
		return
	}
	for _, name := range []string{reject, strip} {
		if value := cleanup.peekValue(name); value == nul || value == "" && cleanup.setting(name) != cleanup.main.setting(name) {
			cleanup.converted(name, "protocol.nuls, which applies to mail that comes by SMTP")
		}
	}
}

// cleanup is the service to which the listener hands its mail.
func (l *listener) cleanup() view {
	return view{l.converter, l.source.service(l.get("cleanup_service_name"), "unix")}
}
