package directory

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// Addressing gives recipients their addresses by the recipient policies. They are stored with
// the recipient, so that nodes need not know of templates and nobody's address changes because
// somebody else comes or goes. It serves one change.
type Addressing struct {
	policies []addressPolicy // in the order in which they count
	retired  []template
	domains  map[string]bool // DomainKey -> shared
	tried    map[string]int  // by address, the numbers up to which it is taken
}

type addressPolicy struct {
	query     Query
	templates []template
	primary   bool // the first template is that of the primary address
}

// HasTemplates says whether an object is a policy that gives or takes addresses.
func HasTemplates(o *Object) bool {
	p := o.GetRecipientPolicy()
	return p.GetPrimaryAddress() != "" || len(p.GetSecondaryAddresses())+len(p.GetRetiredAddresses()) > 0
}

// templates passes over what cannot be read: that is for [Validate].
func templates(texts []string) (list []template) {
	for _, text := range texts {
		if t, err := parseTemplate(text); err == nil {
			list = append(list, t)
		}
	}
	return list
}

func templatesOf(p *directoryv1.RecipientPolicy) []template {
	return templates(append([]string{p.GetPrimaryAddress()}, p.GetSecondaryAddresses()...))
}

// domainsOf are those that a policy lists, and those of its templates.
func domainsOf(p *directoryv1.RecipientPolicy) []*directoryv1.PolicyDomain {
	list := slices.Clone(p.GetDomains())
	for _, t := range templatesOf(p) {
		if t.domain != "" {
			list = append(list, &directoryv1.PolicyDomain{Domain: t.domain})
		}
	}
	return list
}

// DomainsOf lists the keys of the domains that some policies make the organisation's own, in order.
func DomainsOf(policies []*Object) []string {
	return slices.Sorted(maps.Keys(newChecker(policies).domains))
}

// NewAddressing reads the policies of a configuration.
func NewAddressing(config []*Object) *Addressing {
	c := newChecker(config)
	a := &Addressing{domains: c.domains, tried: map[string]int{}}
	list := c.byKind[KindRecipientPolicy]
	slices.SortFunc(list, func(x, y *Object) int {
		p := x.GetRecipientPolicy()
		q := y.GetRecipientPolicy()
		return cmp.Or(trueFirst(p.GetOrder() > 0, q.GetOrder() > 0), cmp.Compare(p.GetOrder(), q.GetOrder()),
			trueFirst(p.GetFilter() != "", q.GetFilter() != ""), compareKeys(KeyOf(x), KeyOf(y)))
	})
	for _, o := range list {
		p := o.GetRecipientPolicy()
		a.retired = append(a.retired, templates(p.GetRetiredAddresses())...)
		q, err := ParseQuery(p.GetFilter())
		if t := templatesOf(p); err == nil && len(t) > 0 {
			a.policies = append(a.policies, addressPolicy{q, t, p.GetPrimaryAddress() != ""})
		}
	}
	return a
}

