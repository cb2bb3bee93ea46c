package directory

import (
	"slices"
	"strings"
)

// aliasWithoutAddress warns of an alias that gets no mail. People who know Postfix take the field
// for a further address, but it is only a short name for templates. An import may fill it for its
// own reasons.
func (c *checker) aliasWithoutAddress(o *Object) {
	r := o.GetRecipient()
	alias := strings.ToLower(r.GetAlias())
	if alias == "" || o.GetMetadata().GetSource() != nil || strings.EqualFold(alias, o.GetMetadata().GetName()) || HasAddress(r, alias) {
		return
	}
	if slices.ContainsFunc(r.GetAddresses(), func(a string) bool { return strings.HasPrefix(AddressKey(a), alias+"@") }) {
		return
	}
	usesAlias := func(t template) bool {
		return slices.ContainsFunc(t.parts, func(p templatePart) bool { return p.verb == 'm' })
	}
	// A template may shorten the alias or add to it, so any address that it has made counts.
	if len(o.GetMetadata().GetGenerated()) > 0 && slices.ContainsFunc(c.byKind[KindRecipientPolicy], func(p *Object) bool {
		return slices.ContainsFunc(templatesOf(p.GetRecipientPolicy()), usesAlias)
	}) {
		return
	}
	address := alias
	if domain := domainOf(PrimaryKey(r)); !strings.Contains(alias, "@") && domain != "" {
		address += "@" + domain
	}
	c.warnf("alias", "is only a short name for address templates, so mail for %s does not reach this recipient; add that address to addresses", address)
}
