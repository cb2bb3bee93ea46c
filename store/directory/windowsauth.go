package directory

import (
	"path"
	"strings"
	"unicode"
	"unicode/utf8"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"

	"github.com/postroad/postroad/internal/lazyregexp"
)

// principalForm matches NAME@REALM and DOMAIN\NAME.
var principalForm = lazyregexp.New(`^([^\\@*\pC]+@[^\\@*\pC ]+|[^\\@*\pC ]+\\[^\\@*\pC]+)$`)

// AccountOfPrincipal finds the Account that lists a name of Kerberos or NTLM, in any case.
func (c *Configuration) AccountOfPrincipal(principal string) (Account, bool) {
	i, ok := c.principals[foldPrincipal(principal)]
	if !ok {
		return Account{}, false
	}
	return c.accounts.list[i], true
}

// foldPrincipal never turns another letter into an ASCII one, or a user named with a dotless i could
// pass for another.
func foldPrincipal(principal string) string {
	return strings.Map(func(r rune) rune {
		if upper := unicode.ToUpper(r); (upper < utf8.RuneSelf) == (r < utf8.RuneSelf) {
			return upper
		}
		return r
	}, principal)
}

// OffersSignIn says whether users can sign in to a virtual server, with a password or as members of
// a Windows domain.
func OffersSignIn(v *directoryv1.VirtualServer) bool {
	a := WithPreset(v).GetAuthentication()
	return !a.GetNoBasic() || a.GetWindows() != nil
}

func (c *checker) windowsAuthentication(v *directoryv1.VirtualServer) {
	const at = "authentication.windows"
	w := v.GetAuthentication().GetWindows()
	if w == nil {
		return
	}
	switch file := w.GetKeytabFile(); {
	case v.GetPreset() == directoryv1.Preset_PRESET_RELAY:
		c.failf(at, "preset relay is for machines that cannot authenticate; remove windows, or use preset submission")
	case file == "" && !w.GetNtlm():
		c.failf(at+".keytabFile", "is missing, so nothing is offered; write it like /etc/postroad/smtp.keytab")
	case file != "" && !path.IsAbs(file):
		c.failf(at+".keytabFile", "is %q, must be an absolute path; write it like /etc/postroad/smtp.keytab", file)
	}
	switch {
	case w.GetNtlm() && v.GetOldDevices() == nil:
		c.failf(at+".ntlm", "is weak, and only for a virtual server with oldDevices; give the devices that need it a virtual server with `oldDevices: {}`")
	case w.GetNtlm() && len(v.GetClients()) == 0 && !v.GetConnectionControl().GetOnly():
		c.warnf(at+".ntlm", "lets every client try passwords of the domain, which can lock its accounts; list the devices in clients")
	}
	if w.GetInClear() {
		c.warnf(at+".inClear", "lets anyone on the network take over a session that has signed in; remove it once the clients use TLS")
	}
}

// principals checks the names in all Accounts, since each may sign in as only one of them.
func (c *checker) principals() {
	owners := map[string]string{}
	each(c, KindAccount, (*Object).GetAccount, func(a *directoryv1.Account) {
		for i, p := range a.GetPrincipals() {
			switch owner, taken := owners[foldPrincipal(p)]; {
			case !principalForm().MatchString(p) || p != strings.TrimSpace(p):
				c.failf(item("principals", i), `is %q, must name one user or computer; write it like APP01$@CORP.EXAMPLE or CORP\scanner`, p)
			case taken:
				c.failf(item("principals", i), "is %s, which Account/%s lists already; remove one of the two", p, owner)
			}
			owners[foldPrincipal(p)] = c.at.Name
		}
	})
}
