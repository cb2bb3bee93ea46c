package people

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/go-ldap/ldap/v3"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// record reads "attribute value|attribute value".
func record(text string) Record {
	r := Record{Values: map[string][]string{}}
	for pair := range strings.SplitSeq(text, "|") {
		name, value, _ := strings.Cut(pair, " ")
		r.Values[strings.ToLower(name)] = append(r.Values[strings.ToLower(name)], value)
	}
	return r
}

func mapping(t testing.TB, overrides ...string) *Mapping {
	m, err := NewMapping(overrides)
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func TestEntry(t *testing.T) {
	// Each has the address a@x too, and it is wanted first.
	for _, c := range [][2]string{
		{"sAMAccountName ada|proxyAddresses smtp:b@x|proxyAddresses smtp:A@x|proxyAddresses SIP:c@x", `addresses:"b@x" alias:"ada" mailbox{}`},
		{"mail private@y|proxyAddresses x400:c=us;|proxyAddresses SMTP:a@x", `addresses:"X400:c=us;" mailbox{}`},
		{"cn A\xff|givenName G|initials I|sn S|o C|ou D|physicalDeliveryOfficeName O|title T|l L|c FR",
			`display_name:"A\uFFFD" mailbox{} person{given_name:"G" initials:"I" surname:"S" company:"C" department:"D" office:"O" title:"T" city:"L" country:"FR"}`},
		{"homeMDB CN=Store,CN=InformationStore,CN=EX1,CN=Servers,DC=x", `mailbox{home_server:"EX1"}`},
		{"homeMDB CN=DB1,CN=Databases,DC=x", `mailbox{home_server:"DB1"}`},
		{"altRecipient CN=B, DC=x|deliverAndRedirect TRUE", `mailbox{forward_to:"CN=B,DC=x" deliver_and_forward:true}`},
		{"objectClass contact", `contact{target_address:"a@x"}`},
		{"objectClass group|msExchEnableModeration TRUE", `group{} restrictions{authenticated_senders_only:true}`},
		{"objectClass user|targetAddress SMTP:b@y", `contact{target_address:"b@y"}`},
		{"mailRoutingAddress b@y", `contact{target_address:"b@y"}`},
		{"mailRoutingAddress bo", `mailbox{forward_to:"bo"}`},
		{"mailForwardingAddress b@y", `mailbox{forward_to:"b@y" deliver_and_forward:true}`},
		{"mailForwardingAddress b@y|deliveryMode reply|deliveryMode noLocal", `mailbox{forward_to:"b@y"}`},
		{"mailForwardingAddress b@y|deliveryMode noforward", `mailbox{}`},
		{"mailRoutingAddress A@x", `mailbox{}`},
		{"mailRoutingAddress a@h.x|mailHost h.x", `mailbox{home_server:"h.x"}`},
		{"objectClass posixGroup|objectClass posixAccount", `mailbox{}`},
		{"objectClass groupOfNames|member |reportToOwner TRUE", `group{}`},
		{`uniqueMember cn=Zo\C3\AB,dc=x#'01'B|memberUid bo|owner cn=o,dc=x`, `group{members:["cn=Zoë,dc=x","bo"] owner:"cn=o,dc=x"}`},
		{"member;range=1-* c|member;range=0-0 b", `group{members:["b","c"]}`},
		{"msExchPoliciesExcluded {26491CFC-9E50-4857-861B-0CB8DF22B5D7}", `mailbox{} exempt_from_policies:true`},
		{"msExchPoliciesExcluded {3B6813EC-CE89-42BA-9442-D87D4AA30DBC}", `mailbox{}`},
		{"authOrig b|dLMemSubmitPerms c|unauthOrig d|dLMemRejectPerms e|delivContLength 2|submissionContLength 0|msExchRecipLimit 7",
			`mailbox{} restrictions{accept_from:["b","c"] reject_from:["d","e"] max_receive_size:2048 max_send_size:1 max_recipients:7}`},
	} {
		want := &directoryv1.Recipient{}
		if err := prototext.Unmarshal([]byte(`addresses:"a@x" `+c[1]), want); err != nil {
			t.Fatal(err)
		}
		if e := mapping(t).Entry(record(c[0] + "|mail a@x")); e.GetProblem() != "" || !proto.Equal(e.GetRecipient(), want) {
			t.Errorf("%s:\n got %v\nwant %v", c[0], e, want)
		}
	}
}

func TestNoRecipient(t *testing.T) {
	for _, text := range []string{
		"objectClass user|sAMAccountName backup", "proxyAddresses sip:a@x", "objectClass group|member;range=0-0 a",
		"objectClass user|objectClass computer|mail a@x", "mail a@x|msExchRecipientTypeDetails 549755813888",
	} {
		if e := mapping(t).Entry(record(text)); e != nil {
			t.Errorf("%s: %v", text, e)
		}
	}
}

func TestFailsClosed(t *testing.T) {
	for text, want := range map[string]string{
		"mail a@x|msExchRequireAuthToSendTo maybe":           "TRUE or FALSE",
		"mail a@x|delivContLength -1":                        "must be a size",
		"mail a@x|delivContLength 99999999999999999999":      "must be a size",
		"mail a@x|msExchRecipLimit many":                     "whole number",
		"mail a@x|member;range=0-1499 b":                     "from number 1500",
		"mail a@x|member;range=0-0 b|member;range=2-* c":     "from number 1",
		"mail a@x|authOrig;range=1500-* b":                   "from number 0",
		"proxyAddresses;range=0-0 SMTP:a@x":                  "from number 1",
		"mail a@x|objectClass msExchDynamicDistributionList": "group.filter",
		"mail a@x|memberURL ldap:///dc=x":                    "group.filter",
	} {
		if e := mapping(t).Entry(record(text)); !strings.Contains(e.GetProblem(), want) || len(e.Recipient.Addresses) != 1 {
			t.Errorf("%s: %v, want %s", text, e, want)
		}
	}
}

func TestDisabled(t *testing.T) {
	for text, want := range map[string]bool{
		"userAccountControl 512": false, "userAccountControl 514": true,
		"userAccountControl 514|msExchRecipientTypeDetails 1":           true,
		"userAccountControl 514|msExchRecipientTypeDetails 4":           false,
		"userAccountControl 514|msExchRecipientTypeDetails 16":          false,
		"userAccountControl 514|msExchRecipientTypeDetails 34359738368": false,
		"pwdAccountLockedTime 000001010000Z":                            true,
		"pwdAccountLockedTime 20260101000000Z":                          false,
	} {
		if got := mapping(t).Disabled(record(text)); got != want {
			t.Errorf("%s: %v", text, got)
		}
	}
}

func TestOverrides(t *testing.T) {
	m := mapping(t, "addresses=mailAlias, post", "alias=", "person.department = division")
	if got := m.Filter(); got != "(|(mail=*)(mailAlias=*)(post=*)(targetAddress=*))" {
		t.Error(got)
	}
	if got := m.Attributes(); !slices.Contains(got, "division") || slices.Contains(got, "mailNickname") {
		t.Error(got)
	}
	if r := m.Entry(record("post a@x|mailNickname a|department D|division V")).GetRecipient(); r.GetAlias() != "" || r.GetPerson().GetDepartment() != "V" {
		t.Error(r)
	}
	for _, wrong := range []string{"alias", "=cn", "shoe=size", "alias=a)(b", "group=cn", "address= addresses= alias= targetAddress="} {
		if _, err := NewMapping(strings.Fields(wrong)); err == nil {
			t.Errorf("%s is taken", wrong)
		}
	}
}

func TestCells(t *testing.T) {
	for _, c := range []struct {
		field
		cell string
		want []string
	}{
		{addresses, "SMTP:a@x, smtp:b@x;c@x d@x", []string{"SMTP:a@x", "smtp:b@x", "c@x", "d@x"}},
		{addresses, "X400:c=us;a= ;DDA:n=1;;smtp:b@x", []string{"X400:c=us;a= ;DDA:n=1;", "smtp:b@x"}},
		{addresses, `["SMTP:a@x","smtp:b@x"]`, []string{"SMTP:a@x", "smtp:b@x"}},
		{address, "ada byron@x", []string{"ada byron@x"}},
		{members, `"Byron, Ada" <a@x>; Bo <b@x>`, []string{"a@x", "b@x"}},
		{members, "{ada, b@x}", []string{"ada", "b@x"}},
		{members, "Byron, Ada", []string{"Byron, Ada"}},
		{members, `CN=A\;1,DC=x CN=B,CN=Users,DC=x;CN=C,DC=x`, []string{`CN=A\;1,DC=x`, "CN=B,CN=Users,DC=x", "CN=C,DC=x"}},
	} {
		if got := values(c.field, c.cell, false); !slices.Equal(got, c.want) {
			t.Errorf("%s: %q", c.cell, got)
		}
	}
}

// A misspelled path would keep old values for ever.
func TestPathsAreFields(t *testing.T) {
	for _, m := range meanings {
		in := (&directoryv1.Recipient{}).ProtoReflect().Descriptor()
		for name := range strings.SplitSeq(m.path, ".") {
			if fd := in.Fields().ByJSONName(name); fd != nil {
				in = fd.Message()
			} else if name != "" && name != "type" {
				t.Errorf("a Recipient has no %s", m.path)
			}
		}
	}
}

func TestReferenceHasTheFields(t *testing.T) {
	page, err := os.ReadFile("../../docs/reference/imports.md")
	if err != nil {
		t.Fatal(err)
	}
	want := "| Field | Attributes | Further headers |\n|---|---|---|\n"
	for _, m := range meanings {
		want += fmt.Sprintf("| `%s` | %s | %s |\n", m.name, strings.ReplaceAll(m.attributes, " ", ", "), strings.ReplaceAll(m.headers, " ", ", "))
	}
	if !strings.Contains(string(page), want+"\n") {
		t.Errorf("docs/reference/imports.md must have this table:\n%s", want)
	}
}

func FuzzEntry(f *testing.F) {
	f.Add("mail a@x|objectGUID 0123456789abcdef|member;range=0-* cn=a,dc=x|delivContLength 1", `sn=b + CN=a\2C\ff, dc=x`)
	f.Add("proxyAddresses SMTP:a@x|homeMDB CN=a,CN=Servers", "")
	m := mapping(f)
	f.Fuzz(func(t *testing.T, text, dn string) {
		r := record(text)
		r.DN = dn
		if _, err := proto.Marshal(m.Entry(r)); err != nil {
			t.Error(err)
		}
		escaped := (&ldap.AttributeTypeAndValue{Type: "cn", Value: clean(dn)}).String()
		if a, b := NormalDN(escaped+", dc=x"), NormalDN("cn="+ldap.EscapeDN(clean(dn))+",dc=x"); a != b {
			t.Errorf("one DN is %q and %q", a, b)
		}
	})
}

func TestUserNamesBecomeAddresses(t *testing.T) {
	m, err := MappingOf(&directoryv1.DirectorySource{AddressDomain: "example.test", Attributes: []string{"address=cn", "routingAddress=cn"}})
	if err != nil {
		t.Fatal(err)
	}
	e := m.Entry(Record{Values: map[string][]string{"cn": {"Ada Byron", "*", "ada@other.test", "a..b", "ada.byron"}}})
	if got := strings.Join(e.GetRecipient().GetAddresses(), " "); got != "ada.byron@example.test" || e.GetElsewhere().GetTargetAddress() != got {
		t.Errorf("the entry is %v", e)
	}
	if e := m.Entry(Record{Values: map[string][]string{"cn": {"Ada Byron"}}}); e != nil {
		t.Errorf("a name that makes no address gives %v", e)
	}
}
