package directory

import (
	"cmp"
	"strings"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/internal/lazyregexp"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// Query is a filter of recipients: that of a policy, a group or a rule for home servers. The zero
// value fits all.
type Query struct{ filter *filter.Filter }

// ParseQuery reads one; the empty text fits all.
func ParseQuery(text string) (Query, error) {
	if text == "" {
		return Query{}, nil
	}
	f, err := filter.Parse(filter.Recipients, text)
	return Query{f}, err
}

// Fits says whether a recipient is meant.
func (q Query) Fits(o *Object) bool {
	return q.filter.Match(queried{o, o.GetRecipient().GetAddresses()})
}

type queried struct {
	*Object
	addresses []string
}

func (queried) Number(filter.Field) (int64, bool) { return 0, false }

func (o queried) Text(f filter.Field) ([]string, bool) {
	if f != filter.Address {
		return []string{o.text(f)}, true
	}
	var keys []string
	for _, a := range o.addresses {
		keys = append(keys, AddressKey(a))
	}
	return keys, true
}

func (o queried) text(f filter.Field) string {
	meta, r := o.GetMetadata(), o.GetRecipient()
	switch f {
	case filter.Name:
		return meta.GetName()
	case filter.Type:
		return typeOf(r)
	case filter.Alias:
		return aliasOf(o.Object)
	case filter.DisplayName:
		return r.GetDisplayName()
	case filter.GivenName:
		return r.GetPerson().GetGivenName()
	case filter.Surname:
		return r.GetPerson().GetSurname()
	case filter.Company:
		return r.GetPerson().GetCompany()
	case filter.Department:
		return r.GetPerson().GetDepartment()
	case filter.Office:
		return r.GetPerson().GetOffice()
	case filter.Title:
		return r.GetPerson().GetTitle()
	case filter.City:
		return r.GetPerson().GetCity()
	case filter.Country:
		return r.GetPerson().GetCountry()
	case filter.Server:
		return r.GetMailbox().GetHomeServer()
	case filter.Source:
		return meta.GetSource().GetName()
	case filter.DN:
		return meta.GetSource().GetDn()
	}
	return ""
}

func typeOf(r *directoryv1.Recipient) string {
	switch {
	case r.GetGroup() != nil:
		return "group"
	case r.GetContact() != nil:
		return "contact"
	}
	return "mailbox"
}

func aliasOf(o *Object) string {
	name, _, _ := strings.Cut(o.GetMetadata().GetName(), "@")
	return cmp.Or(o.GetRecipient().GetAlias(), name)
}

// ldapFilter is what would be refused in other words, or would fit nobody: a pattern needs "~".
var ldapFilter = lazyregexp.New(`^\s*\(([&|!]|\w+=[^()@~]*\*[^()@]*\)\s*$)`)

func (c *checker) query(field, text string) Query {
	q, err := ParseQuery(text)
	if ldapFilter().MatchString(text) {
		c.failf(field, "is written as for LDAP; write it like `department ~ Sal* and not office = Oslo`")
	} else if err != nil {
		c.failf(field, "%s", err)
	}
	return q
}
