package directory

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// nobody keeps a list of accepted senders closed when none of them is known: an empty one is
// open to all.
const nobody = "@nobody.invalid"

// withoutReferences is a copy without the fields that name others.
func withoutReferences(r *directoryv1.Recipient) *directoryv1.Recipient {
	r = proto.CloneOf(r)
	if g := r.GetGroup(); g != nil {
		g.Members = nil
		g.Owner = ""
		g.ReportToOwner = false
	}
	if m := r.GetMailbox(); m != nil {
		m.ForwardTo = ""
		m.DeliverAndForward = false
	}
	if x := r.GetRestrictions(); x != nil {
		x.AcceptFrom, x.RejectFrom = nil, nil
	}
	return r
}

// isAddress tells one from a DN, which may have an "@" too.
func isAddress(reference string) bool {
	return strings.Contains(reference, "@") && checkAddress(reference) == nil
}

// outsiders are contacts for the members and owners that are only an address outside.
func (im *importer) outsiders() (contacts []*directoryv1.ImportEntry) {
	known := map[string]bool{}
	for _, r := range im.rows {
		for _, a := range slices.Concat(r.entry.GetRecipient().GetAddresses(), r.entry.GetKeys()) {
			if key := AddressKey(a); !r.lost[key] {
				known[key] = true
			}
		}
	}
	for _, e := range im.req.GetEntries() {
		g := e.GetRecipient().GetGroup()
		for _, a := range append([]string{g.GetOwner()}, g.GetMembers()...) {
			if !isAddress(a) || known[AddressKey(a)] {
				continue
			}
			known[AddressKey(a)] = true
			shared, ours := im.check.domains[domainOf(a)]
			o := im.stored[im.held[AddressKey(a)]]
			authoritative := ours && !shared
			staysStored := o != nil && (!im.req.GetPrune() || !im.owns(o))
			if authoritative || staysStored {
				continue
			}
			contacts = append(contacts, &directoryv1.ImportEntry{Place: cmp.Or(e.GetPlace(), e.GetDn()), Recipient: &directoryv1.Recipient{
				Addresses: []string{a}, Type: &directoryv1.Recipient_Contact{Contact: &directoryv1.Contact{TargetAddress: a}},
			}})
		}
	}
	return contacts
}

// finder gives a function that names the recipient whom an entry means; "" if there is none, or
// more than one. What the source calls so goes before what is stored.
func (im *importer) finder() func(reference string) string {
	var tiers [3]map[string]string
	for i := range tiers {
		tiers[i] = map[string]string{}
	}
	add := func(tier int, name string, keys ...string) {
		for _, key := range keys {
			key = strings.ToLower(key)
			if other, taken := tiers[tier][key]; taken && other != name || key == "" {
				tiers[tier][key] = ""
			} else {
				tiers[tier][key] = name
			}
		}
	}
	for _, r := range im.rows {
		if r.displaced {
			continue
		}
		name := cmp.Or(r.next, r.current).GetMetadata().GetName()
		if owner := im.owners[PrimaryKey(r.spec)]; name == "" && !im.owns(im.after[owner]) {
			name = owner // made by hand or by another source, and the same person
		}
		add(0, name, r.entry.GetDn(), r.spec.GetAlias())
		add(0, name, r.entry.GetKeys()...)
	}
	for name, o := range im.after {
		add(1, name, name, o.GetMetadata().GetSource().GetDn())
		add(2, name, o.GetRecipient().GetAlias(), o.GetRecipient().GetDisplayName())
	}
	return func(reference string) string {
		if a, err := mail.ParseAddress(reference); err == nil {
			if o, _, _ := im.conf.Holder(a, im.lookup); o != nil {
				return o.Metadata.Name
			}
		}
		for _, tier := range tiers {
			if name, ok := tier[strings.ToLower(reference)]; ok {
				return name
			}
		}
		return ""
	}
}

// resolveReferences fills in what [withoutReferences] left out, beside what was carried over.
func (im *importer) resolveReferences() {
	find := im.finder()
	for r := range im.made {
		r.resolve(find)
		im.forward(r, find)
	}
	for name, o := range im.after {
		if im.owns(o) && slices.ContainsFunc(RecipientsNamed(o), func(n string) bool { return im.after[n] == nil }) {
			if o == im.stored[name] {
				o = proto.CloneOf(o)
				im.after[name] = o
			}
			im.forgetDeleted(o.GetRecipient())
		}
	}
	im.unloop()
	for r := range im.made {
		tidy(r.next)
		im.followTarget(r)
	}
}

func (im *importer) lookup(addressKey string) (*Object, bool, error) {
	o := im.after[im.owners[addressKey]]
	return o, o != nil, nil
}

// maxAliases is the longest chain of contacts that is not taken for a loop.
const maxAliases = 32

// followTarget tells of an alias that leads to nobody. It is stored all the same: its target may
// come with the next file.
func (im *importer) followTarget(r *importRow) {
	o := r.next
	for range maxAliases {
		a, err := mail.ParseAddress(o.GetRecipient().GetContact().GetTargetAddress())
		if ours, shared := im.conf.Domain(a.Domain); err != nil || !ours || shared || IsRelayRecipient(o.GetRecipient()) {
			return
		}
		if o, _, _ = im.conf.Find(a, im.lookup); o == nil && !strings.EqualFold(a.Local, "postmaster") {
			r.note("leads to %s, which nobody has; give that address to a recipient", a)
		}
	}
	r.note("leads into a loop of aliases; correct one of their targets")
}

