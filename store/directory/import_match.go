package directory

import (
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// match finds what was made of each entry before. The surest signs go first for all entries: a
// wrong match would give somebody another's mailbox.
func (im *importer) match() {
	byID, byDN, byAlias, groups := index{}, index{}, index{}, index{}
	for _, name := range im.names {
		if o := im.stored[name]; im.owns(o) {
			byID.add(o.Metadata.Source.Id, o)
			byDN.add(o.Metadata.Source.Dn, o)
			byAlias.add(aliasOf(o), o)
			if o.GetRecipient().GetGroup() != nil {
				groups.add(o.GetRecipient().GetDisplayName(), o)
			}
		}
	}
	named := func(r *importRow, alike func(a, b *directoryv1.Recipient) bool) []*Object {
		list := byAlias.get(cmp.Or(r.spec.Alias, r.wish()))
		switch {
		case len(r.spec.Addresses) == 0 && r.spec.GetGroup() != nil:
			return slices.Concat(list, groups.get(cmp.Or(r.spec.DisplayName, r.spec.Alias)))
		case len(r.spec.Addresses) > 0 && (!im.req.GetPrune() || r.spec.Alias == ""):
			return nil // two files may each have a jsmith; one that lists everybody has one
		}
		return slices.DeleteFunc(slices.Clone(list), func(o *Object) bool { return !alike(r.spec, o.GetRecipient()) })
	}
	matched := map[*Object]bool{}
	for _, candidates := range []func(*importRow) []*Object{
		func(r *importRow) []*Object { return byID.get(printable(r.entry.GetId())) },
		func(r *importRow) []*Object {
			return im.primaryOwners(r.spec.Addresses[:min(1, len(r.spec.Addresses))])
		},
		func(r *importRow) []*Object { return byDN.get(r.entry.GetDn()) },
		func(r *importRow) []*Object { return named(r, sameDetails) },
		func(r *importRow) []*Object { return named(r, sameGivenName) },
		func(r *importRow) []*Object { return im.primaryOwners(r.spec.Addresses) },
	} {
		for _, r := range im.rows {
			if r.current != nil {
				continue
			}
			list := candidates(r)
			if i := slices.IndexFunc(list, func(o *Object) bool { return !matched[o] && im.mayBe(r, o) }); i >= 0 {
				r.current, matched[list[i]] = list[i], true
			}
		}
	}
}

// index finds recipients by a text in any letter case.
type index map[string][]*Object

func (x index) get(text string) []*Object { return x[strings.ToLower(text)] }

func (x index) add(text string, o *Object) {
	if text != "" {
		x[strings.ToLower(text)] = append(x.get(text), o)
	}
}

func sameDetails(a, b *directoryv1.Recipient) bool {
	return a.DisplayName == b.DisplayName && proto.Equal(a.Person, b.Person)
}

// sameGivenName tells one who has married from one who has inherited an alias. An entry without
// addresses has nothing but its alias to go by.
func sameGivenName(entry, stored *directoryv1.Recipient) bool {
	given := func(r *directoryv1.Recipient) string {
		name := r.DisplayName[strings.IndexByte(r.DisplayName, ',')+1:] // "Smith, Jo"
		name, _, _ = strings.Cut(strings.TrimSpace(cmp.Or(r.Person.GetGivenName(), name)), " ")
		return name
	}
	return len(entry.Addresses) == 0 || strings.EqualFold(given(entry), given(stored))
}

// primaryOwners are the stored recipients whose primary address is among these, or would be
// without what policies and people have added.
func (im *importer) primaryOwners(addresses []string) (list []*Object) {
	for _, a := range addresses {
		o := im.stored[im.held[AddressKey(a)]]
		imported := slices.DeleteFunc(ownAddresses(o), func(own string) bool {
			return slices.Contains(o.GetMetadata().GetSource().GetEdited(), "addresses="+own)
		})
		if AddressKey(a) == PrimaryKey(o.GetRecipient()) || indexOfAddress(imported, a) == 0 {
			list = append(list, o)
		}
	}
	return list
}

// mayBe says whether nothing speaks against an entry being a stored recipient.
func (im *importer) mayBe(r *importRow, o *Object) bool {
	source, id := o.GetMetadata().GetSource(), printable(r.entry.GetId())
	switch {
	case im.owns(o) && id != "" && id == source.GetId():
		return true
	case (r.spec.GetGroup() != nil || r.spec.GetContact() != nil && !im.req.GetPrune()) && o.GetRecipient().GetMailbox() != nil:
		return false // the alias "ada: ada, bob" is not to replace ada
	case !im.owns(o):
		return im.req.GetAdopt() && im.config[Key{KindDirectorySource, source.GetName()}] == nil
	case id == "" || source.GetId() == "":
		return true
	}
	// A directory that was loaded anew has new IDs and nothing else.
	return strings.EqualFold(r.entry.GetDn(), source.GetDn()) && r.spec.GetDisplayName() == o.GetRecipient().GetDisplayName()
}
