package directory_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/importfile"
)

// file is the request that import-recipients makes of a text.
func (o *office) file(text string) *directoryv1.ImportRequest {
	o.t.Helper()
	f, err := importfile.Read([]byte(text), importfile.Options{Domain: "x.test"})
	if err != nil {
		o.t.Fatal(err)
	}
	req := o.request()
	req.Entries, req.Fields = f.Entries, f.Fields
	return req
}

// ldif writes out entries "NAME|attribute: value|attribute: value".
func ldif(entries ...string) (text string) {
	for _, e := range entries {
		text += "dn: cn=" + strings.ReplaceAll(strings.Replace(e, "|", ",dc=x|", 1), "|", "\n") + "\n\n"
	}
	return text
}

// imports runs a request, and wants the recipients, a note, and a second run that changes nothing.
func (o *office) imports(req *directoryv1.ImportRequest, want, note string) {
	o.t.Helper()
	notes := ""
	for _, n := range o.run(req).Notes {
		notes += n.Reason + "\n"
	}
	o.is(want)
	if !strings.Contains(notes, note) || note == "" && notes != "" {
		o.t.Errorf("notes are %q, want %q", notes, note)
	}
	if again := o.run(req); len(again.Changes) > 0 {
		o.t.Errorf("the same import changes %v", again.Changes)
	}
}

// claimants all want help@x.test. Each has a stronger claim than those behind it.
var claimants = texts{
	"primary|objectClass: user|mailNickname: primary|proxyAddresses: SMTP:help@x.test",
	"further|objectClass: user|proxyAddresses: SMTP:further@x.test|proxyAddresses: smtp:HELP@x.test",
	"enabled|objectClass: user|mailNickname: enabled|mail: help@x.test",
	"group|objectClass: group|mail: help@x.test",
	"namesake|objectClass: user|sAMAccountName: Help|mail: help@x.test",
	"service|objectClass: user|sAMAccountName: svc|mail: Help@x.test|userAccountControl: 512",
	"disabled|objectClass: user|sAMAccountName: old|mail: help@x.test|userAccountControl: 514",
	"contact|objectClass: contact|mail: help@x.test|targetAddress: SMTP:help@out.test",
}

// The strongest claim wins in any order of entries, and whoever had the address before.
func TestStrongerClaimWins(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		o := newOffice(t)
		ids := rapid.Bool().Draw(t, "ids")
		for range 3 {
			present := rapid.SliceOfNDistinct(rapid.IntRange(0, len(claimants)-1), 1, -1, rapid.ID).Draw(t, "entries")
			best := slices.Min(present)
			// Of two entries in proxyAddresses, the one that has the address keeps it.
			if holder := o.recipients[directory.Owners(o.recipients)["help@x.test"]]; best == 0 && slices.Contains(present, 1) && directory.HasAddress(holder.GetRecipient(), "further@x.test") {
				continue
			}
			var entries texts
			for _, i := range present {
				entries = append(entries, claimants[i])
				if ids {
					entries[len(entries)-1] += fmt.Sprint("|entryUUID: ", i)
				}
			}
			req := o.file(ldif(entries...))
			req.Fields = nil // as for a DirectorySource
			o.run(req)
			name, _, _ := strings.Cut(claimants[best], "|")
			if got := o.recipients[directory.Owners(o.recipients)["help@x.test"]].GetMetadata().GetSource().GetDn(); got != "cn="+name+",dc=x" {
				t.Fatalf("%q has the address, want %s: %s", got, name, o)
			}
			if again := o.run(req); len(again.Changes) > 0 {
				t.Fatalf("the same import changes %v", again.Changes)
			}
		}
	})
}

func TestWeakerClaims(t *testing.T) {
	const (
		admin = "adm|sAMAccountName: adm|mail: john@x.test"
		john  = "john|mailNickname: john|proxyAddresses: SMTP:john@x.test"
		all   = "all|proxyAddresses: SMTP:all@x.test|member: cn=john,dc=x"
	)
	t.Run("the mailbox is in its group", func(t *testing.T) {
		o := newOffice(t)
		o.imports(o.file(ldif(admin, john, all)), "all all@ has:john; john john@", "john@x.test goes to line 5, which has the stronger claim")
	})
	t.Run("a skipped entry keeps its claim", func(t *testing.T) {
		o := newOffice(t)
		o.imports(o.file(ldif(admin, john+"|delivContLength: much")), "", "stronger claim")
	})
	t.Run("other addresses stay", func(t *testing.T) {
		o := newOffice(t)
		o.run(o.file(ldif(admin + "|mail: adm@x.test")))
		req := o.file(ldif(admin+"|mail: adm@x.test", john))
		req.Prune = false
		req.Fields = texts{"alias"}
		o.imports(req, "adm adm@; john john@", "stronger claim")
	})
	t.Run("only pruning deletes", func(t *testing.T) {
		o := newOffice(t)
		o.run(o.file(ldif(admin)))
		req := o.file(ldif(john, admin))
		req.Prune = false
		o.imports(req, "adm john@", "belongs to Recipient/adm, whose claim is weaker; delete that recipient")
		req.Prune = true
		o.imports(req, "john john@", "stronger claim")
	})
	t.Run("a primary address in a table is no weak claim", func(t *testing.T) {
		o := newOffice(t)
		o.imports(o.file("Email,Aliases\nbob@x.test,ada@x.test\nada@x.test,\n"), "ada ada@; bob bob@", "ada@x.test belongs to Recipient/ada")
	})
}
