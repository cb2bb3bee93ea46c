package postfix

import (
	"cmp"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/postroad/postroad/migration/convert"
	"github.com/postroad/postroad/node/outbound/hostusers"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// contentFilter is a scanner that Postfix sends queued mail to, with the mail that goes there.
type contentFilter struct {
	host, port string
	lmtp, user string // of a pipe, in place of the host
	settings   []string
	mail       condition
}

func (l *listener) returns() bool {
	return l.spec.GetRelay().GetScanner() != directoryv1.Scanner_SCANNER_UNSPECIFIED
}

// findFilters reads content_filter of each service, and marks the virtual servers to which the filters return mail.
func (c *converter) findFilters() {
	for _, e := range c.entrances() {
		found := e.filter()
		if found.host+found.lmtp == "" {
			continue
		}
		i := slices.IndexFunc(c.filters, func(f *contentFilter) bool {
			return f.host == found.host && f.port == found.port && f.lmtp == found.lmtp
		})
		if i < 0 {
			i = len(c.filters)
			c.filters = append(c.filters, &found)
			found.mail = never
		}
		f := c.filters[i]
		f.mail = or(f.mail, e.mail)
		if !slices.Contains(f.settings, e.label("content_filter")) {
			f.settings = append(f.settings, e.label("content_filter"))
		}
	}
	kind := directoryv1.Scanner_SCANNER_OUTBOUND
	into := "relay.scanner, because a content filter returns mail there"
	if slices.ContainsFunc(c.listeners, func(l *listener) bool { return l.get("content_filter") != "" && !l.all.minus(l.trusted()).empty() }) {
		kind = directoryv1.Scanner_SCANNER_INBOUND
		into = into + "; that mail may be a stranger's, so Postroad's own DKIM keys do not sign it"
	}
	for _, f := range c.filters {
		server := c.ServerSpec()
		if f.user != "" {
			server.LocalSenders = append(slices.DeleteFunc(server.LocalSenders, func(s *directoryv1.LocalSender) bool { return s.User == f.user }),
				&directoryv1.LocalSender{User: f.user, SendAs: []string{"*"}, Scanner: kind})
		}
		for _, l := range f.returnsTo(c.listeners) {
			l.spec.Relay.Scanner = kind
			l.Converted(l.service.String(), into)
			l.convertedIfSet("the restrictions of the service", "smtpd_restriction_classes")
			if name := "smtpd_authorized_xforward_hosts"; l.changed(name) {
				l.NotNeeded(l.label(name), "It let the filter name the first client for Postfix's log. Message tracking has that client from the first passage.")
			}
		}
	}
	for _, l := range c.listeners {
		if l.service != nil {
			l.convertUnlisted()
		}
	}
}

// trusted is the clients that may relay without signing in.
func (l *listener) trusted() (all clients) {
	for _, text := range l.spec.GetRelay().GetNetworks() {
		if network, ok := parseNetwork(text); ok {
			all = all.plus(clientsOf(network))
		}
	}
	return all
}

// returnsTo finds the services that take mail back from the filter. Only the filter's own configuration
// names them. A service that is missed here treats the returned mail as new, just as Postfix did.
func (f *contentFilter) returnsTo(listeners []*listener) []*listener {
	var address clients
	if network, ok := parseNetwork(f.host); ok {
		address = clientsOf(network)
	}
	port, _ := strconv.Atoi(f.port) // portNumber has made it
	var possible, likely []*listener
	for _, l := range listeners {
		trusted := l.trusted()
		if trusted.empty() || !address.minus(trusted).empty() || l.get("content_filter") != "" || l.get("smtpd_proxy_filter") != "" {
			continue
		}
		switch _, own, _ := net.SplitHostPort(l.spec.Bindings[0]); {
		case own == "25" || own == "465" || own == "587":
		case own == "10025" || own == strconv.Itoa(port+1):
			likely = append(likely, l)
		case !address.empty() && trusted.minus(address).minus(loopback()).empty():
			possible = append(possible, l)
		}
	}
	if likely == nil && len(possible) == 1 {
		return possible
	}
	return likely
}

// filter is the content filter of a service. It is empty if there is none that a rule can reach.
func (e entrance) filter() (f contentFilter) {
	transport, next, _ := strings.Cut(e.get("content_filter"), ":")
	s := e.source.service(transport, "unix")
	if s == nil || s.command != "pipe" {
		f.host, f.port = e.filterAddress()
		return f
	}
	t, lacks := s.pipe(cmp.Or(next, e.main.get("default_filter_nexthop")), true)
	f.user, _, _ = strings.Cut(t.User, ":")
	if lacks != "" {
		e.reportPipe(s, lacks)
		e.notPossible("content_filter", "Its pipe is not converted, so this filter sees no mail.", "Change the pipe, or use the filter's milter.")
	} else if f.user == "nobody" {
		e.notPossible("content_filter", "Postroad knows returned mail by the filter's user, and other programs run as nobody too. So this filter sees no mail.",
			"Give the pipe a user of its own in your copy of master.cf, and convert again.")
	} else {
		f.lmtp = e.addTransport(s, t)
		e.Step("The content filter " + s.name + " hands mail back with sendmail, so install the package postroad-mta on " + e.Server() + ".")
	}
	return f
}

// reportSharedUser finds a program that is no filter, but whose mail would pass for filtered.
func (c *converter) reportSharedUser(f *contentFilter) {
	for _, name := range slices.Sorted(maps.Keys(c.transports)) {
		t := c.transports[name]
		address := "unix:" + hostusers.TransportSocket(hostusers.Socket, name)
		if user, _, _ := strings.Cut(t.User, ":"); user == f.user && t.Program != nil &&
			!slices.ContainsFunc(c.filters, func(other *contentFilter) bool { return other.lmtp == address }) {
			c.NotPossible(f.settings[0]+", user "+user, "The transport "+name+" has the same user, so aliases do not apply to the mail that its program sends.",
				"Give the filter a user of its own in your copy of master.cf, and convert again.")
		}
	}
}

func (c *converter) hasPipeFilter() bool {
	return slices.ContainsFunc(c.filters, func(f *contentFilter) bool { return f.lmtp != "" })
}

// filterAddress is where the content filter of a service listens. It is empty if there is none that a rule can reach.
func (e entrance) filterAddress() (host, port string) {
	const name = "content_filter"
	transport, next, _ := strings.Cut(e.get(name), ":")
	if transport == "" {
		return "", ""
	}
	s := e.source.service(transport, "unix")
	if s != nil {
		s.used = true
	}
	// Amavis takes SMTP on the port on which it takes LMTP.
	amavisByLMTP := s != nil && s.command == "lmtp" && strings.Contains(transport, "amavis")
	takesSMTP := s != nil && (s.command == "smtp" || amavisByLMTP)
	if !takesSMTP {
		e.notPossible(name, "Postroad hands mail to a filter only by SMTP or through a pipe, so this filter sees no mail.",
			"Use the filter's milter, such as spamass-milter for SpamAssassin. docs/scanners.md shows how.")
		return "", ""
	}
	client := view{e.converter, s}
	hosts := []string{smartHost(strings.Replace(strings.TrimPrefix(cmp.Or(next, e.main.get("default_filter_nexthop")), "inet:"), "localhost", "127.0.0.1", 1))}
	if hosts[0] != "" {
		client.findHosts(hosts)
	}
	host, port, bracketed := strings.Cut(strings.TrimPrefix(hosts[0], "["), "]")
	if !bracketed {
		e.notPossible(name, "A rule redirects mail to one host, and this setting names none in brackets. The mail takes the usual way.",
			"Write it like smtp:[HOST]:PORT in your copy, and convert again.")
		return "", ""
	}
	client.convertFilterTransport(host)
	return host, cmp.Or(strings.TrimPrefix(port, ":"), "25")
}

// convertFilterTransport accounts for the options of the SMTP client that feeds a filter.
func (v view) convertFilterTransport(host string) {
	side := v.service.command
	network, ok := parseNetwork(host)
	onLoopback := ok && network.Addr().IsLoopback()
	if !onLoopback && side == "smtp" && !slices.Contains([]string{"", "none", "may"}, v.level("smtp_tls_security_level")) {
		v.NotPossible(v.label("smtp_tls_security_level")+", for the content filter", "The filter gets mail over TLS only if it offers that.",
			"Add a connector with smartHosts and tls for the filter, and redirect the mail to that connector.")
	}
	if slices.Contains([]string{"smtp", "relay", "lmtp"}, v.service.name) {
		return // other mail takes these too
	}
	for _, s := range v.source.settings {
		if s.service != v.service {
			continue
		}
		switch option := strings.TrimPrefix(s.name, side+"_"); {
		case option == "send_xforward_command" && v.yes(s.name):
			v.converted(s.name, "XFORWARD, by which Postroad tells a scanner the client's address and HELO name")
		case option == "data_done_timeout":
			v.NotNeeded(s.String(), "Postroad waits for a filter as long as for other hosts. outbound.timeouts.end sets that time.")
		case slices.Contains(list("tls_security_level use_tls enforce_tls tls_wrappermode sasl_auth_enable generic_maps header_checks "+
			"bind_address fallback_relay tls_note_starttls_offer"), option) && slices.Contains([]string{"", "no", "none", "may"}, v.get(s.name)):
			v.NotNeeded(s.String(), "Mail for a filter takes no connector, so it gets no login and no rewriting. It uses TLS if the filter offers that.")
		}
	}
}

// convertFilters writes the rules that lead to the filters. They come last, because REDIRECT prevails in Postfix.
func (c *converter) convertFilters() {
	for _, f := range c.filters {
		from := strings.Join(f.settings, " and ")
		to := net.JoinHostPort(f.host, f.port)
		into := "which must be running on " + to + "; amavis always learns the client by XFORWARD, and applies its @mynetworks"
		if f.lmtp != "" {
			to = f.lmtp
			c.reportSharedUser(f)
			into = "which postroad-local runs once for each recipient; all mail that the user " + f.user + " gives to sendmail counts as filtered"
		}
		c.rule("content-filter", from, f.mail, &directoryv1.MailRule{Action: actionRedirect, To: to})
		for _, setting := range f.settings {
			c.Converted(setting, "a rule that redirects mail to the filter, "+into)
		}
	}
	c.convertOverrides()
	untrusted := slices.ContainsFunc(c.listeners, func(l *listener) bool { return l.spec.GetRelay().GetScanner() == directoryv1.Scanner_SCANNER_INBOUND }) ||
		c.hasPipeFilter() && slices.ContainsFunc(c.ServerSpec().LocalSenders, func(s *directoryv1.LocalSender) bool {
			return s.Scanner == directoryv1.Scanner_SCANNER_INBOUND
		})
	bySender := slices.ContainsFunc(c.Items, func(i convert.Item) bool { return len(i.Object.GetSmtpConnector().GetSenders()) > 0 }) ||
		slices.ContainsFunc(c.rules, func(r rule) bool { return r.spec.Stage == departure && r.spec.Addresses != nil })
	if untrusted && bySender {
		c.NotPossible(c.filters[0].settings[0]+", with routes by sender or generic maps",
			"The filter returns your own mail together with that of strangers, so neither its route nor its sender is changed for that mail.",
			"Let the filter return your own mail to a second virtual server with relay.scanner: outbound, as docs/scanners.md shows.")
	}
}

// returning holds for the mail that content filters hand back.
func (c *converter) returning() condition {
	return c.entering(func(e entrance) bool { return e.returns })
}

// rechecked holds for the returned mail that Postfix shows to header_checks, now with the fields that the filter has added.
func (c *converter) rechecked() condition {
	return c.entering(func(e entrance) bool { return e.returns && !e.unchecked() })
}
