package doctor

import (
	"slices"
	"strings"

	"github.com/postroad/postroad/node/mail/cure"
	"github.com/postroad/postroad/store/directory"
)

// WindowsAuth is the code of the check of authentication.windows.
const WindowsAuth = "windows-auth"

// WindowsSignIn says whether a virtual server can check Kerberos tickets and NTLM responses.
type WindowsSignIn struct {
	VirtualServer, KeytabFile string
	// Names are the principals that have an AES key in the keytab.
	Names []string
	// Public says that every user of the host can read the keytab.
	Public                 bool
	KeytabFault, NTLMFault error
	// NoUsers says that no Account has principals and the virtual server has no LDAP directory.
	NoUsers bool
}

// JudgeWindowsSignIns judges the check WindowsAuth.
func JudgeWindowsSignIns(all []WindowsSignIn) (found []Finding) {
	if len(all) == 0 {
		return []Finding{Skipped(WindowsAuth, "No virtual server of the node offers Windows authentication.")}
	}
	for _, s := range all {
		object := directory.KindVirtualServer + "/" + s.VirtualServer
		add := func(f Finding) {
			f.Code, f.Object = WindowsAuth, object
			found = append(found, f)
		}
		forWindows := slices.ContainsFunc(s.Names, func(name string) bool { return strings.HasPrefix(strings.ToUpper(name), "SMTPSVC/") })
		switch {
		case s.KeytabFault != nil:
			add(Finding{Result: Fail, Text: "Clients cannot authenticate with Kerberos, and get the reply 454 (" + s.KeytabFault.Error() + ").",
				Cure: "Export the AES keys of the service's account to " + s.KeytabFile + ", unless the error names another fix."})
		case s.KeytabFile != "" && !forWindows:
			add(Finding{Result: Warn, Text: "Windows programs ask for the service SMTPSVC/HOST, but the keytab has only " + strings.Join(s.Names, ", ") + ".",
				Cure: "Register SMTPSVC/HOST for the service's account with setspn or samba-tool, and export the keytab under that name."})
		}
		if s.Public {
			add(Finding{Result: Warn, Text: "Every user of the host can read " + s.KeytabFile + ", and can authenticate as any user with its keys.",
				Cure: "Give the file " + cure.HostAccess + ".", InImage: advise(mountReadable),
				InPod: advise("Mount the Secret with defaultMode: 0440, as the chart does.")})
		}
		if s.NTLMFault != nil {
			add(Finding{Result: Fail, Text: "Clients cannot authenticate with NTLM, and get the reply 454 (" + s.NTLMFault.Error() + ").",
				Cure:    "Join the host to the domain, start winbind, and add the group winbindd_priv to SupplementaryGroups of the node's systemd unit.",
				InImage: advise("The image has no winbind, so it cannot check NTLM. Let the clients use Kerberos, or run the package on a host of the domain.")})
		}
		if s.NoUsers {
			add(Finding{Result: Warn, Text: "Windows authentication is offered, but every client is refused, because no Account has principals.",
				Cure: "List the users and computers in principals of an Account, or set authentication.ldap of " + object + "."})
		}
	}
	return found
}
