package directory

import (
	"cmp"
	"slices"
	"strings"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// match finds what was made of each entry before. The surest signs go first for all entries: a
// wrong match would give somebody another's mailbox.
func (im *importer) match() {
	m := matcher{im, index{}, index{}, index{}, index{}, index{}}
	for _, name := range im.names {
		m.add(im.stored[name])
	}
	matched := map[*Object]bool{}
	for _, sign := range []struct {
		candidates func(*importRow) []*Object
		alike      func(entry, stored *directoryv1.Recipient) bool // nil: the sign is enough
		unsure     bool                                            // it does not tell several apart
		exact      bool                                            // it holds for a displaced entry too
	}{
		{candidates: func(r *importRow) []*Object { return m.byID.get(printable(r.entry.GetId())) }, exact: true},
		{candidates: m.unmoved, exact: true},
		{candidates: func(r *importRow) []*Object { return m.byAddress.get(PrimaryKey(r.spec)) }},
		{candidates: func(r *importRow) []*Object { return m.byDN.get(r.entry.GetDn()) }},
		{candidates: m.named, alike: sameDetails},
		{candidates: m.named, alike: agree, unsure: true},
		{candidates: m.named, alike: sameGivenName, unsure: true},
		{candidates: m.formerly, alike: sameGivenName, unsure: true},
	} {
		for _, r := range im.rows {
			if r.current != nil || r.displaced && !sign.exact {
				continue
			}
			list := slices.DeleteFunc(slices.Clone(sign.candidates(r)), func(o *Object) bool {
				return matched[o] || !im.mayBe(r, o) || sign.alike != nil && !sign.alike(r.spec, o.GetRecipient())
			})
			switch list = slices.Compact(list); {
			case len(list) == 1 || len(list) > 1 && !sign.unsure:
				r.current = list[0]
				matched[list[0]] = true
				if r.displaced {
					im.displaced[r.current] = true
				}
			case len(list) > 1 && !r.skipped:
				r.skip("may be %s or %s; give it the address of the one that it is", KeyOf(list[0]), KeyOf(list[1]))
			}
		}
	}
}

type matcher struct {
	*importer
	byID, byAddress, byDN, byAlias, groups index
}

func (m matcher) add(o *Object) {
	source := o.Metadata.Source
	if own := ownAddresses(o); len(own) > 0 || source.GetAddress() != "" {
		m.byAddress.add(AddressKey(cmp.Or(source.GetAddress(), cmp.Or(own...))), o)
	}
	if !m.owns(o) {
		return
	}
	m.byID.add(source.Id, o)
	m.byDN.add(source.Dn, o)
	m.byAlias.add(aliasOf(o), o)
	if o.GetRecipient().GetGroup() != nil {
		m.groups.add(o.GetRecipient().GetDisplayName(), o)
	}
}

// unmoved are the recipients that have an entry's DN and its primary address as the source gives
// it. The address alone does not tell apart two entries that both claim it. An entry without a DN
// that has given up its first address is the recipient that has its second one too.
func (m matcher) unmoved(r *importRow) (list []*Object) {
	dn := r.entry.GetDn()
	primary := PrimaryKey(r.entry.GetRecipient())
	for _, o := range m.byAddress.get(primary) {
		sameDN := dn != "" && strings.EqualFold(o.Metadata.Source.GetDn(), dn)
		hasSecondAddress := dn == "" && r.lost[primary] && m.held[PrimaryKey(r.spec)] == o.Metadata.Name
		if sameDN || hasSecondAddress {
			list = append(list, o)
		}
	}
	return list
}

func (m matcher) named(r *importRow) []*Object {
	list := m.byAlias.get(cmp.Or(r.spec.Alias, r.wish()))
	switch {
	case len(r.spec.Addresses) == 0 && r.spec.GetGroup() != nil:
		return slices.Concat(list, m.groups.get(cmp.Or(r.spec.DisplayName, r.spec.Alias)))
	case len(r.spec.Addresses) > 0 && (!m.req.GetPrune() || r.spec.Alias == ""):
		return nil // two files may each have a jsmith; one that lists everybody has one
	}
	return list
}

// formerly are those whose primary address is among an entry's. One that a policy has made says
// something only of who has no other.
func (m matcher) formerly(r *importRow) (list []*Object) {
	for _, a := range r.spec.Addresses {
		key := AddressKey(a)
		list = append(list, m.byAddress.get(key)...)
		if o := m.stored[m.held[key]]; o != nil && indexOfAddress(append(ownAddresses(o), PrimaryKey(o.GetRecipient())), a) == 0 {
			list = append(list, o)
		}
	}
	return list
}

// index finds recipients by a text in any letter case.
type index map[string][]*Object

func (x index) get(text string) []*Object { return x[strings.ToLower(text)] }

func (x index) add(text string, o *Object) {
	if text != "" {
		x[strings.ToLower(text)] = append(x.get(text), o)
	}
}

// details are the texts that tell namesakes apart.
func details(r *directoryv1.Recipient) [10]string {
	p := r.GetPerson()
	return [...]string{r.GetDisplayName(), p.GetGivenName(), p.GetInitials(), p.GetSurname(), p.GetCompany(),
		p.GetDepartment(), p.GetOffice(), p.GetTitle(), p.GetCity(), p.GetCountry()}
}

func sameDetails(a, b *directoryv1.Recipient) bool { return details(a) == details(b) }

func compatible(a, b string) bool { return a == "" || b == "" || strings.EqualFold(a, b) }

// agree says whether all details that both have are the same.
func agree(a, b *directoryv1.Recipient) bool {
	x, y := details(a), details(b)
	return slices.EqualFunc(x[:], y[:], compatible) && sameGivenName(a, b)
}

// sameGivenName tells one who has married from one who has inherited an alias or an address.
func sameGivenName(a, b *directoryv1.Recipient) bool {
	given := func(r *directoryv1.Recipient) string {
		name := r.DisplayName[strings.IndexByte(r.DisplayName, ',')+1:] // "Smith, Jo"
		name, _, _ = strings.Cut(strings.TrimSpace(cmp.Or(r.Person.GetGivenName(), name)), " ")
		return name
	}
	return a.GetGroup() != nil || compatible(given(a), given(b))
}

// mayBe says whether nothing speaks against an entry being a stored recipient.
func (im *importer) mayBe(r *importRow, o *Object) bool {
	source := o.GetMetadata().GetSource()
	id := printable(r.entry.GetId())
	sameDN := source.GetDn() != "" && strings.EqualFold(r.entry.GetDn(), source.GetDn())
	aliasOfOne := r.spec.GetContact() != nil && !im.req.GetPrune() && !sameDN
	isAlias := r.spec.GetGroup() != nil || aliasOfOne
	switch {
	case im.owns(o) && id != "" && id == source.GetId():
		return true
	case isAlias && o.GetRecipient().GetMailbox() != nil:
		return false // the alias "ada: ada, bob" is not to replace ada
	case !im.owns(o):
		return im.req.GetAdopt() && im.config[Key{KindDirectorySource, source.GetName()}] == nil
	case id == "" || source.GetId() == "":
		return true
	}
	// A directory that was loaded anew has new IDs and nothing else.
	return strings.EqualFold(r.entry.GetDn(), source.GetDn()) && r.spec.GetDisplayName() == o.GetRecipient().GetDisplayName()
}
