package directory_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

type importCase struct {
	before, first, hand, then []string // an apply, an import, an apply, the import in question
	with                      func(*directoryv1.ImportRequest)
	want, note                string
}

func runImports(t *testing.T, cases map[string]importCase) {
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			o := newOffice(t)
			o.apply(c.before...)
			o.run(o.request(c.first...))
			o.apply(c.hand...)
			req := o.request(c.then...)
			if c.with != nil {
				c.with(req)
			}
			notes := ""
			for _, n := range o.run(req).Notes {
				notes += n.Place + ": " + n.Reason + "\n"
			}
			o.is(c.want)
			if !strings.Contains(notes, c.note) || c.note == "" && notes != "" {
				t.Errorf("notes are %q, want %q", notes, c.note)
			}
			if again := o.run(req); len(again.Changes) > 0 {
				t.Errorf("the same import changes %v", again.Changes)
			}
		})
	}
}

type texts = []string

const (
	ada = "1: addresses: [ada@x.test]"
	bob = "2: addresses: [bob@x.test]"
)

func TestImportMatches(t *testing.T) {
	adds := func(r *directoryv1.ImportRequest) {
		r.Prune = false
		r.Fields = texts{"person.title"}
	}
	runImports(t, map[string]importCase{
		"renamed":          {first: texts{ada}, then: texts{"1: addresses: [lee@x.test]"}, want: "ada lee@"},
		"swapped":          {first: texts{ada, bob}, then: texts{"1: addresses: [bob@x.test]", "2: addresses: [ada@x.test]"}, want: "ada bob@; bob ada@"},
		"successor":        {first: texts{ada}, then: texts{"9: addresses: [ada@x.test]"}, want: "ada-2 ada@"},
		"loaded anew":      {first: texts{ada}, then: texts{ada}, with: func(r *directoryv1.ImportRequest) { r.Entries[0].Id = "new" }, want: "ada ada@"},
		"old address kept": {first: texts{ada[1:]}, then: texts{": addresses: [lee@x.test, ada@x.test]"}, want: "ada lee@ ada@"},
		"same alias":       {first: texts{ada[1:]}, then: texts{": alias: ADA, addresses: [lee@x.test]"}, want: "ada lee@"},
		"married":          {first: texts{ada[1:] + ", displayName: Ada Byron"}, then: texts{": alias: ada, addresses: [lee@x.test], displayName: Ada Lee"}, want: "ada lee@ called:Ada Lee"},
		"inherited alias":  {first: texts{ada[1:] + ", displayName: 'Lee, Ada'"}, then: texts{": alias: ada, addresses: [lee@x.test], displayName: 'Lee, Adam'"}, want: "ada-2 lee@ called:Lee, Adam"},
		"group by its title": {first: texts{ada, ": addresses: [g@x.test], displayName: All Staff, group: {}"}, then: texts{": displayName: All Staff, group: {members: [ada+x@x.test]}"},
			with: adds, want: "ada ada@; g g@ has:ada called:All Staff"},
		"namesake":    {first: texts{ada[1:]}, then: texts{": alias: ada, addresses: [lee@x.test]"}, with: adds, want: "ada ada@; ada-2 lee@"},
		"name in use": {hand: texts{mailboxText("Ada", "addresses: [a@x.test]")}, then: texts{ada}, want: "Ada a@; ada-2 ada@"},
		"fewer columns": {first: texts{": addresses: [ada@x.test, a@x.test], displayName: A, contact: {targetAddress: a@out.test}"},
			then: texts{ada[1:]}, with: adds, want: "ada ada@ a@ >a@out.test called:A"},
		"alias of a mailbox": {first: texts{ada}, then: texts{": addresses: [ada@x.test], group: {members: [ada]}"}, with: adds, want: "ada ada@", note: "belongs to Recipient/ada"},
		"names alone": {hand: texts{policyText("p", `primaryAddress: "%s@x.test"`)},
			then: texts{": person: {givenName: Jo, surname: Li}", ": person: {givenName: Jo, surname: Li, city: Oslo}"}, want: "jo.li li@; jo.li-2 li2@"},
		"home servers": {then: texts{ada + ", mailbox: {homeServer: TWO.x.test}", bob + ", mailbox: {homeServer: EX01}", "3: addresses: [cy@x.test]"},
			with: func(r *directoryv1.ImportRequest) {
				r.HomeServers = []*directoryv1.HomeServerRule{{Filter: "server ~ ex*", Server: "two"}}
			}, want: "ada ada@ @two; bob bob@ @two", note: "line 3: has no home server"},
	})
}

