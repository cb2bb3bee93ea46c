package directory

import (
	"slices"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// Addressee returns the values of the filter field addressee: the address, the same without its tag,
// and all SMTP addresses of the recipient that gets its mail. That recipient may be a catch-all,
// because its restrictions apply to such mail too.
func (c *Configuration) Addressee(a mail.Address, lookup func(key string) (*Object, bool, error)) ([]string, error) {
	values := []string{a.String()}
	if a.Domain == "" {
		return values, nil
	}
	o, _, err := c.Find(a, lookup)
	if err != nil {
		return nil, err
	}
	_, key, err := c.Holder(a, lookup)
	if err != nil {
		return nil, err
	}
	if untagged := c.withoutTag(a); key == untagged.Key() { // otherwise the tagged address is a recipient's own
		values = append(values, untagged.String())
	}
	for _, text := range o.GetRecipient().GetAddresses() {
		if typ, address := AddressType(text); typ == TypeSMTP && !IsHashed(o) {
			values = append(values, address)
		}
	}
	return values, nil
}

func (c *Configuration) withoutTag(a mail.Address) mail.Address {
	if i := c.tagAt(a); i > 0 {
		a.Local = a.Local[:i]
	}
	return a
}

// ComparesAddressee reports whether a condition uses the field addressee.
func ComparesAddressee(f *filter.Filter) bool {
	return slices.ContainsFunc(f.Comparisons(), func(c filter.Compare) bool { return c.Field == filter.Addressee })
}

// hashedAddressees warns of a check or a refuse rule that cannot see aliases on one of its servers.
func (c *checker) hashedAddressees() {
	const warning = "has the field addressee, but Server/%s has hashedRecipients and cannot tell aliases; name each address of the recipient"
	for _, o := range c.listeners {
		v := o.GetVirtualServer()
		for i, k := range v.GetChecks() {
			if c.servers[v.GetServer()].GetHashedRecipients() && Compares(k, filter.Addressee) {
				c.at = KeyOf(o)
				c.warnf(item("checks", i)+".match", warning, v.GetServer())
			}
		}
	}
	for _, o := range c.byKind[KindMailRule] {
		r := o.GetMailRule()
		if f, _ := RuleFilter(r); !Refuses(r) || !ComparesAddressee(f) {
			continue
		}
		if server := c.hashedServerOf(r); server != "" {
			c.at = KeyOf(o)
			c.warnf("match", warning, server)
		}
	}
}

// hashedServerOf names a server with hashedRecipients on which a rule applies, or returns "".
func (c *checker) hashedServerOf(r *directoryv1.MailRule) string {
	for _, o := range c.byKind[KindServer] {
		name := o.GetMetadata().GetName()
		applies := len(r.GetServers()) == 0 || slices.Contains(r.GetServers(), name)
		if applies && o.GetServer().GetHashedRecipients() {
			return name
		}
	}
	return ""
}