// Apply completes changes with the addresses that their recipients get, and adds those of other
// stored recipients. owner names who has an address before the changes.
func (a *Addressing) Apply(changes []Change, others map[string]*Object, owner func(addressKey string) string) []Change {
	concerned := func(o *Object) bool {
		return o.GetRecipient() != nil && len(a.policies)+len(o.GetMetadata().GetGenerated()) > 0
	}
	asked := len(changes)
	others = maps.Clone(others)
	for _, ch := range changes {
		if key := ch.Key(); key.Kind == KindRecipient {
			delete(others, key.Name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(others)) {
		changes = append(changes, changeOf(others[name], others[name]))
	}
	if !slices.ContainsFunc(changes, func(ch Change) bool { return concerned(ch.After) }) {
		return changes[:asked]
	}
	taken := map[string]bool{}
	for _, ch := range changes {
		for _, address := range ch.After.GetRecipient().GetAddresses() {
			taken[AddressKey(address)] = true
		}
	}
	done := changes[:0]
	for i, ch := range changes {
		if concerned(ch.After) {
			next := proto.CloneOf(ch.After)
			a.give(next, func(key string) bool {
				if taken[key] {
					return false
				}
				has := owner(key)
				taken[key] = has == "" || has == next.Metadata.Name
				return taken[key]
			})
			ch = changeOf(ch.Before, next)
			ch.Conflicts = changes[i].Conflicts
		}
		if i < asked || ch.Action != directoryv1.Action_ACTION_UNCHANGED {
			done = append(done, ch)
		}
	}
	return done
}

// Addressed gives a whole organisation with the addresses that its policies make.
func Addressed(all []*Object) []*Object {
	changes := make([]Change, len(all))
	list := make([]*Object, len(all))
	for i, o := range all {
		changes[i] = changeOf(nil, o)
	}
	for i, ch := range NewAddressing(all).Apply(changes, nil, func(string) string { return "" }) {
		list[i] = ch.After
	}
	return list
}

// ownAddresses are those that no policy has made.
func ownAddresses(o *Object) []string {
	return slices.DeleteFunc(slices.Clone(o.GetRecipient().GetAddresses()), func(a string) bool {
		return slices.Contains(o.GetMetadata().GetGenerated(), a)
	})
}

// domainOf is that of an SMTP address, as [DomainKey] writes it; else empty.
func domainOf(address string) string {
	if typ, rest := AddressType(address); typ == TypeSMTP {
		return DomainKey(rest[strings.LastIndexByte(rest, '@')+1:])
	}
	return ""
}

func (a *Addressing) ours(address string) bool {
	_, ours := a.domains[domainOf(address)]
	return ours
}

// policyOf is the first that fits; one without templates if none does.
func (a *Addressing) policyOf(o *Object) addressPolicy {
	r := o.GetRecipient()
	own := ownAddresses(o)
	// An address of ours would let the world write through us to somebody who is only known here.
	stranger := r.GetContact() != nil && len(own) > 0 && !slices.ContainsFunc(own, func(address string) bool {
		return a.ours(address) && !strings.HasPrefix(address, "*@") && AddressKey(address) != AddressKey(r.GetContact().GetTargetAddress())
	})
	for _, p := range a.policies {
		// What a policy makes must not decide which one counts.
		if !stranger && !r.GetExemptFromPolicies() && p.query.filter.Match(queried{o, own}) {
			return p
		}
	}
	return addressPolicy{}
}

// serves says whether a recipient gets any address.
func (a *Addressing) serves(o *Object) bool {
	return slices.ContainsFunc(a.policyOf(o).templates, func(t template) bool { return t.stem(o) != "" })
}

// give changes a recipient's addresses. take says whether one is free, which it is no longer then.
func (a *Addressing) give(o *Object, take func(addressKey string) bool) {
	r := o.GetRecipient()
	meta := o.Metadata
	p := a.policyOf(o)
	due := make([]string, len(p.templates))
	for i, t := range p.templates {
		due[i] = a.addressBy(t, o, take)
	}
	r.Addresses = slices.DeleteFunc(r.Addresses, func(address string) bool {
		return !slices.Contains(due, address) && a.ends(o, address)
	})
	if p.primary {
		putFirst(r, due[0])
	}
	meta.Generated = slices.DeleteFunc(slices.Clone(r.Addresses), func(address string) bool { return !slices.Contains(meta.Generated, address) })
}

// ends says whether an address is a generated one that is retired, or whose domain is gone.
func (a *Addressing) ends(o *Object, address string) bool {
	if o.GetRecipient().GetExemptFromPolicies() || !slices.Contains(o.Metadata.Generated, address) {
		return false
	}
	return domainOf(address) != "" && !a.ours(address) ||
		slices.ContainsFunc(a.retired, func(t template) bool { return t.made(t.stem(o), address) })
}

// addressBy finds the address that a recipient has by a template, or adds the first free one.
func (a *Addressing) addressBy(t template, o *Object, take func(string) bool) string {
	r := o.GetRecipient()
	stem := t.stem(o)
	if stem == "" {
		return ""
	}
	first := t.address(stem, 1)
	if i := indexOfAddress(r.Addresses, first); i >= 0 {
		return r.Addresses[i]
	}
	if i := slices.IndexFunc(r.Addresses, func(address string) bool { return t.made(stem, address) }); i >= 0 {
		return r.Addresses[i] // also if the first is free by now: mail to that is for the one who left
	}
	onward := AddressKey(r.GetContact().GetTargetAddress() + r.GetMailbox().GetForwardTo()) // as its own it would be a loop
	for {
		a.tried[first]++
		if address := t.address(stem, a.tried[first]); AddressKey(address) != onward && take(AddressKey(address)) {
			r.Addresses = append(r.Addresses, address)
			o.Metadata.Generated = append(o.Metadata.Generated, address)
			return address
		}
	}
}

func indexOfAddress(list []string, address string) int {
	key := AddressKey(address)
	return slices.IndexFunc(list, func(a string) bool { return AddressKey(a) == key })
}

// putFirst makes an address the primary one, if the recipient has it.
func putFirst(r *directoryv1.Recipient, address string) {
	if i := indexOfAddress(r.Addresses, address); i > 0 {
		address = r.Addresses[i]
		r.Addresses = slices.Insert(slices.Delete(r.Addresses, i, i+1), 0, address)
	}
}

// keepGenerated carries over what policies have made. Who lists an address as generated and
// leaves it out of the addresses removes it; who lists it among these alone makes it his own.
func keepGenerated(next, current *Object) {
	r := next.GetRecipient()
	meta := next.Metadata
	for _, a := range current.GetMetadata().GetGenerated() {
		if !slices.Contains(meta.Generated, a) && !HasAddress(r, a) {
			r.Addresses = append(r.Addresses, a)
			meta.Generated = append(meta.Generated, a)
		}
	}
	meta.Generated = slices.DeleteFunc(meta.Generated, func(a string) bool { return !slices.Contains(r.GetAddresses(), a) })
}