func TestImportSkips(t *testing.T) {
	runImports(t, map[string]importCase{
		"address twice":     {then: texts{ada, "2: addresses: [ADA@x.test]"}, want: "ada ada@", note: "line 2: ADA@x.test belongs to Recipient/ada (line 1)"},
		"holder goes first": {first: texts{bob}, then: texts{"1: addresses: [ada@x.test, bob@x.test]", bob}, want: "ada ada@; bob bob@", note: "line 1: bob@x.test belongs"},
		"broken, and stays": {first: texts{ada}, then: texts{"1: addresses: [ada@]", "2: addresses: [ada@x.test]"}, want: "ada ada@", note: "the domain is missing"},
		"private address":   {then: texts{"1: addresses: [ada@out.test]"}, note: "is in no domain of ours"},
		"no address":        {then: texts{"1: alias: ada"}, note: "has no address"},
		"ID twice":          {then: texts{ada, "1: addresses: [b@x.test]"}, want: "ada ada@", note: "line 2: has the ID of line 1"},
		"control":           {then: texts{ada + `, displayName: "A\r\nBcc:\ex"`}, want: "ada ada@ called:A  Bcc: x"},
		"too many": {then: texts{ada}, with: func(r *directoryv1.ImportRequest) {
			r.Entries[0].Recipient.Addresses = slices.Repeat(texts{"a@x.test"}, directory.MaxAddresses+1)
		}, note: "has 1001 addresses"},
	})
}

func TestImportReferences(t *testing.T) {
	g := "7: addresses: [g@x.test], "
	runImports(t, map[string]importCase{
		"members": {then: texts{g + "group: {members: [CN=2, ada@x.test, ada, p@out.test, gone@x.test], owner: cn=1}", ada, bob + ", mailbox: {forwardTo: cn=1}"},
			want: "ada ada@; bob bob@ >ada@; g g@ has:ada,bob,p@out.test owner:ada; p@out.test p@out.test >p@out.test", note: `"gone@x.test" is left out`},
		"closed stays closed": {first: texts{ada, g + "group: {}, restrictions: {acceptFrom: [cn=1]}"}, then: texts{g + "group: {}, restrictions: {acceptFrom: [cn=1]}"},
			want: "g g@ from:@nobody.invalid", note: "restrictions.acceptFrom"},
		"dead alias":      {then: texts{g + "contact: {targetAddress: root@x.test}"}, want: "g g@ >root@", note: "leads to root@x.test, which nobody has"},
		"loop of aliases": {then: texts{g + "contact: {targetAddress: ada@x.test}", ada + ", contact: {targetAddress: g@x.test}"}, want: "ada ada@ >g@; g g@ >ada@", note: "a loop of aliases"},
		"loop": {then: texts{ada, bob, g + "group: {members: [cn=1, cn=8]}", "8: addresses: [h@x.test], group: {members: [cn=2, cn=7]}", "9: addresses: [i@x.test], group: {members: [cn=7]}"},
			want: "ada ada@; bob bob@; g g@ has:ada,bob; h h@ has:ada,bob; i i@ has:g", note: "in the loop: g, h"},
	})
}

