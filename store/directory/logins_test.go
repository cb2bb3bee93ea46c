package directory_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/postroad/postroad/store/directory"
)

func TestConsoleSignInIsChecked(t *testing.T) {
	const (
		admins = ", admins: {users: [ada]}"
		entra  = "https://login.microsoftonline.com/"
		source = "{kind: DirectorySource, name: corp, spec: {urls: ['ldaps://dc.example'], bases: ['dc=corp,dc=example'], passwordsOnly: true}}\n---\n"
		ldap   = "ldap: {source: corp}"
	)
	oidc := func(issuer, more string) string { return "oidc: {clientId: a, issuer: '" + issuer + "'" + more + "}" }
	own := oidc("https://id.example/realms/a", "")
	google := oidc(directory.GoogleIssuer, ", hostedDomain: example.com")
	for _, c := range [][2]string{
		{own + ", viewers: {groups: [/staff/desk]}", ""},
		{oidc("http://localhost:9998/", ", scopes: [email], expires: '2030-01-31'") + admins, ""},
		{google + ", admins: {users: [ada@example.com]}", ""},
		{ldap + ", admins: {groups: ['CN=Desk (Paris),DC=corp,DC=example']}", ""},

		{"admins: {users: [ada]}", "exactly one"},
		{own + ", " + ldap + admins, "exactly one"},
		{own, "give a role"},
		{oidc("http://id.example", "") + admins, "must be an https URL"},
		{oidc("https://id.example/#a", "") + admins, "must be an https URL"},
		{oidc("https://id.example/.well-known/openid-configuration", "") + admins, "discovery document"},
		{oidc(entra+"common", "") + admins, "all of Microsoft's tenants"},
		{oidc(entra+"organizations/v2.0/", "") + admins, "all of Microsoft's tenants"},
		{oidc(directory.GoogleIssuer, "") + admins, "hostedDomain: is missing"},
		{oidc(directory.GoogleIssuer+"/", "") + admins, "write exactly"},
		{google + ", admins: {groups: [a]}", "name no groups"},
		{"oidc: {issuer: 'https://id.example'}" + admins, "clientId: is missing"},
		{oidc("https://id.example", ", secretFile: s3cret") + admins, "absolute path"},
		{oidc("https://id.example", ", expires: soon") + admins, "must be a date"},
		{oidc("https://id.example", ", scopes: [email profile]") + admins, "must be one word"},
		{own + ", admins: {users: ['']}", "is empty"},
		{own + ", admins: {users: ['*@example.com']}", "patterns and domains match nobody"},
		{"ldap: {source: other}" + admins, "other"},
		{ldap + ", admins: {groups: [Help Desk]}", "no distinguished name"},
		{ldap + ", admins: {groups: ['CN=Desk, Paris,DC=example']}", "no distinguished name"},
		{ldap + ", admins: {groups: [CN=Desk]}", "YAML splits"},

		{oidc(entra+"1234/v2.0", "") + ", admins: {users: [ada@example.com]}", "xms_edov"},
		{oidc("https://id.example", ", hostedDomain: example.com") + admins, "refuses everybody"},
	} {
		all := withDocuments(t, source+"{kind: SignIn, name: x, spec: {"+c[0]+"}}")
		all[slices.IndexFunc(all, func(o *directory.Object) bool { return o.GetServer() != nil })].GetServer().SignIn = true
		problems := slices.DeleteFunc(append(directory.Validate(all), directory.Warnings(all)...), func(p directory.Problem) bool {
			return p.Kind != directory.KindSignIn
		})
		if len(problems) != min(len(c[1]), 1) || c[1] != "" && !strings.Contains(problems[0].Error(), c[1]) {
			t.Errorf("%s: got %v, want %q", c[0], problems, c[1])
		}
	}
}
