package directory_test

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

func withSource(t *testing.T, spec string) []*directory.Object {
	t.Helper()
	objs, _, err := document.DecodeBackup(strings.NewReader(`{kind: DirectorySource, name: corp, spec: {`+spec+`}}
---
{kind: Organization, name: example, spec: {failedMail: {keep: false}, secondCopy: {mode: off}}}
---
{kind: RoutingGroup, name: g, spec: {}}
---
{kind: Server, name: c, spec: {routingGroup: g, fqdn: c.example}}
---
{kind: Server, name: b, spec: {routingGroup: g, fqdn: b.example}}
---
{kind: Server, name: a, spec: {routingGroup: g, fqdn: a.example, hashedRecipients: true}}
`), "test")
	if err != nil {
		t.Fatal(err)
	}
	return objs
}

func TestSourceRules(t *testing.T) {
	const urls, bases = `urls: ["ldap://dc1"], `, `bases: ["dc=corp"], `
	const both = urls + bases
	deep := strings.Repeat("(!", 40) + "(a=b)" + strings.Repeat(")", 40)
	pinned := `pinnedCertificates: ["sha256 Fingerprint=9F` + strings.Repeat(":0A", 31) + `"]`
	for spec, want := range map[string]string{
		both + `filter: "mail=*", interval: 48h`: "",
		bases + `urls: ["LDAPS://[::1]:3269/"]`:  "",
		bases:                                    "urls: is missing",
		urls:                                     "bases: is missing",
		bases + `urls: [dc1]`:                    "urls[0]: must be ldaps://",
		bases + `urls: ["ldapi:///run/socket"]`:  "urls[0]: must be ldaps://",
		bases + `urls: ["ldap://me:secret@dc1"]`: "only a server",
		urls + `bases: [corp.example]`:           "distinguished name",
		urls + `bases: [DC=corp,DC=example]`:     "cut at its commas",
		both + `filter: "(mail=*"`:               "RFC 4515",
		both + `attributes: [colour=red]`:        "attributes:",
		both + `pinnedCertificates: ['ab:cd']`:   "64 hexadecimal digits",
		both + pinned:                            "",
		both + pinned + `, caFile: /ca.pem`:      "remove one",
		both + `caFile: ca.pem`:                  "absolute path",
		both + `credentials: {user: me}`:         "passwordFile",
		both + `plaintext: true, credentials: {user: me, passwordFile: /p}`: "crosses the network unencrypted",
		both + `servers: [a]`:                                   "hashedRecipients",
		both + `homeServers: [{server: a}]`:                     "have mailboxes",
		both + `servers: [x]`:                                   "Server/x does not exist",
		both + `servers: [b, b]`:                                "twice",
		both + `homeServers: [{server: x}]`:                     "homeServers[0].server",
		both + `homeServers: [{server: b, filter: "size > 1"}]`: "homeServers[0].filter",
		both + `interval: 10ms`:                                 "1s or more",
		both + `fullInterval: 1m`:                               "below interval",
		both + `filter: "` + deep + `"`:                         "nested more than 32",
		both + `maxRemoval: 101`:                                "1 to 100",
	} {
		got := fmt.Sprint(directory.Check(withSource(t, spec)))
		if !strings.Contains(got, want) || strings.Contains(got, "DirectorySource/corp") != (want != "") || strings.Contains(got, "secret") {
			t.Errorf("%s: %s, want %q", spec, got, want)
		}
	}
}

func TestSourceReader(t *testing.T) {
	for _, tc := range []struct{ servers, down, perimeter, want string }{
		{"", "", "", "b"}, {"", "b", "", "c"}, {"c, b", "", "", "c"}, {"c", "c", "", ""}, {"", "", "b", "c"}, {"", "c", "b", "b"},
	} {
		objs := withSource(t, "servers: ["+tc.servers+"]")
		for i, o := range objs {
			o.Metadata.Guid = directory.GUID{1, byte(i)}.String()
			if s := o.GetServer(); s != nil {
				s.Perimeter = o.Metadata.Name == tc.perimeter
			}
		}
		c, err := directory.NewConfiguration(1, objs)
		if err != nil {
			t.Fatal(err)
		}
		if got := c.SourceReader(objs[0].GetDirectorySource(), func(s directory.Server) bool { return s.Name != tc.down }); got != tc.want {
			t.Errorf("%+v: %q reads", tc, got)
		}
	}
}

func FuzzSourceAddress(f *testing.F) {
	f.Add("ldaps://dc1.corp.example")
	f.Add("ldap://[::1]:3268")
	f.Fuzz(func(t *testing.T, url string) {
		if address, _, err := directory.SourceAddress(url); err == nil {
			if host, port, err := net.SplitHostPort(address); err != nil || host == "" || !directory.ValidPort(port) {
				t.Errorf("%q gives %q", url, address)
			}
		}
	})
}

func FuzzParseFingerprint(f *testing.F) {
	f.Add("sha256 Fingerprint=9F" + strings.Repeat(":0A", 31))
	f.Fuzz(func(t *testing.T, text string) {
		if sum, err := directory.ParseFingerprint(text); err == nil {
			if again, err := directory.ParseFingerprint(fmt.Sprintf("%x", sum)); err != nil || again != sum {
				t.Errorf("%q is %x, and that is %x (%v)", text, sum, again, err)
			}
		}
	})
}