func TestImportAndHand(t *testing.T) {
	own := texts{`kind: Recipient, name: a, spec: {addresses: [ada@x.test, more@x.test], displayName: Mine, mailbox: {homeServer: two}}`}
	runImports(t, map[string]importCase{
		"hand wins": {hand: own, then: texts{ada, "7: addresses: [g@x.test], group: {members: [cn=1]}"}, want: "a ada@ more@ @two called:Mine; g g@ has:a", note: "made by hand"},
		"adopted":   {hand: own, then: texts{ada + ", displayName: Theirs"}, with: func(r *directoryv1.ImportRequest) { r.Adopt = true }, want: "a ada@ more@ @two called:Theirs"},
		"edits stay": {first: texts{ada + ", displayName: A"}, hand: texts{`kind: Recipient, name: ada, spec: {addresses: [ada@x.test, more@x.test], mailbox: {homeServer: two}}`},
			then: texts{"1: addresses: [lee@x.test], displayName: B, mailbox: {homeServer: one}"}, want: "ada lee@ more@ @two called:B"},
		"primary stays": {first: texts{ada[1:]}, hand: texts{mailboxText("ada", "addresses: [more@x.test, ada@x.test]")}, then: texts{ada[1:]}, want: "ada more@ ada@"},
		"detached":      {first: texts{ada}, hand: texts{"source: {}, " + mailboxText("ada", "addresses: [ada@x.test]")}, want: "ada ada@"},
		"still a member": {first: texts{ada, bob}, hand: texts{`kind: Recipient, name: g, spec: {addresses: [g@x.test], group: {members: [ada]}}`},
			want: "ada ada@; g g@ has:ada", note: "Recipient/ada: is gone from the source, and stays while it is used by Recipient/g"},
		"address replaced": {first: texts{ada[1:]}, hand: texts{mailboxText("ada", "addresses: [new@x.test]")}, then: texts{ada[1:]}, want: "ada new@ ada@"},
		"still a password": {first: texts{ada}, hand: texts{"kind: Account, name: Ada, spec: {password: x}"}, want: "ada ada@", note: "used by Account/Ada"},
		"still a target":   {first: texts{ada}, hand: texts{"kind: Recipient, name: c, spec: {addresses: [c@x.test], contact: {targetAddress: ada@x.test}}"}, want: "ada ada@; c c@ >ada@", note: "used by Recipient/c"},
		"postmaster": {first: texts{ada}, hand: texts{"kind: Organization, name: o, spec: {postmaster: ada@x.test}"},
			then: texts{": addresses: [postmaster@x.test], contact: {targetAddress: root@x.test}"}, want: "ada ada@", note: "would take the mail of ada@x.test"},
		"other source": {first: texts{ada}, then: texts{bob}, with: func(r *directoryv1.ImportRequest) { r.Source = "it" }, want: "ada ada@; bob bob@"},
	})
}

func TestEditIsGivenBack(t *testing.T) {
	o := newOffice(t)
	req := o.request(ada + ", displayName: Theirs, person: {city: Oslo}")
	o.run(req)
	mine := mailboxText("ada", "addresses: [ada@x.test], displayName: Mine")
	if w := directory.Reverted(o.apply(mine)); len(w) != 1 || !strings.Contains(w[0].Rule, "removed from person.city comes back") {
		t.Errorf("warnings: %v", w)
	}
	o.run(req)
	o.is("ada ada@ called:Mine")
	o.apply(`source: {name: hr, id: "1"}, ` + mine)
	o.run(req)
	o.is("ada ada@ called:Theirs")
}

func TestRemovalsWait(t *testing.T) {
	var all texts
	for i := range 98 {
		all = append(all, fmt.Sprintf("%d: addresses: [u%[1]d@x.test, second%[1]d@x.test], mailbox: {}, person: {city: Oslo}", i))
	}
	for _, g := range []string{"g", "h"} {
		all = append(all, g+": addresses: ["+g+"@x.test], group: {members: [u90, u91]}, restrictions: {authenticatedSendersOnly: true}")
	}
	replaced := func(old, by string) texts {
		return strings.Split(strings.ReplaceAll(strings.Join(all, "\n"), old, by), "\n")
	}
	for want, entries := range map[string]texts{
		"":                                all[5:],
		"6 of 100 recipients would be":    all[6:],
		"100 of 100 recipients would be":  nil,
		"98 of 100 recipients would be":   replaced("second", "third"),
		"98 of 98 mailboxes would become": replaced("mailbox: {}", "contact: {targetAddress: a@out.test}"),
		"98 of 98 people would lose":      replaced("city", "office"),
		"2 of 2 groups would lose all":    replaced("u90, u91", ""),
		"2 of 2 closed recipients would":  replaced("true", "false"),
		"line 1 is skipped, and may be o": append(texts{": addresses: [u0@]"}, all[1:]...),
	} {
		o := newOffice(t)
		o.run(o.request(all...))
		req := o.request(entries...)
		req.MaxRemoval = 0
		hold := o.run(req).Hold
		if !strings.HasPrefix(hold.GetReason(), want) || want == "" && hold != nil {
			t.Fatalf("hold is %v, want %q", hold, want)
		}
		other := o.request(all[20:]...)
		other.MaxRemoval = 0
		other.Confirm = hold.GetToken()
		if o.run(other).Hold == nil {
			t.Errorf("%q: its token confirms other removals", want)
		}
		req.Confirm = hold.GetToken()
		if o.run(req).Hold != nil {
			t.Errorf("%q: held though it is confirmed", want)
		}
	}
}

