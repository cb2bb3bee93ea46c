package postfix

import (
	"cmp"
	"math"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// fate is what Postfix does with mail once it has chosen a transport.
type fate int

const (
	sent      fate = iota // by SMTP
	delivered             // into a mailbox of the host
	stopped               // refused, discarded or kept
	unknown               // by a transport that Postroad does not have
)

// way is where mail goes and how. Mail with equal ways can share a connector.
type way struct {
	fate      fate
	verdict   verdict // of a way that is stopped
	transport string  // of a way that is unknown; the program of one that is delivered
	lmtp      string  // the address of a way that is sent by LMTP

	hosts                 string // in Postfix's syntax, separated by blanks; empty for the recipient's MX
	tls                   directoryv1.TLSPolicy
	names                 string // that a certificate must have one of, separated by blanks
	implicit              bool
	recipients, perMinute int32 // limits, or 0
	user, password        string
	certificate, key      string
	changes               *service // the SMTP client, if it has generic maps or header checks of its own
}

// hop is a transport and its next hop, with the parameter that has chosen them.
type hop struct{ transport, next, by string }

// router chooses next hops as Postfix's trivial-rewrite does, and logins as its SMTP client does.
type router struct {
	transports, senderHosts, senderTransports tables

	clients   map[string]*smtpClient // by transport; nil for other transports
	mailHosts map[string]string      // for the recipients that have a way of their own
	used      map[*entry]bool        // passwords that some way has
	// gatewayDomains are relay domains that any client may send to, and whose mail goes on by LMTP.
	gatewayDomains map[string]bool
	verifies       bool // some way checks certificates
	requiresTLS    bool
	asksMX         bool // some way without a login leads to hosts that DNS names
}

// smtpClient is the settings of a transport that runs Postfix's smtp program.
type smtpClient struct {
	view
	way                 way // without a host
	passwords, policies tables
	bySender            bool
}

// anybody is the local part, or the label of a domain, that no table names.
const anybody = "any-other--"

// example is an address that stands for an address, an "@domain" or a domain pattern.
func example(key string) string {
	if key == "<>" || strings.IndexByte(key, '@') > 0 {
		return key
	}
	return anybody + "@" + strings.Replace(strings.TrimPrefix(key, "@"), "*", anybody, 1)
}

// destination is all that the choice of a way depends on, besides the sender.
type destination struct {
	class  class
	entry  string // of transport_maps; ":" changes nothing
	domain string
	single bool // the entry is for one address
}

func (c *converter) destinationOf(key string) destination {
	address := example(key)
	d := destination{domain: domainOf(address)}
	d.class = c.classes.of(strings.Replace(d.domain, anybody, "*", 1))
	keys := []string{address, d.domain}
	for rest, more := d.domain, true; more; {
		if _, rest, more = strings.Cut(rest, "."); more && c.main.matchesSubdomains("transport_maps") {
			keys = append(keys, rest)
		} else if more {
			keys = append(keys, "."+rest)
		}
	}
	if d.class != virtualAlias {
		e, value := c.router.transports.find(append(keys, "*")...)
		d.entry = value
		d.single = e != nil && isAddress(e.key)
	}
	return d
}

func (c *converter) hopFor(d destination, sender string) hop {
	bySender := func(ts tables) string {
		if _, value := c.findAddress(ts, example(sender)); !strings.EqualFold(value, "DUNNO") {
			return value
		}
		return ""
	}
	h := hop{by: []string{
		foreign: "default_transport", local: "local_transport", virtualAlias: "", virtualMailbox: "virtual_transport", relayed: "relay_transport",
	}[d.class]}
	written := c.main.get(h.by)
	if value := bySender(c.router.senderTransports); value != "" && d.class == foreign {
		written = value
		h.by = "sender_dependent_default_transport_maps"
	}
	if h.transport, h.next, _ = strings.Cut(written, ":"); h.next == "" && (d.class == foreign || d.class == relayed) {
		if value := bySender(c.router.senderHosts); value != "" {
			h.next = value
			h.by = "sender_dependent_relayhost_maps"
		} else if value := c.main.get("relayhost"); value != "" {
			h.next = value
			h.by = "relayhost"
		}
	}
	if transport, next, _ := strings.Cut(d.entry, ":"); transport != "" || next != "" {
		h = hop{cmp.Or(transport, h.transport), next, "transport_maps"}
	}
	return h
}

// wayFor also returns the parameter that has decided.
func (c *converter) wayFor(d destination, sender string) (w way, by string) {
	if d.class == virtualAlias {
		return way{fate: delivered}, ""
	}
	return c.wayOver(c.hopFor(d, sender), d, sender)
}

func (c *converter) wayOver(h hop, d destination, sender string) (w way, by string) {
	s := c.source.service(h.transport, "unix")
	command := ""
	if s != nil {
		command = s.command
		s.used = true
	}
	if !strings.HasPrefix(h.by, "sender_dependent_") { // only an SMTPConnector has senders
		address := c.storeAddress(s, h.next)
		if command == "virtual" {
			address = view{c, s}.virtualAddress()
		}
		if address != "" {
			return way{lmtp: address}, h.by
		}
	}
	switch {
	case command == "smtp":
		return c.smtpWay(c.smtpClient(s), h, d, sender), h.by
	case command == "error" && h.transport == "retry":
		return way{fate: stopped, verdict: verdict{action: actionHold, reason: reason(h.next)}}, h.by
	case command == "error":
		return way{fate: stopped, verdict: verdict{action: actionRefuse, reason: reason(h.next)}}, h.by
	case command == "discard":
		return way{fate: stopped, verdict: verdict{action: actionDiscard}}, h.by
	case d.class == local, d.class == virtualMailbox, command == "local" && d.single:
		if command == "lmtp" || command == "pipe" {
			c.NotPossible(c.main.label(h.by)+", transport "+h.transport, "The mail goes into Postroad's own maildirs instead.",
				"Set localDelivery of the Server to the LMTP address of your mail store.")
		}
		return way{fate: delivered, transport: cmp.Or(command, h.transport)}, h.by
	}
	return way{fate: unknown, transport: h.transport}, h.by
}

func (c *converter) smtpWay(client *smtpClient, h hop, d destination, sender string) way {
	w := client.way
	hosts := list(h.next)
	for i, written := range hosts {
		if hosts[i] = smartHost(written); hosts[i] == "" {
			return way{fate: unknown, transport: h.transport + " with a next hop that is no host"}
		}
	}
	if e, policy := client.policies.find(policyKeys(cmp.Or(h.next, d.domain))...); e != nil {
		w.tls, w.names = client.tlsPolicy(e.where, policy)
		client.converted("smtp_tls_policy_maps", "tls of the connectors")
	}
	if len(hosts) > 0 {
		c.logIn(&w, client, h, sender)
		for _, written := range client.list("smtp_fallback_relay") {
			if host := smartHost(written); host != "" && !slices.Contains(hosts, host) {
				hosts = append(hosts, host)
				client.converted("smtp_fallback_relay", "further smartHosts, which get the same login and TLS policy as the first")
			}
		}
	} else if client.changed("smtp_fallback_relay") {
		client.notPossible("smtp_fallback_relay", "Mail for hosts that cannot be reached waits in the queue.",
			"Use smartHost with outbound.directFirst in place of the connector.")
	}
	client.findHosts(hosts)
	w.hosts = strings.Join(hosts, " ")
	if w.names == "hostname" && !slices.ContainsFunc(hosts, func(host string) bool { return host[0] != '[' }) {
		w.names = "" // that is the default, except that it keeps a smart host from being looked up as an MX record
	}
	if w.perMinute > 0 && len(hosts) == 0 {
		c.paceMXHosts(h.transport, w.perMinute)
		w.perMinute = 0
	}
	c.router.asksMX = c.router.asksMX || w.user == "" && !strings.HasPrefix(w.hosts, "[")
	if w.implicit = w.implicit && len(hosts) > 0; w.tls == tlsNone && (w.user != "" || w.implicit) {
		w.tls = tlsIfOffered
	}
	if w.tls == tlsNone {
		w.certificate, w.key = "", ""
	}
	return w
}

// smartHost writes a next hop with the number of its port, or without port 25. It is empty if the text is no host.
func smartHost(text string) string {
	host := text
	port := "25"
	if h, p, err := net.SplitHostPort(text); err == nil {
		host = h
		port = portNumber(p)
	}
	host = strings.ToLower(strings.TrimSuffix(strings.Trim(host, "[]"), "."))
	_, err := netip.ParseAddr(strings.TrimPrefix(host, "ipv6:"))
	switch {
	case port == "" || err != nil && !isDomain(host):
		return ""
	case err == nil || strings.HasPrefix(text, "["):
		host = "[" + strings.TrimPrefix(host, "ipv6:") + "]"
	}
	return strings.TrimSuffix(host+":"+port, ":25")
}

func policyKeys(next string) []string {
	keys := []string{next}
	for rest, more := next, !strings.ContainsAny(next, "[:"); more; {
		if _, rest, more = strings.Cut(rest, "."); more {
			keys = append(keys, "."+rest)
		}
	}
	return keys
}

// logIn finds the password by sender, by the name of the host, or by the next hop as it is written.
//
// Postfix signs in only if a host offers AUTH, but Postroad insists on it. So a password that is not
// tied to a host is not used for the hosts of transport_maps, which are usually inside.
func (c *converter) logIn(w *way, client *smtpClient, h hop, sender string) {
	next := list(h.next)[0]
	host, _, _ := strings.Cut(strings.TrimPrefix(smartHost(next), "["), "]")
	if !strings.HasPrefix(next, "[") {
		host, _, _ = strings.Cut(host, ":")
	}
	inside := (h.by == "transport_maps" || h.by == "relay_transport") && smartHost(h.next) != smartHost(c.main.get("relayhost"))
	var e *entry
	var login string
	if client.bySender && sender != "<>" && !inside {
		e, login = c.findAddress(client.passwords, example(sender))
	}
	for _, key := range []string{host, next} {
		if e == nil {
			e, login = client.passwords.find(key)
		}
	}
	if e == nil {
		return
	}
	if inside && e.key == "" && e.pattern.matchesAll() {
		return
	}
	c.router.used[e] = true
	if w.user, w.password, _ = strings.Cut(login, ":"); w.user == "" || w.password == "" {
		w.user, w.password = "", ""
		c.skip(e, "The value is not of the form USER:PASSWORD, so the connector does not sign in.", "Set credentials of the connector.")
		return
	}
	into := "credentials of the connectors, which are sent only over TLS"
	if client.bySender || e.key == "" {
		into += ", and to an MX host or a host of transport_maps only if the table names it"
	}
	client.converted("smtp_sasl_password_maps", into)
	client.convertedIfSet("credentials of the connectors", "smtp_sasl_auth_enable", "smtp_sender_dependent_authentication")
}

const (
	tlsIfOffered = directoryv1.TLSPolicy_TLS_POLICY_UNSPECIFIED
	tlsNone      = directoryv1.TLSPolicy_TLS_POLICY_NONE
	tlsRequired  = directoryv1.TLSPolicy_TLS_POLICY_REQUIRED
	tlsVerified  = directoryv1.TLSPolicy_TLS_POLICY_VERIFIED
)

func (c *converter) smtpClient(s *service) *smtpClient {
	if client := c.router.clients[s.name]; client != nil {
		return client
	}
	client := &smtpClient{view: view{c, s}}
	c.router.clients[s.name] = client
	level := client.level("smtp_tls_security_level")
	if level == "" && client.yes("smtp_enforce_tls") {
		level = map[bool]string{true: "verify", false: "encrypt"}[client.yes("smtp_tls_enforce_peername")]
		client.converted("smtp_enforce_tls", "tls of the connectors")
	} else if level == "" && client.yes("smtp_use_tls") {
		client.converted("smtp_use_tls", "tls of the connectors")
	} else if level == "" {
		client.converted("smtp_tls_security_level", "connectors that use TLS where a host offers it, which Postfix did not; tls: none turns that off")
	}
	client.convertedIfSet("tls of the connectors", "smtp_tls_security_level")
	client.convertedIfSet("implicitTls of the connectors", "smtp_tls_wrappermode")
	w := &client.way
	w.tls, w.names = client.tlsPolicy(client.label("smtp_tls_security_level"), level)
	w.implicit = client.yes("smtp_tls_wrappermode")
	w.recipients, w.perMinute = c.transportLimits(s.name)
	w.certificate, w.key = client.certificate("smtp", "clientCertificate of the connectors")
	if s.options["smtp_generic_maps"] != nil || s.options["smtp_header_checks"] != nil || s.options["smtp_mime_header_checks"] != nil {
		w.changes = s
	}
	if s.options["inet_protocols"] != nil && client.peekValue("inet_protocols") == "ipv4" {
		c.outbound().PreferIpv4 = true
		client.converted("inet_protocols", "outbound.preferIpv4, which applies to all mail and still uses IPv6 if IPv4 fails")
	}
	client.policies = client.lookupTables("smtp_tls_policy_maps")
	client.convertMTASTS(level == "dane")
	if client.yes("smtp_sasl_auth_enable") {
		client.passwords = client.lookupTables("smtp_sasl_password_maps")
		client.bySender = client.yes("smtp_sender_dependent_authentication")
	}
	return client
}

// findHosts puts smart hosts into brackets if Postfix asked for no MX records, and reports those that only the hosts file knows.
func (v view) findHosts(hosts []string) {
	name := "smtp_dns_support_level"
	disabled := strings.EqualFold(v.get(name), "disabled")
	if v.get(name) == "" {
		name = "disable_dns_lookups"
		disabled = v.yes(name)
	}
	if disabled && len(hosts) == 0 {
		v.notPossible(name, "Postfix sent mail without a smart host to the address of its domain. Postroad sends it to the domain's MX hosts.",
			"Add a connector with smartHosts for each domain whose MX hosts must not get the mail.")
	}
	for i, host := range hosts {
		if disabled && host[0] != '[' {
			bare, port, hasPort := strings.Cut(host, ":")
			hosts[i] = "[" + bare + "]"
			if hasPort {
				hosts[i] += ":" + port
			}
			v.converted(name, "brackets around the smart hosts, which are not looked up as MX records")
		}
		bare, _, _ := strings.Cut(strings.TrimPrefix(hosts[i], "["), "]")
		if (disabled || strings.Contains(v.get("smtp_host_lookup"), "native")) && v.inHostsFile(bare) {
			v.NotPossible("the smart host "+bare, "Postfix found its address in /etc/hosts. Postroad asks DNS first, so mail goes elsewhere if DNS has another address.",
				"Copy the line into /etc/hosts of each host that sends. If DNS has the name too, write the IP address into smartHosts.")
		}
	}
}

func (c *converter) inHostsFile(name string) bool {
	file, _ := c.open("/etc/hosts") // only an archive is sure to have it
	return slices.ContainsFunc(physicalLines(file), func(line string) bool {
		line, _, _ = strings.Cut(strings.ToLower(line), "#")
		return slices.Index(list(line), name) > 0
	})
}

// transportLimits reads the limits that the queue manager has for a transport.
func (c *converter) transportLimits(transport string) (recipients, perMinute int32) {
	own := func(suffix string) string {
		if c.main.setting(transport+suffix) != nil && c.main.get(transport+suffix) != c.main.get("default"+suffix) {
			return transport + suffix
		}
		return "default" + suffix
	}
	if name := own("_destination_recipient_limit"); c.main.get(name) != defaults["default_destination_recipient_limit"] {
		recipients = int32(min(c.main.number(name), math.MaxInt32))
		c.main.converted(name, "limits.maxRecipientsPerMessage of the connectors")
	}
	var delay time.Duration
	for _, name := range []string{own("_destination_rate_delay"), own("_transport_rate_delay")} {
		if d := c.main.time(name, time.Second); d > time.Minute {
			c.main.notPossible(name, "Postroad sends at least one message in a minute.", "Set limits.maxMessagesPerDay of the connector.")
			delay = time.Minute
		} else if d > 0 {
			delay = max(delay, d)
			c.main.converted(name, "limits.maxMessagesPerMinute of the connectors, rounded down and for all their recipients together")
		}
	}
	if delay > 0 {
		perMinute = int32(time.Minute / delay)
	}
	return recipients, perMinute
}
