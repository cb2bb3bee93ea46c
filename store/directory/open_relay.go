package directory

import (
	"slices"
	"strings"

	"golang.org/x/net/publicsuffix"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// This file decides which domains connectors open to every client, and which of those make an open relay.
// Sessions, validation and doctor all ask here.

// DomainPattern is "*", "*.example.com" for the subdomains of a domain, or "example.com". The domain is a [DomainKey].
type DomainPattern string

// anyDomain matches every domain.
const anyDomain DomainPattern = "*"

// SMTPPattern returns the domains of an address space. ok is false if the space has another type than SMTP.
// As in routing, everything before the last wildcard is ignored, so "abc.*.example.com" becomes "*.example.com".
func SMTPPattern(space *directoryv1.AddressSpace) (_ DomainPattern, ok bool) {
	if t := space.GetType(); t != "" && !strings.EqualFold(t, TypeSMTP) {
		return "", false
	}
	text := space.GetPattern()
	last := strings.LastIndexByte(text, '*')
	if last < 0 {
		return DomainPattern(DomainKey(text)), true
	}
	parent := strings.TrimPrefix(text[last+1:], ".")
	if parent == "" {
		return anyDomain, true
	}
	return DomainPattern("*." + DomainKey(parent)), true
}

// Matches reports whether the pattern has a domain, which must be a [DomainKey].
func (p DomainPattern) Matches(domain string) bool {
	suffix, isWildcard := strings.CutPrefix(string(p), "*")
	return domain == string(p) || isWildcard && strings.HasSuffix(domain, suffix)
}

// IsPublic reports whether the pattern has domains that anybody can register, as "*", "*.com" and "*.co.uk" have.
// A top-level domain that the Internet lacks, such as "internal" or "corp", has none.
func (p DomainPattern) IsPublic() bool {
	parent, isWildcard := strings.CutPrefix(string(p), "*")
	parent = strings.Trim(parent, ".") // IDNA turns some characters into dots, and drops others
	switch {
	case !isWildcard, parent == "home.arpa": // the list has home.arpa, which RFC 8375 reserves for private networks
		return false
	case parent == "":
		return true
	}
	suffix, byICANN := publicsuffix.PublicSuffix("any." + parent)
	isListed := byICANN || strings.Contains(suffix, ".") // for a name that the list lacks, the suffix is the last label
	return isListed && len(suffix) >= len(parent)
}

// OpenDomain is a pattern of domains to which every client may send, because a connector has allowRelay.
// It makes an open relay if [DomainPattern.IsPublic].
type OpenDomain struct {
	Pattern   DomainPattern
	Connector Key
}

// OpenDomains returns the open domains of all enabled SMTP connectors and foreign connectors.
func (c *Configuration) OpenDomains() (open []OpenDomain) {
	// Validation refuses "*" without forceOpenRelay. If it is stored all the same, it must not open the relay.
	add := func(connector Key, spaces []*directoryv1.AddressSpace, forced bool) {
		for _, space := range spaces {
			if pattern, ok := SMTPPattern(space); ok && (pattern != anyDomain || forced) {
				open = append(open, OpenDomain{pattern, connector})
			}
		}
	}
	for _, s := range c.SMTPConnectors() {
		if s.Spec.GetAllowRelay() && !s.Spec.GetDisabled() {
			add(Key{KindSMTPConnector, s.Name}, s.Spec.GetAddressSpaces(), s.Spec.GetForceOpenRelay())
		}
	}
	for _, f := range c.ForeignConnectors() {
		if f.Spec.GetAllowRelay() && !f.Spec.GetDisabled() {
			const forced = false // A foreign connector has no such setting.
			add(Key{KindForeignConnector, f.Name}, f.Spec.GetAddressSpaces(), forced)
		}
	}
	return open
}

// OpenRelayConnectors returns a finding for each connector that opens public domains to clients on the Internet.
// These are not among [Configuration.Findings], because doctor grades them by the addresses of its host.
func (c *Configuration) OpenRelayConnectors() (found []Finding) {
	var connectors []Key
	public, hasOwn := map[Key][]string{}, map[Key]bool{}
	for _, d := range c.OpenDomains() {
		if !d.Pattern.IsPublic() {
			hasOwn[d.Connector] = true
			continue
		}
		if public[d.Connector] == nil {
			connectors = append(connectors, d.Connector)
		}
		public[d.Connector] = append(public[d.Connector], string(d.Pattern))
	}
	if len(connectors) == 0 {
		return nil
	}
	servers := c.serversForTheInternet()
	if len(servers) == 0 && c.HasOrganization() { // a part of a configuration may lack the virtual servers
		return nil
	}
	for _, connector := range connectors {
		found = append(found, c.openRelayFinding(connector, public[connector], hasOwn[connector], servers))
	}
	return found
}

func (c *Configuration) openRelayFinding(connector Key, patterns []string, hasOwnDomains bool, servers []string) Finding {
	domains := "every domain in " + firstFew(patterns)
	if slices.Contains(patterns, string(anyDomain)) {
		domains = "any domain"
	}
	f := Finding{Code: CodeOpenRelay, Object: connector, Field: "allowRelay", Servers: servers,
		Text: "The connector makes an open relay: any client may send mail to " + domains + ". Spammers find an open relay within hours."}
	if hasOwnDomains { // without allowRelay, the mail for those domains would be refused
		f.Cure = "Remove " + firstFew(patterns) + " from addressSpaces. If your own mail needs that route, give it a connector without allowRelay."
		return f
	}
	f.Cure = "Remove allowRelay, or narrow addressSpaces to the domains that you relay for."
	f.Patch = []string{"allowRelay="}
	if c.forcesOpenRelay(connector) {
		f.Patch = append(f.Patch, "forceOpenRelay=")
	}
	return f
}

func (c *Configuration) forcesOpenRelay(connector Key) bool {
	s, _ := c.SMTPConnector(connector.Name)
	return connector.Kind == KindSMTPConnector && s.Spec.GetForceOpenRelay()
}

// unconfirmedOpenRelays leaves out the connectors with forceOpenRelay, which only doctor keeps reporting.
// The others were stored by an earlier version, or come from a backup: [checker.newOpenRelay] refuses new ones.
func (c *Configuration) unconfirmedOpenRelays() []Finding {
	return slices.DeleteFunc(c.OpenRelayConnectors(), func(f Finding) bool { return c.forcesOpenRelay(f.Object) })
}

// newOpenRelay refuses a change by which a connector opens further public domains to every client.
func (c *checker) newOpenRelay(ch Change) {
	stored, wasDisabled := publicRelayPatterns(ch.Before)
	added, disabled := publicRelayPatterns(ch.After)
	if !wasDisabled || disabled { // otherwise the change opens all of them
		added = slices.DeleteFunc(added, func(pattern string) bool { return slices.Contains(stored, pattern) })
	}
	if len(added) == 0 {
		return
	}
	fix := "list only the domains that you relay for in addressSpaces"
	if ch.After.GetSmtpConnector() != nil {
		fix += ", or set forceOpenRelay if this is meant"
	}
	c.failf("allowRelay", "with %s makes an open relay, because anybody can register such a domain; %s", firstFew(added), fix)
}

// publicRelayPatterns returns the public domains for which a connector has allowRelay without forceOpenRelay.
func publicRelayPatterns(o *Object) (patterns []string, disabled bool) {
	var spaces []*directoryv1.AddressSpace
	switch s, f := o.GetSmtpConnector(), o.GetForeignConnector(); {
	case s.GetAllowRelay() && !s.GetForceOpenRelay():
		spaces, disabled = s.GetAddressSpaces(), s.GetDisabled()
	case f.GetAllowRelay():
		spaces, disabled = f.GetAddressSpaces(), f.GetDisabled()
	}
	for _, space := range spaces {
		if pattern, ok := SMTPPattern(space); ok && pattern.IsPublic() {
			patterns = append(patterns, string(pattern))
		}
	}
	return patterns, disabled
}

// serversForTheInternet returns the servers at which much of the Internet may name a recipient without authenticating.
func (c *Configuration) serversForTheInternet() (servers []string) {
	for _, v := range c.VirtualServers() {
		if runs(v) && takesTheInternet(v.Spec) {
			servers = append(servers, v.Spec.GetServer())
		}
	}
	slices.Sort(servers)
	return slices.Compact(servers)
}

// takesTheInternet needs a virtual server that has its preset applied. relay.only does not count, because it spares open domains.
func takesTheInternet(v *directoryv1.VirtualServer) bool {
	hasProxy := len(v.GetProtocol().GetProxyNetworks())+len(v.GetProtocol().GetXclientNetworks()) > 0
	isReachable := hasProxy || slices.ContainsFunc(Bindings(v), func(binding string) bool { return !IsLoopback(binding) })
	clients := admitted(v)
	if control := v.GetConnectionControl(); !control.GetOnly() {
		clients = without(clients, setOf(control.GetNetworks()...))
	}
	return isReachable && !v.GetAuthentication().GetRequired() && MuchOfTheInternet(clients)
}
