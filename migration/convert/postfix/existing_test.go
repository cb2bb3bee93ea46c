package postfix

import (
	"fmt"
	"strings"
	"testing"

	"github.com/postroad/postroad/migration/convert"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

// The organisation is like the one that `postroad init --type relay` makes.
const organization = `
{kind: Organization, name: corp, spec: {maxMessageSize: 50MiB, postmaster: admin@corp.example.test}}
---
{kind: RecipientPolicy, name: default, spec: {domains: [{domain: corp.example.test, shared: %v}]}}
---
{kind: RoutingGroup, name: office}
---
{kind: Server, name: new, spec: {routingGroup: office, fqdn: new.corp.example.test}}
---
{kind: VirtualServer, name: mx, spec: {server: new}}
---
{kind: SMTPConnector, name: internet, spec: {routingGroup: office, localBridgeheads: [new], addressSpaces: ["*"]}}
---
{kind: Recipient, name: bruno, spec: {addresses: [bob@corp.example.test, info@corp.example.test], mailbox: {homeServer: new}}}
`

func TestIntoAnOrganization(t *testing.T) {
	const domain = "The domain corp.example.test of the existing RecipientPolicy default"
	for _, c := range []struct {
		sample        string
		shared        bool
		want, missing string
	}{
		{"provider", true, "match: submitter = stranger and recipient ~ *@corp.example.test", ""},
		{"provider", false, "kind: SMTPConnector\nname: internet\n", domain},
		{"by-sender", true, "kind: RecipientPolicy\nname: default\nlabel: from-postfix\nspec:\n  domains: [{domain: corp.example.test}, ", "virtual_alias_maps, info@corp.example.test; The store for the host's users"},
	} {
		existing, err := document.DecodeYAML(strings.NewReader(fmt.Sprintf(organization, c.shared)), "organization")
		if err != nil {
			t.Fatal(err)
		}
		r, err := Convert("testdata/"+c.sample, convert.Target{Existing: existing})
		if err == nil {
			err = r.Finish()
		}
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(missing(r), "; "); !strings.Contains(r.File(), c.want) || got != c.missing {
			t.Errorf("%+v: %q is missing:\n%s", c, got, r.File())
		}
	}
}

func TestWhatInitHasLeft(t *testing.T) {
	relay := fmt.Sprintf(organization, true)
	second := relay + "---\n{kind: Server, name: other, spec: {routingGroup: office, fqdn: other.corp.example.test}}"
	for _, c := range []struct{ name, existing, source, want string }{
		{"a catch-all in a foreign domain", relay, "virtual_alias_maps = inline:{@corp.example.test=a@example.net}", "submitter = stranger and recipient ~ *@corp"},
		{"a postmaster without a recipient", relay, "virtual_alias_domains = corp.example.test", "postmaster is admin@corp.example.test"},
		{"no size limit", relay, "message_size_limit = 0", "kind: Organization"},
		{"a limit that other servers share", second, "message_size_limit = 0", "refuses messages above 50MiB"},
		{"a second conversion", strings.Replace(relay, "name: corp,", "name: corp, label: from-postfix,", 1), "", "maxMessageSize: 50MiB"},
	} {
		existing, err := document.DecodeYAML(strings.NewReader(c.existing), "organization")
		must(t, err)
		r, err := Convert(folderOf(t, usual+c.source+"\n"), convert.Target{Existing: existing, Server: "new"})
		must(t, err)
		must(t, r.Finish())
		if !strings.Contains(r.File(), c.want) {
			t.Errorf("%s: the file lacks %q:\n%s", c.name, c.want, r.File())
		}
	}
}

// A Postfix without an SMTP service gets a stopped virtual server, which replaces that of the routing group on purpose.
func TestBesideTheVirtualServerOfAGroup(t *testing.T) {
	site := strings.Replace(fmt.Sprintf(organization, true), "{server: new}", "{routingGroup: office}", 1) +
		"---\n{kind: Server, name: other, spec: {routingGroup: office, fqdn: other.corp.example.test}}"
	existing, err := document.DecodeYAML(strings.NewReader(site), "organization")
	must(t, err)
	existing, err = directory.Overlay(nil, existing)
	must(t, err)
	r, err := Convert(folderOf(t, usual+"master_service_disable = inet\n"), convert.Target{Existing: existing, Server: "new"})
	must(t, err)
	must(t, r.Finish())
	converted, err := document.DecodeYAML(strings.NewReader(r.File()), "converted")
	must(t, err)
	if _, err := directory.Overlay(existing, converted); err != nil || !strings.Contains(r.File(), "state: stopped") {
		t.Errorf("%v:\n%s", err, r.File())
	}
}
