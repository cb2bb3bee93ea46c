package doctor

import (
	"fmt"
	"strings"

	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/store/directory"
)

// ConsoleSignIn is the code of the check of the ways to sign in to the web console.
const ConsoleSignIn = "console-sign-in"

// ConsoleEntry says whether people can sign in to the console of a server that has signIn.
type ConsoleEntry struct {
	Server string
	// Enabled says that node.yaml switches the console on.
	Enabled      bool
	ConsoleUsers int
	// MemberFault says why no member of etcd verifies people for this server.
	MemberFault error
	SignIns     []SignInAnswer
}

// SignInAnswer has the faults of one SignIn. Each text has the form "cause; cure".
type SignInAnswer struct {
	Name string
	// AtNode is the fault that the console's node has met, and AtMember that of a member of etcd.
	AtNode, AtMember error
	// MissingGroups says that AtMember is only about groups, so other people can sign in.
	MissingGroups bool
}

// JudgeConsoleEntry judges the check ConsoleSignIn. Its findings are warnings, because mail does not depend on the console.
// Only a way in that lets a disabled account stay is a failure.
func JudgeConsoleEntry(e ConsoleEntry) (found []Finding) {
	f := Finding{Code: ConsoleSignIn, Result: Warn, Object: server(e.Server)}
	switch {
	case !e.Enabled:
		f.Text = "The server has signIn, but its web console is off."
		f.Cure = "Add `console: {enabled: true}` to its node.yaml and restart the node, or remove signIn from the Server."
		return []Finding{f}
	case e.MemberFault != nil:
		f = signInFault(f.Object, "People can sign in to the web console only with a link or a certificate, because %s.", e.MemberFault)
		f.DependsOn = []string{Etcd}
		return []Finding{f}
	case e.ConsoleUsers+len(e.SignIns) == 0:
		f.Result = Pass // every new relay begins this way, and links work
		f.Text = "People sign in to the web console with a link or a certificate, because there is no ConsoleUser and no SignIn. " +
			"`postroadctl user password NAME --role admin` gives a person a password."
		return []Finding{f}
	}
	for _, s := range e.SignIns {
		object := directory.KindSignIn + "/" + s.Name
		switch {
		case s.AtNode != nil:
			found = append(found, signInFault(object, "Nobody can sign in this way, because it fails on the console's node: %s.", s.AtNode))
		case s.AtMember != nil && phrase.StateHidden.Begins(s.AtMember.Error()):
			f := signInFault(object, "Sessions end after ten minutes, and a person whose account is disabled keeps a session until then, because %s.", s.AtMember)
			f.Result = Fail
			found = append(found, f)
		case s.MissingGroups:
			found = append(found, signInFault(object, "Some people do not get their role, because %s.", s.AtMember))
		case s.AtMember != nil:
			found = append(found, signInFault(object, "Nobody can sign in this way, because it fails on a member of etcd: %s.", s.AtMember))
		}
	}
	return found
}

// signInFault makes a finding of an error, whose last clause is usually the cure.
func signInFault(object, text string, err error) Finding {
	cause := strings.ReplaceAll(err.Error(), "\n", "; ")
	cure := "check that `postroad etcd` runs, and look at its log"
	if i := strings.LastIndex(cause, "; "); i >= 0 {
		cause, cure = cause[:i], cause[i+2:]
	}
	return Finding{Code: ConsoleSignIn, Result: Warn, Object: object, Text: fmt.Sprintf(text, cause), Cure: instruction(cure)}
}