func drawEntry(t *rapid.T) string {
	one := func(of ...string) string { return rapid.SampledFrom(of).Draw(t, "") }
	some := func(of ...string) string {
		return strings.Join(rapid.SliceOfN(rapid.SampledFrom(of), 0, 3).Draw(t, ""), ", ")
	}
	addresses := texts{"a@x.test", "A@x.test", "b@x.test", "c@x.test", "d@x.test", "hand@x.test", "p@out.test", "a@y.test", "bad@"}
	references := append(texts{"cn=1", "cn=2", "cn=3", "a", "b", "hand", "list"}, addresses...)
	restrictions := strings.TrimSuffix("acceptFrom: ["+some(references...)+"]", "acceptFrom: []")
	return fmt.Sprintf("%s: addresses: [%s], alias: %q, restrictions: {%s}, %s", one("", "1", "2", "3", "4"), some(addresses...), one("", "a", "B"), restrictions,
		one("mailbox: {}", "mailbox: {deliverAndForward: true, forwardTo: "+one(references...)+"}", "contact: {targetAddress: "+one(addresses...)+"}",
			"group: {members: ["+some(references...)+"], reportToOwner: true, owner: "+one(references...)+"}"))
}

// drawDoubts may make the addresses of an entry informal, and put its mailbox on another system.
func drawDoubts(t *rapid.T, e *directoryv1.ImportEntry) {
	if rapid.IntRange(0, 2).Draw(t, "informal") == 2 {
		e.InformalAddresses = e.Recipient.Addresses
	}
	if rapid.IntRange(0, 2).Draw(t, "elsewhere") == 2 {
		e.Elsewhere = &directoryv1.Contact{
			TargetAddress: rapid.SampledFrom(texts{"", "a@x.test", "p@out.test"}).Draw(t, "target"), MailHost: rapid.SampledFrom(texts{"", "h.test"}).Draw(t, "host"),
			CopyTo: rapid.SliceOfN(rapid.SampledFrom(texts{"b@x.test", "a@y.test"}), 0, 2).Draw(t, "copies"),
		}
	}
}

// Whatever sources say, the directory stays valid, what others made is not touched, and nobody
// goes whom the source still has.
func TestImportsKeepTheRules(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		o := newOffice(t)
		o.apply(mailboxText("hand", "addresses: [hand@x.test]"))
		if rapid.Bool().Draw(t, "policy") {
			o.apply(policyText("p", `primaryAddress: "@y.test", secondaryAddresses: ["@x.test"]`))
		}
		for range 5 {
			req := o.request(rapid.SliceOfN(rapid.Custom(drawEntry), 0, 6).Draw(t, "entries")...)
			req.Source, req.Prune = rapid.SampledFrom(texts{"hr", "it"}).Draw(t, "source"), rapid.Bool().Draw(t, "prune")
			req.Fields = rapid.SliceOfN(rapid.SampledFrom(texts{"addresses", "type", "group.members"}), 0, 2).Draw(t, "fields")
			if rapid.Bool().Draw(t, "no home server") {
				req.HomeServers = nil
			}
			for _, e := range req.Entries {
				drawDoubts(t, e)
			}
			asked := proto.CloneOf(req)
			before := &office{recipients: maps.Clone(o.recipients)}
			was := before.String()
			for _, ch := range o.run(req).Changes {
				source := ch.Before.GetMetadata().GetSource()
				itsEntry := func(e *directoryv1.ImportEntry) bool { return e.Id != "" && e.Id == source.GetId() }
				i := slices.IndexFunc(req.Entries, itsEntry)
				listed := i >= 0 && req.Entries[i].InformalAddresses == nil // otherwise a stronger claim may displace it
				if ch.Before != nil && source.GetName() != req.Source || ch.After == nil && (listed || !req.Prune) {
					t.Fatalf("%s is %s", ch.Key(), ch.Action)
				}
			}
			if before.String() != was || !proto.Equal(asked, req) {
				t.Fatal("the arguments were changed")
			}
			if o.recipients["a"] != nil && o.recipients["list"] == nil {
				o.apply(`kind: Recipient, name: list, spec: {addresses: [list@x.test], group: {members: [a]}}`)
			}
			// An address that an entry gives up may be the one that an earlier entry waits for.
			for n := 0; ; n++ {
				if res := o.run(req); res.Hold != nil || len(res.Changes) == 0 {
					break
				} else if n > len(req.Entries) {
					t.Fatalf("the same import goes on changing %v", res.Changes)
				}
			}
		}
	})
}

