//go:build integration

package identity

import (
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	goldap "github.com/go-ldap/ldap/v3"

	"github.com/postroad/postroad/store/ldap"
	"github.com/postroad/postroad/test/e2e/harness"
)

const preWindows2000 = "CN=Pre-Windows 2000 Compatible Access,CN=Builtin," + harness.LDAPBase

// Hardening guides empty the group through which ordinary accounts read the state and the groups of users.
func TestHardenedActiveDirectory(t *testing.T) {
	t.Parallel()
	o := newOffice(t, harness.StartSamba(t), "reader@corp.test")
	for _, login := range []string{"reader", "ada", "kim", "lou", "max"} {
		o.add(dn(login), "objectClass: user", "sAMAccountName: "+login, "mail: "+login+"@example.test", "userAccountControl: 512",
			"unicodePwd: "+unicodePwd(right))
	}
	o.add(admins, "objectClass: group", "member: "+dn("ada"))
	o.add(dn("night shift"), "objectClass: group", "member: "+dn("kim"))
	o.add(desk, "objectClass: group", "member: "+dn("night shift"))
	o.set(harness.LDAPBase, "lockoutThreshold", "3")
	o.set(preWindows2000, "member")

	expect(t, outcome(o.signIn("kim", right)), "kim operator")
	if ada, err := o.signIn("ada", right); err != nil || ada.Until.IsZero() {
		t.Errorf("the session of an account whose state is hidden has no end of its own: %+v, %v", ada, err)
	}
	expect(t, failure(nil, o.client.Check(t.Context(), o.spec, o.source)), "refusal: .*userAccountControl.*Pre-Windows 2000")
	o.sparesAccounts()
	o.appliesFilters()
	o.notesHiddenStateInImport()
	o.set("CN=Protected Users,CN=Users,"+harness.LDAPBase, "member", dn("max"))
	expect(t, outcome(o.signIn("max", right)), "refusal: .*Protected Users")
	o.set(dn("kim"), "userAccountControl", "514")
	expect(t, outcome(o.signIn("kim", right)), "refusal: the account is disabled")

	s := o.siteWithHiddenState()
	o.set(preWindows2000, "member", dn("reader"))
	s.doctorSays("People can sign in")
	if ada, err := o.signIn("ada", right); err != nil || !ada.Until.IsZero() {
		t.Errorf("with the right, the session is still short: %+v, %v", ada, err)
	}
}

func (o office) sparesAccounts() {
	expect(o.t, outcome(o.signIn("lou", "a typo")), "refusal: the password is wrong")
	expect(o.t, outcome(o.signIn("lou", right)), "lou viewer")
	for i := range 6 {
		expect(o.t, outcome(o.signIn("lou", fmt.Sprint("guess ", i))), "refusal: the password (is wrong|was not tried)")
	}
	windows, err := goldap.DialURL(o.SecureURL, goldap.DialWithTLSConfig(&tls.Config{InsecureSkipVerify: true}))
	harness.Must(o.t, err)
	defer windows.Close()
	if err := windows.Bind(dn("lou"), right); err != nil {
		o.t.Errorf("the guesses have locked the account: %v", err)
	}
	expect(o.t, outcome(o.signIn("lou", right)), "lou viewer")
}

// appliesFilters signs in as a virtual server does.
func (o office) appliesFilters() {
	const enabled = "(!(userAccountControl:1.2.840.113556.1.4.803:=2))"
	for filter, want := range map[string]string{
		"(memberOf=" + dn("night shift") + ")":                             "kim",
		"(!(MemberOf=" + dn("night shift") + "))":                          "ada",
		"(memberOf=" + desk + ")":                                          "",
		"(memberOf:1.2.840.113556.1.4.1941:=" + desk + ")":                 "kim",
		"(&" + enabled + "(memberOf=" + goldap.EscapeFilter(admins) + "))": "ada",
	} {
		var admitted []string
		for _, name := range []string{"ada", "kim"} {
			err := ldap.NewPasswords().Check(o.t.Context(), ldap.Realm{Source: o.source, Filter: filter}, name, right, func(ldap.User) error { return nil })
			if err == nil {
				admitted = append(admitted, name)
			}
		}
		if got := strings.Join(admitted, " "); got != want {
			o.t.Errorf("%s admits %q, want %q", filter, got, want)
		}
	}
}

func (o office) notesHiddenStateInImport() {
	defer func() { o.source.SkipDisabled = false }()
	for _, o.source.SkipDisabled = range []bool{false, true} {
		reader, err := ldap.NewReader(o.source)
		harness.Must(o.t, err)
		read, err := reader.Read(o.t.Context(), true)
		harness.Must(o.t, err)
		if len(read.Entries) != 5 || strings.Contains(fmt.Sprint(read.Notes), "userAccountControl") != o.source.GetSkipDisabled() {
			o.t.Errorf("with skipDisabled %t: %d entries, and the notes %v", o.source.GetSkipDisabled(), len(read.Entries), read.Notes)
		}
	}
}

func (o office) siteWithHiddenState() site {
	s := newSite(o.t)
	s.Apply(fmt.Sprintf(`{kind: DirectorySource, name: corp, spec: {urls: [%q], pinnedCertificates: [%q], bases: [%q], skipDisabled: true,
  homeServers: [{server: relay}], credentials: {user: reader@corp.test, passwordFile: %q}}}
---
{kind: SignIn, name: corp, spec: {ldap: {source: corp}, admins: {groups: [%q]}}}`,
		o.SecureURL, o.source.GetPinnedCertificates()[0], staff, o.source.GetCredentials().GetPasswordFile(), admins)).OK(o.t)
	s.Edit("VirtualServer/relay", "spec:\n", "spec:\n  authentication: {ldap: {source: corp}}\n").OK(o.t)
	for _, check := range []string{"console-sign-in", "ldap-auth", "ldap"} {
		harness.Shows(o.t, time.Minute, func() string { return harness.OneLine(s.Ctl("doctor", "--check", check).Stdout) },
			"FAIL", "userAccountControl", "Pre-Windows 2000 Compatible Access")
	}
	s.open("/sign-in", "Password")
	s.tab.Fill("#name", "ada")
	s.tab.Fill("#password", right)
	s.tab.Press("Sign in")
	s.tab.See("ada (corp)", "admin on relay")
	log, err := os.ReadFile(filepath.Join(s.Data, "log", "etcd.log"))
	harness.Must(o.t, err)
	harness.Must(o.t, harness.Matches(string(log), `console_session_granted.*valid_for\W+(10m0s|600\b)`))
	return s
}
