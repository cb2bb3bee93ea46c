package postfix

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/postroad/postroad/filter"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// mxPort is the port on which hosts from MX records are reached. Postfix takes "host:587" for
// such hosts on port 587. Postroad has one port for all of them, which serves if all ways agree.
func (r *routes) mxPort() string {
	ports := map[string]bool{}
	for _, route := range r.list {
		for host := range strings.SplitSeq(route.hosts, " ") {
			_, port, _ := strings.Cut(host, ":")
			if !strings.HasPrefix(host, "[") && route.lmtp == "" {
				ports[port] = true
			}
		}
	}
	if len(ports) != 1 || ports[""] {
		return ""
	}
	port := slices.Collect(maps.Keys(ports))[0]
	number, _ := strconv.Atoi(port) // smartHost has written it
	r.outbound().Port = int32(number)
	return port
}

func (r *routes) addConnector(route *route, mxPort string) {
	slices.Sort(route.by)
	route.by = slices.Compact(route.by)
	if route.lmtp != "" {
		r.addGateway(route)
		return
	}
	name := "internet"
	origin := "From " + strings.Join(route.by, " and ") + "."
	spec := &directoryv1.SMTPConnector{AllowRelay: route.open, Tls: route.tls}
	for i, host := range strings.Fields(route.hosts) {
		bare, port, _ := strings.Cut(host, ":")
		switch {
		case strings.HasPrefix(host, "["):
			bare, _, _ = strings.Cut(host[1:], "]")
			if mxPort != "" && strings.HasSuffix(host, "]") {
				host += ":25"
			}
		case mxPort != "":
			host = bare
			origin += " Postfix looked " + bare + " up as an MX name, so its port is outbound.port of the virtual server. If it has no MX record, " +
				bare + ":" + port + " says the same."
		case port != "":
			host = "[" + bare + "]:" + port
			r.NotPossible(route.by[0]+", "+bare+":"+port,
				"Postfix looked this name up as an MX record. With a port of its own, Postroad connects to the host of that name.",
				"Nothing changes if `dig MX "+bare+"` shows no record. Otherwise list its hosts in smartHosts.")
		}
		spec.SmartHosts = append(spec.SmartHosts, host)
		if i == 0 {
			name = bare
		}
	}
	spec.ImplicitTls = route.implicit
	spec.CertificateNames = strings.Fields(route.names)
	spec.Limits = orNil(&directoryv1.ConnectorLimits{MaxRecipientsPerMessage: route.recipients, MaxMessagesPerMinute: route.perMinute})
	if route.user != "" {
		spec.Credentials = &directoryv1.OutboundCredentials{User: route.user, PasswordFile: r.Password(route.user, route.password)}
		spec.Tls = cmp.Or(spec.Tls, directoryv1.TLSPolicy_TLS_POLICY_OPPORTUNISTIC) // a password alone would make it verified
	}
	if route.certificate != "" {
		spec.ClientCertificate = &directoryv1.ClientCertificate{CertificateFile: route.certificate, KeyFile: route.key}
		spec.Tls = cmp.Or(spec.Tls, directoryv1.TLSPolicy_TLS_POLICY_OPPORTUNISTIC) // a certificate alone would make it required
	}
	if route.senders[0] != "*" {
		spec.Senders = route.senders
		name = "from-" + strings.Replace(strings.TrimPrefix(route.senders[0], "@"), "<>", "reports", 1)
		origin += " Unlike in Postfix, mail from a client that may not relay never takes this way, because its sender may be forged."
	}
	if route.hosts == "" && route.patterns[0] != "*" {
		name = route.patterns[0]
	}
	for _, p := range route.patterns {
		spec.AddressSpaces = append(spec.AddressSpaces, &directoryv1.AddressSpace{Pattern: p})
	}
	if strings.HasSuffix(route.patterns[len(route.patterns)-1], ".invalid") {
		origin += " The name that ends in .invalid is the mailHost of single recipients who take this way."
	}
	if route.open {
		origin += " Any client may send to these domains, because of " + r.opener(route.patterns[0]) + "."
		r.main.converted(r.opener(route.patterns[0]), "allowRelay of the connectors")
	}
	route.name = r.Add(name, origin, spec)
	for _, by := range route.by {
		r.main.converted(by, "connectors")
	}
}

// opener is the parameter for which Postfix took mail for a pattern from any client.
func (r *routes) opener(pattern string) string {
	if r.classes.of(pattern) == local {
		return "mydestination"
	}
	return "relay_domains"
}

// convertDepartures converts the generic maps and header checks of each SMTP client, for its connectors.
func (r *routes) convertDepartures() {
	var order []*service
	connectors := map[*service][]condition{}
	byLMTP := r.hasPipeFilter()
	for _, route := range r.list {
		if route.lmtp != "" {
			byLMTP = true
			continue
		}
		if connectors[route.changes] == nil {
			order = append(order, route.changes)
		}
		connectors[route.changes] = append(connectors[route.changes], is(filter.Connector, route.name))
	}
	for _, s := range order {
		match := always
		if len(order) > 1 || byLMTP {
			match = or(connectors[s]...)
		}
		view{r.converter, s}.convertDeparture(match)
	}
}

// reportPasswords accounts for the passwords that no connector has got.
func (r *routes) reportPasswords() {
	for _, name := range slices.Sorted(maps.Keys(r.router.clients)) {
		for _, t := range r.router.clients[name].passwords {
			for _, e := range t.entries {
				forSender := r.router.clients[name].bySender && strings.Contains(e.key, "@")
				mayFitMXHost := t.form != indexed || isDomain(e.key) || forSender
				switch {
				case r.router.used[e] || r.unconverted[e]:
				case r.router.asksMX && mayFitMXHost:
					r.skip(e, "The password may be for a host that Postfix found in an MX record. No connector uses it.",
						"If that host needs it, add a connector with smartHosts and credentials.")
				default:
					r.NotNeeded(e.where, "No mail goes to a host for which Postfix would have found this password.")
				}
			}
		}
	}
}
