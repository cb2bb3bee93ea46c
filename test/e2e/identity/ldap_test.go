//go:build integration

package identity

import (
	"errors"
	"strings"
	"testing"

	"github.com/go-ldap/ldap/v3"

	"github.com/postroad/postroad/node/authority/consoleusers"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/test/e2e/harness"
)

const (
	right  = harness.LDAPPassword
	staff  = "ou=Staff," + harness.LDAPBase
	admins = "cn=Mail Admins (all)," + staff
	desk   = "cn=desk," + staff
)

func dn(name string) string { return "cn=" + name + "," + staff }

// office is an LDAP directory, and a SignIn that asks it.
type office struct {
	*harness.LDAP
	t      *testing.T
	client *consoleusers.Client
	spec   *directoryv1.SignIn
	source *directoryv1.DirectorySource
}

func newOffice(t *testing.T, d *harness.LDAP, reader string) office {
	fingerprint := harness.Command(t, "", harness.Program(t, "openssl"), "x509", "-noout", "-fingerprint", "-sha256", "-in", d.CertificateFile).OK(t).Stdout
	o := office{d, t, consoleusers.NewClient(), &directoryv1.SignIn{
		Ldap:      &directoryv1.LDAPAuthentication{Source: "corp", Filter: "(!(cn=out))"},
		Admins:    &directoryv1.RoleHolders{Groups: []string{strings.ToUpper(admins)}},
		Operators: &directoryv1.RoleHolders{Groups: []string{desk}},
		Viewers:   &directoryv1.RoleHolders{Users: []string{"LOU", "max@example.test", "twin@example.test", "out"}},
	}, &directoryv1.DirectorySource{
		Urls: []string{d.SecureURL}, Bases: []string{staff}, PinnedCertificates: []string{strings.TrimSpace(fingerprint)},
		Credentials: &directoryv1.OutboundCredentials{User: reader, PasswordFile: harness.TempFile(t, right)},
	}}
	o.add(staff, "objectClass: organizationalUnit")
	return o
}

// add makes an entry from lines of the form "attribute: value".
func (o office) add(dn string, lines ...string) {
	o.t.Helper()
	req := ldap.NewAddRequest(dn, nil)
	for _, line := range lines {
		name, value, _ := strings.Cut(line, ": ")
		req.Attribute(name, []string{value})
	}
	harness.Must(o.t, o.Admin.Add(req))
}

func (o office) set(dn, attribute string, values ...string) {
	o.t.Helper()
	req := ldap.NewModifyRequest(dn, nil)
	req.Replace(attribute, values)
	harness.Must(o.t, o.Admin.Modify(req))
}

func (o office) signIn(name, password string) (consoleusers.Person, error) {
	return o.client.CheckPassword(o.t.Context(), o.spec, o.source, name, password, nil)
}

// session signs a user in, and returns a function that looks the user up again.
func (o office) session(name string) func() string {
	o.t.Helper()
	p, err := o.signIn(name, right)
	harness.Must(o.t, err)
	return func() string { return outcome(o.client.LookUp(o.t.Context(), o.spec, o.source, p)) }
}

// users has the mail addresses of the users by their login names.
var users = map[string]string{"ada": "ada", "kim": "kim", "lou": "lou", "max": "max", "eve": "eve", "out": "out", "twin1": "twin", "twin2": "twin"}

