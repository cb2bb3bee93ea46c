package doctor

import (
	"fmt"
	"strings"

	"github.com/postroad/postroad/store/directory"
)

// LDAPAuth is the code of the check of authentication.ldap.
const LDAPAuth = "ldap-auth"

// LDAPSignIn says whether a virtual server can check passwords against its LDAP source.
type LDAPSignIn struct {
	VirtualServer string
	Source        SourceAnswer
	// NoUsers says that the source works, but nobody in it may sign in.
	NoUsers bool
}

// JudgeLDAPSignIns judges the check LDAPAuth.
func JudgeLDAPSignIns(all []LDAPSignIn) (found []Finding) {
	if len(all) == 0 {
		return []Finding{Skipped(LDAPAuth, "The node checks no passwords against an LDAP directory.")}
	}
	for _, s := range all {
		object := directory.KindVirtualServer + "/" + s.VirtualServer
		source := directory.KindDirectorySource + "/" + s.Source.Name
		switch {
		case s.Source.HiddenState != "":
			f := s.Source.hiddenState(LDAPAuth, "A disabled user can go on sending with Kerberos or on an open connection, "+
				"and wrong passwords may lock accounts, because %s.")
			f.Object = object
			found = append(found, f)
		case s.NoUsers:
			found = append(found, Finding{Code: LDAPAuth, Result: Fail, Object: object,
				Text: fmt.Sprintf("No user of %s can authenticate, because no entry with a login name or an address is below its bases and matches the filter.",
					source),
				Cure: "Correct authentication.ldap.filter of " + object + ", or the bases of the source, or let the source's account read the users."})
		case len(s.Source.Faults) > 0:
			f := s.Source.finding(LDAPAuth, "Users of the LDAP directory cannot authenticate, and get the reply 454 (%s).")
			f.Object = object
			f.DependsOn = []string{source}
			found = append(found, f)
		}
	}
	return found
}

// hiddenState reports a right that the source's account lacks. text says what follows from it.
func (s SourceAnswer) hiddenState(code, text string) Finding {
	i := strings.LastIndex(s.HiddenState, "; ")
	return Finding{Code: code, Result: Fail, Object: directory.KindDirectorySource + "/" + s.Name,
		Text: fmt.Sprintf(text, s.HiddenState[:i]), Cure: instruction(s.HiddenState[i+len("; "):])}
}
