package directory

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// defaultMaxRemoval is in percent.
const defaultMaxRemoval = 5

// prune deletes the source's recipients that no entry stands for. One stays while an object of
// somebody else names it, as with any deletion.
func (im *importer) prune() (notes []*directoryv1.ImportNote) {
	if !im.req.GetPrune() {
		return nil
	}
	listed := map[*Object]bool{}
	users := map[string][]Key{}
	for _, r := range im.rows {
		listed[r.current] = !r.displaced
	}
	for _, o := range slices.AppendSeq(slices.Collect(maps.Values(im.config)), maps.Values(im.stored)) {
		if !im.owns(o) {
			for _, name := range im.usedBy(o) {
				users[name] = append(users[name], KeyOf(o))
			}
		}
	}
	for _, name := range im.names {
		switch o := im.stored[name]; {
		case listed[o] || !im.owns(o):
		case len(users[name]) == 0:
			delete(im.after, name)
		default:
			notes = append(notes, stillNamed(o, users[name]))
		}
	}
	return notes
}

// usedBy names the stored recipients that an object needs.
func (im *importer) usedBy(o *Object) []string {
	r := o.GetRecipient()
	switch account := o.GetAccount(); {
	case o.GetOrganization() != nil:
		return []string{im.held[AddressKey(Postmaster(o.GetOrganization(), im.conf.FirstDomain()))]}
	case account != nil && !account.GetDisabled(): // its password would send as the next one of that name
		name := cmp.Or(account.GetRecipient(), o.Metadata.Name)
		return []string{name, strings.ToLower(name), im.held[AddressKey(name)]}
	}
	names := RecipientsNamed(o)
	for _, to := range append([]string{r.GetMailbox().GetForwardTo(), r.GetContact().GetTargetAddress()}, r.GetContact().GetCopyTo()...) {
		if im.addressing.ours(to) {
			names = append(names, im.held[AddressKey(to)])
		}
	}
	return names
}

func stillNamed(o *Object, users []Key) *directoryv1.ImportNote {
	slices.SortFunc(users, compareKeys)
	return &directoryv1.ImportNote{
		Place: KeyOf(o).String(), Reason: "is gone from the source, and stays while it is used by " + listed(slices.Compact(users)) + "; change or delete that",
	}
}

// loss is one way in which a source that shows only a part of itself does harm: an account may
// lose the right to read entries, or only some of their attributes.
type loss struct {
	what    string
	exposed func(r *directoryv1.Recipient) bool
	hit     func(before, after *directoryv1.Recipient) bool
}

func losses() []loss {
	size := func(r *directoryv1.Recipient) int { return len(r.GetGroup().GetMembers()) }
	closed := func(r *directoryv1.Recipient) bool {
		return r.GetRestrictions().GetAuthenticatedSendersOnly() || len(r.GetRestrictions().GetAcceptFrom()) > 0
	}
	return []loss{
		{"recipients would be deleted or lose an address", func(*directoryv1.Recipient) bool { return true }, func(before, after *directoryv1.Recipient) bool {
			return slices.ContainsFunc(before.GetAddresses(), func(a string) bool { return !HasAddress(after, a) })
		}},
		{"mailboxes would become something else", func(r *directoryv1.Recipient) bool { return r.GetMailbox() != nil },
			func(_, after *directoryv1.Recipient) bool {
				return after != nil && after.GetMailbox() == nil
			}},
		{"people would lose a detail that filters see",
			func(r *directoryv1.Recipient) bool { return r.GetPerson() != nil }, func(before, after *directoryv1.Recipient) bool {
				was, is := details(before), details(after)
				return after != nil && !slices.EqualFunc(was[:], is[:], func(was, is string) bool { return was == "" || is != "" })
			}},
		{"groups would lose all members", func(r *directoryv1.Recipient) bool { return size(r) > 1 }, func(_, after *directoryv1.Recipient) bool {
			return after != nil && size(after) == 0
		}},
		{"closed recipients would be open to all", closed, func(_, after *directoryv1.Recipient) bool { return after != nil && !closed(after) }},
	}
}

// hold says why changes need a person's word; nil if they do not, or have it.
func (im *importer) hold(changes []Change) *directoryv1.ImportHold {
	limit := int(cmp.Or(im.req.GetMaxRemoval(), defaultMaxRemoval))
	reason := ""
	sum := sha256.New()
	for _, l := range losses() {
		all := 0
		for _, o := range im.stored {
			if im.owns(o) && l.exposed(o.GetRecipient()) {
				all++
			}
		}
		var hit []Key
		for _, ch := range changes {
			if before := ch.Before.GetRecipient(); im.owns(ch.Before) && l.exposed(before) && l.hit(before, ch.After.GetRecipient()) {
				hit = append(hit, ch.Key())
				fmt.Fprintln(sum, l.what, ch.Key(), ch.Action)
			}
		}
		// One who leaves an office of ten is no accident.
		if 100*len(hit) > limit*all && (len(hit) > 1 || len(im.rows) == 0) {
			reason = cmp.Or(reason, fmt.Sprintf("%d of %d %s, more than %d%%: %s", len(hit), all, l.what, limit, listed(hit)))
		}
	}
	unknown := slices.IndexFunc(im.rows, func(r *importRow) bool {
		return r.skipped && !r.displaced && r.current == nil && r.entry.GetId()+r.entry.GetDn() == "" && im.owners[PrimaryKey(r.spec)] == ""
	})
	if deleted := slices.IndexFunc(changes, func(ch Change) bool { return ch.After == nil }); unknown >= 0 && deleted >= 0 {
		reason = cmp.Or(reason, fmt.Sprintf("%s is skipped, and may be one of those who would be deleted, such as %s",
			im.rows[unknown].place(), changes[deleted].Key()))
	}
	token := fmt.Sprintf("%.6x", sum.Sum(nil))
	if reason == "" || token == im.req.GetConfirm() {
		return nil
	}
	return &directoryv1.ImportHold{Reason: reason, Token: token}
}