// givesRoles needs ada among the admins, and kim at the desk.
func (o office) givesRoles() {
	t := o.t
	for _, c := range [][3]string{
		{"ada", right, "ada admin"}, {"ADA@example.test", right, "ada admin"}, {"kim", right, "kim operator"},
		{"lou", right, "lou viewer"}, {"max", right, "max viewer"},
		{"eve", right, "refusal: the account has no role"}, {"twin1", right, "refusal: the account has no role"},
		{"eve", "wrong", "refusal: the password is wrong"}, {"ada", "", "refusal: the password is empty"},
		{"ad*", right, "refusal: .*no single user"}, {"ada)(cn=*", right, "refusal: .*no single user"}, {"out", right, "refusal: .*no single user"},
	} {
		expect(t, outcome(o.signIn(c[0], c[1])), c[2])
	}
	expect(t, outcome(o.client.CheckPassword(t.Context(), o.spec, o.source, "Ada@example.test", right, func(login string) error {
		return errors.New("too many tries for " + login)
	})), "fault: too many tries for ada$")

	harness.Must(t, o.client.Check(t.Context(), o.spec, o.source))
	o.spec.Viewers.Groups = []string{dn("gone")}
	expect(t, failure(nil, o.client.Check(t.Context(), o.spec, o.source)), "refusal: .*does not show the groups.*cn=gone")
	lou := o.session("lou")
	expect(t, lou(), "lou viewer")
	o.spec.Viewers.Groups = nil

	urls := o.source.GetUrls()
	o.source.Urls = []string{strings.Replace(o.URL, "ldap:", "ldaps:", 1)}
	expect(t, lou(), "fault: .*TLS does not begin")
	expect(t, failure(nil, o.client.Check(t.Context(), o.spec, o.source)), "fault: .*TLS does not begin")
	o.source.Urls = urls

	harness.Must(t, o.Admin.Del(ldap.NewDelRequest(dn("lou"), nil)))
	expect(t, lou(), "refusal: no user")
	o.set(dn("eve"), "mail", "eve2@example.test")
	max := o.session("max@example.test")
	o.set(dn("max"), "mail", "max2@example.test")
	o.set(dn("eve"), "mail", "max@example.test")
	expect(t, max(), "refusal: the name now belongs to another user")
}

func TestOpenLDAP(t *testing.T) {
	t.Parallel()
	o := newOffice(t, harness.StartSlapd(t, ""), harness.SlapdReader)
	for login, address := range users {
		o.add(dn(login), "objectClass: inetOrgPerson", "sn: "+login, "uid: "+login, "mail: "+address+"@example.test", "userPassword: "+right)
	}
	o.add(admins, "objectClass: groupOfNames", "member: "+dn("ada"))
	o.add(desk, "objectClass: groupOfUniqueNames", "uniqueMember: "+dn("kim"))
	o.givesRoles()

	ada := o.session("ada")
	o.set(dn("ada"), "description", "Any other change keeps the session.")
	expect(t, ada(), "ada admin")
	o.set(admins, "member", dn("kim"))
	expect(t, ada(), "refusal: the account has no role")
}

func unicodePwd(ascii string) string {
	return strings.Join(strings.Split(`"`+ascii+`"`, ""), "\x00") + "\x00"
}

func TestActiveDirectory(t *testing.T) {
	t.Parallel()
	o := newOffice(t, harness.StartSamba(t), "Administrator@corp.test")
	for login, address := range users {
		o.add(dn(login), "objectClass: user", "sAMAccountName: "+login, "mail: "+address+"@example.test", "userAccountControl: 512",
			"unicodePwd: "+unicodePwd(right))
	}
	o.add(admins, "objectClass: group", "member: "+dn("ada"))
	o.add(dn("night shift"), "objectClass: group", "member: "+dn("kim"))
	o.add(desk, "objectClass: group", "member: "+dn("night shift"))
	o.givesRoles()

	kim := o.session(`CORP\kim`)
	for _, c := range []struct{ dn, attribute, during, after, want string }{
		{desk, "member", dn("ada"), dn("night shift"), "refusal: the account has no role"},
		{admins, "member", desk, dn("ada"), "kim admin"},
		{dn("kim"), "userAccountControl", "514", "512", "refusal: the account is disabled"},
		{dn("kim"), "accountExpires", "130000000000000000", "0", "refusal: the account is disabled or has expired"},
	} {
		o.set(c.dn, c.attribute, c.during)
		expect(t, kim(), c.want)
		o.set(c.dn, c.attribute, c.after)
		expect(t, kim(), "kim operator")
	}
	o.set(dn("kim"), "unicodePwd", unicodePwd(right))
	expect(t, kim(), "refusal: the password has changed")
	o.letsBrowsersIn()
}
