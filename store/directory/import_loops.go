package directory

import (
	"cmp"
	"slices"
	"strings"
)

// maxFlatLoop is the largest loop whose groups each get a list of all members. That costs groups
// times members, which for 10,000 groups is more memory than a node has.
const maxFlatLoop = 20

// unloop mends groups that contain each other, which other directories allow: mail for any of
// them reaches the members of all.
func (im *importer) unloop() {
	inner := map[string][]string{}
	rows := map[string]*importRow{}
	for name := range im.after {
		for _, m := range im.membersOf(name) {
			if im.after[m].GetRecipient().GetGroup() != nil {
				inner[name] = append(inner[name], m)
			}
		}
	}
	for r := range im.made {
		if name := r.next.Metadata.Name; inner[name] != nil {
			rows[name] = r
		}
	}
	for _, loop := range loopsAmong(inner) {
		im.open(loop, rows)
	}
}

func (im *importer) membersOf(group string) []string {
	return im.after[group].GetRecipient().GetGroup().GetMembers()
}

// open takes the groups of one loop out of each other, as far as the import makes them. In a large
// loop only one group gets all members, and the others get that group.
func (im *importer) open(loop []string, rows map[string]*importRow) {
	inLoop := func(name string) bool { _, found := slices.BinarySearch(loop, name); return found }
	var all []string
	var made []*importRow
	for _, name := range loop {
		all = append(all, im.membersOf(name)...)
		if rows[name] != nil {
			made = append(made, rows[name])
		}
	}
	slices.Sort(all)
	all = slices.DeleteFunc(slices.Compact(all), inLoop)
	if len(loop) <= maxFlatLoop || len(made) == 0 {
		for _, r := range made {
			r.next.GetRecipient().GetGroup().Members = slices.Clone(all)
			r.note("group.members: the group contains itself, and gets the members of all in the loop: %s", strings.Join(loop, ", "))
		}
		return
	}
	// The restrictions and the owner of that group count for all, so it should have none.
	hub := slices.MinFunc(made, func(a, b *importRow) int {
		x := a.next.GetRecipient()
		y := b.next.GetRecipient()
		return cmp.Or(trueFirst(x.GetRestrictions() == nil, y.GetRestrictions() == nil),
			trueFirst(!x.GetGroup().GetReportToOwner(), !y.GetGroup().GetReportToOwner()))
	})
	for _, r := range made {
		g := r.next.GetRecipient().GetGroup()
		g.Members = append(slices.DeleteFunc(g.Members, inLoop), hub.next.Metadata.Name)
	}
	hub.next.GetRecipient().GetGroup().Members = all
	hub.note("group.members: %d groups contain each other (%s, and more); this one gets the members of all, and the others get this one as a member",
		len(loop), strings.Join(loop[:5], ", "))
}

// loopsAmong gives the sorted names of each set of groups that contain each other (strongly
// connected components, by Kosaraju).
func loopsAmong(inner map[string][]string) (loops [][]string) {
	outer := map[string][]string{}
	for name, list := range inner {
		for _, m := range list {
			outer[m] = append(outer[m], name)
		}
	}
	var order []string
	seen, placed := map[string]bool{}, map[string]bool{}
	for name := range inner {
		postorder(inner, name, seen, func(n string) { order = append(order, n) })
	}
	for _, name := range slices.Backward(order) {
		var loop []string
		postorder(outer, name, placed, func(n string) { loop = append(loop, n) })
		if len(loop) > 1 || len(loop) == 1 && slices.Contains(inner[name], name) {
			slices.Sort(loop)
			loops = append(loops, loop)
		}
	}
	return loops
}

// postorder visits what can be reached from a name and was not seen, the name last.
func postorder(edges map[string][]string, name string, seen map[string]bool, visit func(string)) {
	if seen[name] {
		return
	}
	seen[name] = true
	for _, next := range edges[name] {
		postorder(edges, next, seen, visit)
	}
	visit(name)
}
