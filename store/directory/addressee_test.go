package directory_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

func addresseeObjects(t *testing.T, lines string) []*directory.Object {
	t.Helper()
	objects, err := document.DecodeYAML(strings.NewReader(strings.ReplaceAll(strings.TrimSpace(lines), "\n", "\n---\n")), "addressee.yaml")
	if err != nil {
		t.Fatal(err)
	}
	return objects
}

func TestValuesOfAddressee(t *testing.T) {
	objects := addresseeObjects(t, `
{kind: RecipientPolicy, name: p, spec: {domains: [{domain: a.test}, {domain: b.test, shared: true}]}}
{kind: Recipient, name: all, spec: {addresses: [all@a.test, "smtp:everyone@a.test", "X400:c=fr"], group: {}}}
{kind: Recipient, name: rest, spec: {addresses: [rest@a.test, "*@a.test"], group: {}}}`)
	objects[0].Metadata.Guid = "00000000-0000-0000-0000-000000000001"
	conf, err := directory.NewConfiguration(1, objects[:1])
	if err != nil {
		t.Fatal(err)
	}
	lookup := func(key string) (*directory.Object, bool, error) {
		for _, o := range objects {
			if slices.ContainsFunc(o.GetRecipient().GetAddresses(), func(a string) bool { return directory.AddressKey(a) == key }) {
				return o, true, nil
			}
		}
		return nil, false, nil
	}
	for address, want := range map[string]string{
		"everyone+x@a.test": "all@a.test everyone+x@a.test everyone@a.test",
		"nobody@a.test":     "*@a.test nobody@a.test rest@a.test",
		"pat+x@b.test":      "pat+x@b.test pat@b.test",
		"pat+x@far.test":    "pat+x@far.test", // the meaning of "+" is for that domain to say
	} {
		a, _ := mail.ParseAddress(address)
		values, err := conf.Addressee(a, lookup)
		if got := strings.Join(slices.Compact(slices.Sorted(slices.Values(values))), " "); got != want || err != nil {
			t.Errorf("%s: %q (%v), want %q", address, got, err, want)
		}
	}
}

func TestAddresseeWhereItCannotBeKnown(t *testing.T) {
	const servers = "{kind: Server, name: mx, spec: {hashedRecipients: true}}\n{kind: Server, name: inner, spec: {}}\n"
	const hashed = "Server/mx has hashedRecipients and cannot tell aliases"
	for _, c := range []struct{ object, field, want string }{
		{"MailRule, spec: {action: rewrite, match: addressee = a@b.test, addresses: [{to: c@b.test}]}", "match", "a rewrite rule cannot test"},
		{"MailRule, spec: {action: refuse, match: addressee = a@b.test}", "match", hashed},
		{"MailRule, spec: {action: refuse, match: addressee = a@b.test, servers: [inner]}", "match", ""},
		{"MailRule, spec: {action: hold, match: addressee = a@b.test}", "match", ""},
		{"VirtualServer, spec: {server: mx, checks: [{match: addressee = a@b.test, action: REJECT}]}", "checks", hashed},
		{"VirtualServer, spec: {server: inner, checks: [{match: addressee = a@b.test, action: REJECT}]}", "checks", ""},
	} {
		got := said(addresseeObjects(t, servers+"{name: x, kind: "+c.object+"}"), c.field)
		if !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s: %q, want %q", c.object, got, c.want)
		}
	}
}
