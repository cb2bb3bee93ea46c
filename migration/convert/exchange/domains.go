package exchange

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/migration/convert"
	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// domainPattern is "example.com", "*.example.com" or "*". In Exchange, unlike Postroad,
// "*.example.com" includes example.com itself.
type domainPattern struct {
	domain     string // "" for "*"
	subdomains bool
}

func parseDomain(text string) domainPattern {
	if text == "*" {
		return domainPattern{"", true}
	}
	domain, subdomains := strings.CutPrefix(text, "*.")
	return domainPattern{directory.DomainKey(domain), subdomains && domain != ""}
}

func (p domainPattern) valid() bool {
	return p == domainPattern{"", true} || mail.CheckDomain(p.domain) == nil && p.domain != "--" // "--" stands for all accepted domains on an Edge server
}

// covers says whether p matches every domain that q matches.
func (p domainPattern) covers(q domainPattern) bool {
	return p == q || p.subdomains && (p.domain == "" || strings.HasSuffix("."+q.domain, "."+p.domain))
}

// rank is higher for a more specific pattern.
func (p domainPattern) rank() int {
	if p.subdomains {
		return 2 * len(p.domain)
	}
	return 2*len(p.domain) + 1
}

// patterns say the same in Postroad's notation.
func (p domainPattern) patterns() []string {
	switch {
	case p.domain == "":
		return []string{"*"}
	case p.subdomains:
		return []string{p.domain, "*." + p.domain}
	}
	return []string{p.domain}
}

// addTo adds the address spaces for p that a list does not have yet.
func (p domainPattern) addTo(spaces []*directoryv1.AddressSpace, cost int32) []*directoryv1.AddressSpace {
	for _, pattern := range p.patterns() {
		if !slices.ContainsFunc(spaces, func(s *directoryv1.AddressSpace) bool { return s.Pattern == pattern }) {
			spaces = append(spaces, &directoryv1.AddressSpace{Type: directory.TypeSMTP, Pattern: pattern, Cost: cost})
		}
	}
	return spaces
}

// routesFor are the most specific routes that serve all of a pattern.
func (c *conversion) routesFor(p domainPattern) (best []route) {
	for _, r := range c.routes {
		switch {
		case !r.pattern.covers(p) || len(best) > 0 && r.pattern.rank() < best[0].pattern.rank():
		case len(best) > 0 && r.pattern.rank() == best[0].pattern.rank():
			best = append(best, r)
		default:
			best = []route{r}
		}
	}
	return best
}

// acceptedDomains lets every client send to the accepted domains. All of them are shared, even the
// authoritative ones: a relay has no recipients, so it would refuse every address of a domain of its own.
func (c *conversion) acceptedDomains() error {
	policy := &directoryv1.RecipientPolicy{}
	relays := map[string]*directoryv1.SMTPConnector{} // by the name of the connector that they copy
	for _, o := range c.objects[acceptedDomain] {
		p := parseDomain(o.text("DomainName"))
		external := o.is("DomainType", "ExternalRelay")
		p.subdomains = o.is("MatchSubDomains", "true") || p.subdomains
		if !p.valid() {
			o.fail("DomainName", "a domain")
			return o.err
		}
		if p.domain == "" || p.subdomains && !strings.Contains(p.domain, ".") {
			return &convert.OpenRelayError{Setting: "the " + o.String(), Reason: "is " + o.text("DomainName") + ", so any client may send to any such domain",
				Cure: "Replace it with your own domains in Exchange, export again and convert"}
		}
		if !external {
			c.inside = append(c.inside, p)
			if !slices.ContainsFunc(policy.Domains, func(d *directoryv1.PolicyDomain) bool { return d.Domain == p.domain }) {
				policy.Domains = append(policy.Domains, &directoryv1.PolicyDomain{Domain: p.domain, Shared: true})
			}
			c.Converted(o.String(), "a shared domain of the RecipientPolicy")
		}
		routes := c.routesFor(p)
		if external || p.subdomains {
			c.relayTo(o, p, routes, relays)
		}
		if o.is("DomainType", "Authoritative") && !slices.ContainsFunc(routes, leadsToMailboxes) {
			c.NotPossible("The mailboxes of the "+o.String(),
				"Exchange delivers this mail by its list of recipients. Postroad sends it the way of all other mail, which may not lead to the mailboxes.",
				"Add an SMTPConnector for the domain, with the system that has the mailboxes as its smart host.")
		}
		c.rest(o, excuse{"Default AddressBookEnabled IsCoexistenceDomain InitialDomain IsDefaultFederatedDomain " +
			"FederatedOrganizationLink AuthenticationType EmailOnly",
			"These concern address lists and federation, not the way of mail."})
	}
	if len(policy.Domains) > 0 {
		c.Add("domains", "From the accepted domains. They are shared, because their mailboxes are on another system.", policy)
	}
	return nil
}