func BenchmarkPlanImport(b *testing.B) {
	for _, n := range []int{10_000, 100_000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			o := newOffice(b)
			o.apply(policyText("p", `primaryAddress: "%g.%s@x.test"`))
			req := o.request("g: addresses: [g@x.test], group: {}", "0: person: {givenName: Jo, surname: Li}")
			for g, i := req.Entries[0].Recipient.GetGroup(), 1; i < n; i++ {
				e := proto.CloneOf(req.Entries[1])
				e.Id = fmt.Sprint(i)
				e.Dn = fmt.Sprint("cn=", i)
				e.Recipient.Addresses = texts{fmt.Sprintf("u%d@x.test", i)}
				req.Entries = append(req.Entries, e)
				if i%5 == 0 {
					g.Members = append(g.Members, e.Dn)
				}
			}
			o.run(req)
			for b.Loop() {
				if res, err := directory.PlanImport(req, o.config, o.recipients); err != nil || res.Unchanged != n+1 {
					b.Fatal(res.Unchanged, err)
				}
			}
		})
	}
}

func TestImportWithPolicy(t *testing.T) {
	policy := texts{policyText("p", `primaryAddress: "%g@x.test", filter: department != T, retiredAddresses: ["@x.test"]`)}
	sam := ": addresses: [sf@x.test], person: {givenName: Sam}"
	jo := ": person: {givenName: Jo, department: "
	runImports(t, map[string]importCase{
		"given away": {before: policy, first: texts{sam}, then: texts{": addresses: [sam@x.test]", sam}, want: "sf sam@ sf@", note: "line 1: sam@x.test belongs to Recipient/sf by a RecipientPolicy"},
		"given back": {before: policy, first: texts{sam}, hand: texts{"generated: [sam@x.test], " + mailboxText("sf", "addresses: [sf@x.test], exemptFromPolicies: true")},
			then: texts{": addresses: [sam@x.test]", sam}, want: "sam sam@; sf sf@"},
		"namesakes in another order": {before: policy, first: texts{jo + "A}", jo + "B}"}, then: texts{jo + "B}, displayName: Jo B", jo + "A}, displayName: Jo A"},
			want: "jo jo@ called:Jo A; jo-2 jo2@ called:Jo B"},
		"namesakes who both move": {before: policy, first: texts{jo + "A}", jo + "B}"}, then: texts{jo + "C}", jo + "D}"}, with: func(r *directoryv1.ImportRequest) { r.Prune = false },
			want: "jo jo@; jo-2 jo2@", note: "may be Recipient/jo or Recipient/jo-2"},
		"namesake with its address": {before: policy, first: texts{jo + "A}", jo + "B}"}, then: texts{jo + "C}, addresses: [jo2@x.test]"}, want: "jo-2 jo2@"},
		"last address retired":      {before: policy, first: texts{jo + "A}"}, then: texts{jo + "T}", ada}, want: "ada ada@; jo jo@", note: "has no address"},
		"catch-all":                 {before: policy, then: texts{": addresses: ['*@x.test'], contact: {targetAddress: ada@x.test}", ada}, want: "ada ada@; catch-all *@ >ada@"},
	})
}
