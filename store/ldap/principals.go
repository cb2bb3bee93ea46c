package ldap

import (
	"cmp"
	"context"
	"slices"
	"strings"
)

const errOtherDomain Refusal = "the user of this name belongs to another domain than the principal"

// LoginOf writes a Kerberos principal as REALM\NAME. In that form it matches only a sAMAccountName,
// and never the mail address of somebody else.
func LoginOf(principal string) string {
	if i := strings.LastIndexByte(principal, '@'); i >= 0 {
		return principal[i+1:] + `\` + principal[:i]
	}
	return principal
}

// Principals returns the names of a user of Active Directory for Kerberos and for NTLM. Samba may not
// tell the NetBIOS name of its domain, which is then taken to be the first label of the DNS name.
func (u User) Principals() []string {
	_, domain := domainOf(u.entry.DN)
	label, _, _ := strings.Cut(domain, ".")
	login := u.value("samaccountname")
	return []string{login + "@" + domain, cmp.Or(u.value("msds-principalname"), label+`\`+login)}
}

// FindPrincipal returns the enabled user whom Kerberos or NTLM has proven. A namesake in a trusted
// domain is not that user.
func (p *Passwords) FindPrincipal(ctx context.Context, r Realm, principal string) (found User, err error) {
	err = p.find(ctx, r, LoginOf(principal), func(_ context.Context, _ *conn, u User, refusal error) error {
		found = u
		if refusal == nil && !u.isPrincipal(principal) {
			return errOtherDomain
		}
		return refusal
	})
	return found, err
}

func (u User) isPrincipal(principal string) bool {
	return slices.ContainsFunc(u.Principals(), func(own string) bool { return strings.EqualFold(own, principal) })
}