func leadsToMailboxes(r route) bool {
	return r.pattern.domain != "" || r.connector.Preset == directoryv1.ConnectorPreset_CONNECTOR_PRESET_MICROSOFT365_CONNECTOR
}

// relayTo opens a pattern to every client. allowRelay holds for all address spaces of a connector,
// so a connector that serves more than the pattern is copied.
func (c *conversion) relayTo(o *object, p domainPattern, routes []route, relays map[string]*directoryv1.SMTPConnector) {
	if len(routes) == 0 {
		c.NotPossible(o.String(), "No send connector serves all of it, so only clients that may relay can send to "+o.text("DomainName")+".",
			"Add an SMTPConnector with that address space and allowRelay.")
	}
	for _, r := range routes {
		if r.pattern == p && len(r.connector.AddressSpaces) == len(p.patterns()) {
			r.connector.AllowRelay = true
			c.Converted(o.String(), "allowRelay of "+r.name)
			continue
		}
		relay := relays[r.name]
		if relay == nil {
			relay = proto.CloneOf(r.connector)
			relay.AllowRelay = true
			relay.AddressSpaces = p.addTo(nil, r.cost)
			relays[r.name] = relay
			c.Add(r.from.text("Name")+" for accepted domains",
				"Any client may send to these accepted domains. Their mail goes the same way as that of "+r.name+".", relay)
		}
		relay.AddressSpaces = p.addTo(relay.AddressSpaces, r.cost)
		c.Converted(o.String(), "a copy of the connector "+r.name+" with allowRelay")
	}
}

// remoteDomains converts which domains get no delivery reports or no rich text. A domain that gets
// both needs an object only as an exception to a wider one.
func (c *conversion) remoteDomains() {
	list := slices.SortedStableFunc(slices.Values(c.objects[remoteDomain]), func(a, b *object) int {
		return parseDomain(b.text("DomainName")).rank() - parseDomain(a.text("DomainName")).rank()
	})
	done := map[string]bool{}
	for _, o := range list {
		p := parseDomain(o.text("DomainName"))
		needed := slices.ContainsFunc(list, func(wider *object) bool {
			return (wider.is("DeliveryReportEnabled", "false") || wider.is("TNEFEnabled", "false")) && parseDomain(wider.text("DomainName")).covers(p)
		})
		for _, pattern := range p.patterns() {
			if needed && !done[pattern] {
				c.Add("reports "+strings.Replace(pattern, "*", "all", 1), origin(o),
					&directoryv1.MessageFormat{Domain: pattern, NoDeliveryReports: o.is("DeliveryReportEnabled", "false"), UnpackTnef: o.is("TNEFEnabled", "false")})
				c.converted(o, "a MessageFormat", "DeliveryReportEnabled")
				if o.is("TNEFEnabled", "false") {
					c.converted(o, "a MessageFormat", "TNEFEnabled")
				}
			}
			done[pattern] = true
		}
		if !needed {
			c.NotNeeded(o.setting("DeliveryReportEnabled"), "Postroad sends delivery reports by default.")
		}
		if o.is("NDREnabled", "false") {
			c.NotPossible(o.setting("NDREnabled"), "Senders in this domain get bounces.",
				"Refuse unwanted mail during the SMTP dialogue, so that no bounce is needed.")
		}
		c.rest(o, excuse{"AllowedOOFType AutoReplyEnabled AutoForwardEnabled MeetingForwardNotificationEnabled IsInternal TargetDeliveryDomain " +
			"TrustedMailInboundEnabled TrustedMailOutboundEnabled NDRDiagnosticInfoEnabled MessageCountThreshold",
			"These concern the mail of Exchange's own mailboxes."},
			excuse{"CharacterSet NonMimeCharacterSet ContentType DisplaySenderName UseSimpleDisplayName TNEFEnabled LineWrapSize RequiredCharsetCoverage " +
				"ByteEncoderTypeFor7BitCharsets PreferredInternetCodePageForShiftJis", "Postroad passes a message on in the format in which it came."})
	}
}
