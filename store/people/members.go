package people

import (
	"cmp"
	"slices"
	"strings"

	"github.com/postroad/postroad/internal/syntax"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// asGroups prepares a table in which each row names a group, and gives what reads it. Beside a
// column "Members" the others speak of the group; otherwise a row is one member, and they speak
// of that one.
func (t *table) asGroups(memberOf string) func() []*directoryv1.ImportEntry {
	perMember := memberOf != "" || !t.has("members", "groupmembers") && t.reads(members, address, alias, login, displayName)
	if perMember {
		kept := [fieldCount][]column{role: t.columns[role]}
		// An address is the surest name of a member.
		t.move(members, address, t.hasAddresses)
		for _, f := range []field{address, members, dn, alias, login, displayName} {
			kept[members] = append(kept[members], t.columns[f]...)
		}
		for f := range fieldCount {
			if memberOf == "" && (f == group || restricts(f)) {
				kept[f] = t.columns[f]
			}
		}
		t.columns = kept
	}
	return func() []*directoryv1.ImportEntry { return t.groups(memberOf, perMember) }
}

// groups makes one entry of all rows of a group.
func (t *table) groups(memberOf string, perMember bool) (entries []*directoryv1.ImportEntry) {
	byName := map[string]*directoryv1.ImportEntry{}
	for _, row := range t.rows {
		r, problem := t.reading(row)
		r.listed, r.least = true, static
		e := r.read()
		if e == nil {
			continue
		}
		name := nameGroup(e.Recipient, append(r.all(group), clean(memberOf)))
		if wrong := t.misshapen(row); wrong != "" || name == "" {
			entries = append(entries, &directoryv1.ImportEntry{Place: row.Place, Problem: cmp.Or(wrong, "names no group; write it in each row")})
			continue
		}
		g := e.Recipient.GetGroup()
		if perMember {
			r.member(g)
		}
		e.Problem = cmp.Or(problem, e.Problem)
		first := byName[name]
		if first == nil {
			byName[name] = e
			entries = append(entries, e)
			continue
		}
		all := first.Recipient.GetGroup()
		all.Members = append(all.Members, g.Members...)
		all.Owner = cmp.Or(all.Owner, g.Owner)
		first.Recipient.Restrictions = cmp.Or(first.Recipient.Restrictions, e.Recipient.Restrictions)
		if first.Problem == "" && e.Problem != "" {
			first.Place, first.Problem = e.Place, e.Problem
		}
	}
	for _, e := range byName { // such as the "Total" below a table
		if len(e.Recipient.Addresses)+len(e.Recipient.GetGroup().Members) == 0 {
			e.Problem = cmp.Or(e.Problem, "names a group with neither address nor members; give it one of them")
		}
	}
	return entries
}

// nameGroup gives a group what a row calls it, and says what all its rows have in common.
func nameGroup(to *directoryv1.Recipient, names []string) string {
	name := ""
	for _, v := range slices.Backward(names) {
		if strings.Contains(v, "@") {
			to.Addresses = slices.Insert(to.Addresses, 0, syntax.BareAddress(v))
		} else {
			name = cmp.Or(v, name)
		}
	}
	if len(to.Addresses) > 0 || strings.Contains(name, " ") {
		to.DisplayName = cmp.Or(to.DisplayName, name)
	} else {
		to.Alias = cmp.Or(to.Alias, name)
	}
	return strings.ToLower(cmp.Or(cmp.Or(to.Addresses...), name))
}

// member leaves the best of the names that a row has for its member.
func (r *reading) member(g *directoryv1.DistributionGroup) {
	best, _ := r.first(members)
	g.Members = g.Members[:min(len(g.Members), len(r.Values[best.key]))]
	for _, word := range r.all(role) {
		switch fold(word) {
		case "owner":
			g.Owner = cmp.Or(g.Members...)
		case "customer": // Google's member that stands for everybody
			r.fail("has the whole organisation as a member; make it by hand, with group.filter")
		}
	}
}
