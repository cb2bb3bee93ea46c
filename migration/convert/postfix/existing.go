package postfix

import (
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/migration/convert"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

func (c *converter) readExisting(target convert.Target) {
	for _, o := range target.Existing {
		if o.GetServer() != nil {
			c.servers++
		}
		if o.GetMetadata().GetLabel() != c.Label() || o.GetOrganization() != nil {
			c.existing = append(c.existing, o)
		}
	}
}

// convertSizeLimit raises the organisation's size limit to that of Postfix, unless other servers share it. Zero means no limit.
func (c *converter) convertSizeLimit() {
	i := slices.IndexFunc(c.existing, func(o *directory.Object) bool { return o.GetOrganization() != nil })
	if i < 0 {
		return
	}
	const name = "message_size_limit"
	limit := c.existing[i].GetOrganization().GetMaxMessageSize()
	for _, l := range c.listeners {
		switch size := l.number(name); {
		case limit == 0 || size != 0 && size <= limit:
		case c.servers == 1:
			limit = size
			c.OrganizationSpec().MaxMessageSize = size
			l.converted(name, "maxMessageSize of the Organization, which was lower")
		case size == 0: // Finish reports the other sizes
			l.notPossible(name, "The Organization refuses messages above "+syntax.FormatSize(limit)+".", "Remove its maxMessageSize.")
		}
	}
}

// keepExisting leaves their addresses to the organisation's recipients, which aliases may lead to.
func (r *recipients) keepExisting() {
	r.existingHolders = map[string]*alias{}
	for _, o := range r.existing {
		holder := &alias{name: o.GetMetadata().GetName()}
		for _, address := range o.GetRecipient().GetAddresses() {
			r.existingHolders[strings.ToLower(address)] = holder
		}
	}
}

// checkPostmaster warns if the organisation's postmaster is unknown in a domain whose recipients are now listed.
func (r *recipients) checkPostmaster() {
	for _, o := range r.existing {
		address := strings.ToLower(o.GetOrganization().GetPostmaster())
		if domain := domainOf(address); isAddress(address) && r.canHavePolicy(domain) && !r.acceptsAll(domain) && r.find(address) == nil {
			r.Step("The organisation's postmaster is " + address + ", which no converted Recipient has. Mail for the postmaster waits until " +
				"a Recipient has that address, or until you change postmaster in the Organization.")
		}
	}
}

// compareDomains looks for domains of the organisation that take other mail than Postfix did.
func (r *recipients) compareDomains() {
	for _, o := range r.existing {
		name := o.GetMetadata().GetName()
		if o.GetRecipientPolicy() == nil || r.replaces(o) {
			continue
		}
		for _, d := range o.GetRecipientPolicy().GetDomains() {
			domain := strings.ToLower(d.GetDomain())
			setting := "The domain " + domain + " of the existing RecipientPolicy " + name
			own := r.classes.of(domain) != foreign
			switch {
			case !d.GetShared() && r.passesOnAll(domain):
				r.NotPossible(setting, "Postfix passed on all mail for this domain, but the organisation refuses unknown recipients in it.",
					"Mark the domain as shared if another system has mailboxes in it.")
			case !d.GetShared() || own && r.acceptsAll(domain):
			case own || r.servers > 1:
				r.NotPossible(setting, "The domain is shared, so any client may send to any address in it. Postfix took less.",
					"Remove shared, or refuse that mail with a MailRule.")
			default:
				r.refusals.add(draft{name: "no-relay",
					setting: "the existing shared domain " + domain + ", for which Postfix took no mail from untrusted clients",
					verdict: verdict{action: actionRefuse, reason: "relay access denied"}, guard: is(filter.Submitter, "stranger")},
					inDomain(filter.Recipient, domain), nil)
			}
		}
	}
}

// replaces says whether a converted object takes the place of an existing one.
func (c *converter) replaces(o *directory.Object) bool {
	return slices.ContainsFunc(c.Items, func(i convert.Item) bool { return directory.KeyOf(i.Object) == directory.KeyOf(o) })
}

// compareSeparators looks for domains of the organisation in which converted recipients would get other tagged
// addresses than in Postfix. The policy that init gives a relay takes Postfix's separator. Any other is reported.
func (r *recipients) compareSeparators() {
	converted := map[string]bool{}
	for address := range r.byAddress {
		converted[domainOf(address)] = true
	}
	wanted := cmp.Or(r.main.peek("recipient_delimiter"), "none")
	for _, o := range r.existing {
		policy := o.GetRecipientPolicy()
		separator := cmp.Or(policy.GetTagSeparator(), "+")
		i := slices.IndexFunc(policy.GetDomains(), func(d *directoryv1.PolicyDomain) bool { return converted[strings.ToLower(d.GetDomain())] })
		if i < 0 || separator == wanted || r.replaces(o) {
			continue
		}
		onlyShares := proto.Equal(policy, &directoryv1.RecipientPolicy{Domains: policy.Domains}) &&
			!slices.ContainsFunc(policy.Domains, func(d *directoryv1.PolicyDomain) bool { return !d.GetShared() })
		switch domain := strings.ToLower(policy.Domains[i].GetDomain()); {
		case onlyShares && len(r.existingHolders) == 0 && isSeparator(wanted):
			r.Add("tags", "From recipient_delimiter.", &directoryv1.RecipientPolicy{Domains: policy.Domains, TagSeparator: wanted})
			r.main.converted("recipient_delimiter", "tagSeparator of the existing RecipientPolicy")
		case !r.policyDomains[domain] || policy.GetTagSeparator() != "":
			r.differs("The RecipientPolicy " + o.GetMetadata().GetName() + " has the tagSeparator " + separator + " for " + domain +
				", and Postfix had " + wanted + ". An address with a tag may therefore take another alias or route. Change tagSeparator to avoid that.")
		}
	}
}

// isSeparator says whether a recipient policy can have the value as its tagSeparator.
func isSeparator(value string) bool { return slices.Contains(list("none + - = _ #"), value) }

// passesOnAll says whether Postfix sent the mail for every address of a domain to another host.
func (r *recipients) passesOnAll(domain string) bool {
	if r.classes.of(domain) == foreign {
		return true
	}
	return r.acceptsAll(domain) && r.classes.of(domain) == relayed
}
