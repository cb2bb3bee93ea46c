package directory_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

const manyGroups = 10_000

// nested has the groups g0, g1 and so on. Each has a person and the groups that inner names.
func (o *office) nested(n int, inner func(i int) []int) *directoryv1.ImportRequest {
	req := o.request()
	for i := range n {
		g := &directoryv1.DistributionGroup{Members: texts{fmt.Sprintf("p%d@x.test", i)}}
		for _, j := range inner(i) {
			g.Members = append(g.Members, fmt.Sprintf("g%d@x.test", j))
		}
		req.Entries = append(req.Entries,
			&directoryv1.ImportEntry{Recipient: &directoryv1.Recipient{Addresses: texts{fmt.Sprintf("g%d@x.test", i)}, Type: &directoryv1.Recipient_Group{Group: g}}},
			&directoryv1.ImportEntry{Recipient: &directoryv1.Recipient{Addresses: g.Members[:1:1], Type: &directoryv1.Recipient_Mailbox{Mailbox: &directoryv1.Mailbox{}}}})
	}
	return req
}

// A loop of distribution groups costs memory in proportion to its size.
func TestLargeLoopStaysSmall(t *testing.T) {
	o := newOffice(t)
	req := o.nested(manyGroups, func(i int) []int { return []int{(i + 1) % manyGroups} })
	req.Entries[0].Recipient.Restrictions = &directoryv1.RecipientRestrictions{AuthenticatedSendersOnly: true}
	res := o.run(req)
	members := 0
	for _, r := range o.recipients {
		members += len(r.GetRecipient().GetGroup().GetMembers())
	}
	if members > 3*manyGroups || len(res.Notes) != 1 {
		t.Fatalf("%d members and %d notes for %d groups", members, len(res.Notes), manyGroups)
	}
	// The way to the people must not lead through g0, which is closed.
	inner := func(name string) []string { return o.recipients[name].GetRecipient().GetGroup().GetMembers() }
	if len(inner("g1")) != manyGroups || fmt.Sprint(inner("g0"), inner("g77")) != "[g1 p0] [g1 p77]" {
		t.Errorf("g1 has %d members, g0 has %.50s, g77 has %.50s", len(inner("g1")), fmt.Sprint(inner("g0")), fmt.Sprint(inner("g77")))
	}
}

// chain is a whole organisation in which each group has the next one, and with back the first too.
func chain(t *testing.T, n int, back bool) (all []*directory.Object) {
	for _, o := range newOffice(t).config {
		all = append(all, o)
	}
	for i := range n {
		g := &directoryv1.DistributionGroup{}
		if i+1 < n {
			g.Members = texts{fmt.Sprint("g", i+1)}
		}
		if back && i > 0 {
			g.Members = append(g.Members, "g0", fmt.Sprint("g", i))
		}
		all = append(all, &directory.Object{
			Metadata: &directoryv1.Metadata{Kind: directory.KindRecipient, Name: fmt.Sprint("g", i)},
			Spec:     &directoryv1.Object_Recipient{Recipient: &directoryv1.Recipient{Addresses: texts{fmt.Sprintf("g%d@x.test", i)}, Type: &directoryv1.Recipient_Group{Group: g}}},
		})
	}
	return all
}

func TestLoopsAreToldBriefly(t *testing.T) {
	problems := directory.Validate(chain(t, manyGroups, true))
	if len(problems) == 0 || len(problems) > manyGroups {
		t.Fatalf("%d problems", len(problems))
	}
	for _, p := range problems {
		if len(p.Rule) > 200 || !strings.Contains(p.Rule, "contains itself") {
			t.Fatalf("%d octets: %.300s", len(p.Rule), p.Rule)
		}
	}
}

func TestDeepNestingIsWarnedOf(t *testing.T) {
	for depth, want := range map[int]int{255: 0, 256: 1, manyGroups: 1} {
		problems, warnings := directory.Check(chain(t, depth, false))
		warnings = slices.DeleteFunc(warnings, func(p directory.Problem) bool { return p.Kind != directory.KindRecipient })
		if got := strings.Count(fmt.Sprint(warnings), "Recipient/g0: group.members: groups are nested"); len(problems) > 0 || got != want || len(warnings) > 2 {
			t.Errorf("depth %d: %.300s", depth, fmt.Sprint(problems, warnings))
		}
	}
}