// found looks references up, and notes those that lead nowhere.
func (r *importRow) found(field string, find func(string) string, references ...string) (names []string) {
	var lost []string
	for _, reference := range references {
		if name := find(reference); name != "" {
			names = append(names, name)
		} else if reference != "" {
			lost = append(lost, reference)
		}
	}
	if len(lost) > 0 {
		more := ""
		if len(lost) > 1 {
			more = fmt.Sprintf(", as are %d more", len(lost)-1)
		}
		r.note("%s: %q is left out%s: no recipient, or more than one, is called so; import it too, with an address", field, lost[0], more)
	}
	return names
}

func (r *importRow) resolve(find func(string) string) {
	next := r.next.GetRecipient()
	if g := next.GetGroup(); g != nil {
		said := r.spec.GetGroup()
		g.Members = append(g.Members, r.found("group.members", find, said.GetMembers()...)...)
		for _, name := range r.found("group.owner", find, said.GetOwner()) {
			g.Owner = cmp.Or(g.Owner, name)
		}
		g.ReportToOwner = g.Owner != "" && (g.ReportToOwner || said.GetReportToOwner())
	}
	sender := func(reference string) string {
		name := find(reference)
		if strings.Contains(name, "@") {
			return KindRecipient + "/" + name
		}
		if e, err := ParseSender(reference); name == "" && err == nil && e.Kind != SenderRecipient {
			return AddressPattern(reference)
		}
		return name
	}
	if said := r.spec.GetRestrictions(); said != nil {
		x := next.GetRestrictions()
		x.RejectFrom = append(x.RejectFrom, r.found("restrictions.rejectFrom", sender, said.RejectFrom...)...)
		x.AcceptFrom = append(x.AcceptFrom, r.found("restrictions.acceptFrom", sender, said.AcceptFrom...)...)
		if len(x.AcceptFrom) == 0 && len(said.AcceptFrom) > 0 {
			x.AcceptFrom = []string{nobody}
		}
	}
}

// forward leaves mail in the mailbox where it cannot go on.
func (im *importer) forward(r *importRow, find func(string) string) {
	box := r.next.GetRecipient().GetMailbox()
	said := r.spec.GetMailbox()
	if box == nil {
		return
	}
	address := func(reference string) string {
		if isAddress(reference) {
			return reference
		}
		name := find(reference)
		if name == "" { // it may be a local part
			name = im.owners[AddressKey(reference+"@"+domainOf(PrimaryKey(r.next.GetRecipient())))]
		}
		return PrimaryKey(im.after[name].GetRecipient())
	}
	for _, to := range r.found("mailbox.forwardTo", address, said.GetForwardTo()) {
		box.ForwardTo = cmp.Or(box.ForwardTo, to)
	}
	if box.ForwardTo != "" && HasAddress(r.next.GetRecipient(), box.ForwardTo) {
		box.ForwardTo = ""
	}
	box.DeliverAndForward = box.ForwardTo != "" && (box.DeliverAndForward || said.GetDeliverAndForward())
}

func (im *importer) forgetDeleted(r *directoryv1.Recipient) {
	gone := func(name string) bool { return im.after[name] == nil }
	if g := r.GetGroup(); g != nil {
		g.Members = slices.DeleteFunc(g.Members, gone)
		if gone(g.Owner) {
			g.Owner = ""
			g.ReportToOwner = false
		}
	}
	sender := func(text string) bool { return slices.ContainsFunc(namesAmong([]string{text}), gone) }
	if x := r.GetRestrictions(); x != nil {
		closed := len(x.AcceptFrom) > 0
		x.AcceptFrom = slices.DeleteFunc(x.AcceptFrom, sender)
		x.RejectFrom = slices.DeleteFunc(x.RejectFrom, sender)
		if closed && len(x.AcceptFrom) == 0 {
			x.AcceptFrom = []string{nobody}
		}
	}
}

// tidy gives a recipient one form, in whatever order its source has told things.
func tidy(o *Object) {
	r := o.GetRecipient()
	if g := r.GetGroup(); g != nil {
		slices.Sort(g.Members)
		g.Members = slices.Compact(g.Members)
	}
	if x := r.GetRestrictions(); proto.Size(x) == 0 {
		r.Restrictions = nil
	} else {
		x.AcceptFrom = distinctSenders(x.AcceptFrom)
		x.RejectFrom = distinctSenders(x.RejectFrom)
	}
	if proto.Size(r.Person) == 0 {
		r.Person = nil
	}
	if box := r.GetMailbox(); box != nil && proto.Size(box.Quota) == 0 {
		box.Quota = nil
	}
	tidyContact(r)
	tidyEdits(o)
}

func distinctSenders(list []string) []string {
	byKey := map[string]string{}
	for _, text := range list {
		e, _ := ParseSender(text)
		byKey[e.Key()] = cmp.Or(byKey[e.Key()], text)
	}
	return slices.Sorted(maps.Values(byKey))
}
