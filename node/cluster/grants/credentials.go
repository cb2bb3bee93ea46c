package grants

import (
	"context"
	"strings"

	"github.com/postroad/postroad/node/cluster/trust"
	changev1 "github.com/postroad/postroad/proto/postroad/change/v1"
	"github.com/postroad/postroad/store/directory"
)

// admit verifies the credential with which a session begins.
func admit(_ context.Context, conf *directory.Configuration, _ string, req *changev1.GrantRequest) (admission, error) {
	user := consoleUser(conf, req.GetName())
	if !directory.VerifyPassword(user.Spec.GetKeys(), req.GetPassword()) {
		return admission{}, ErrWrongPassword
	}
	role := trust.Role(strings.ToLower(strings.TrimPrefix(user.Spec.GetRole().String(), "CONSOLE_ROLE_")))
	return admission{Person: trust.Name{Role: role, Name: user.Name}, Kind: directory.KindConsoleUser, Object: user.Name, Revision: user.Revision}, nil
}

// confirm says why a person no longer has the role of a session.
func confirm(_ context.Context, conf *directory.Configuration, a admission, _ *changev1.GrantRequest) error {
	if a.revisionIn(conf) != a.Revision {
		return Refusal("an administrator has changed or removed your user")
	}
	return nil
}

// consoleUser returns a zero entry for an unknown name.
func consoleUser(conf *directory.Configuration, name string) directory.ConsoleUser {
	for _, user := range conf.ConsoleUsers() {
		if strings.EqualFold(user.Name, name) {
			return user
		}
	}
	return directory.ConsoleUser{}
}

// revisionIn returns the revision of the object that has admitted the person, or 0 if that is gone.
func (a admission) revisionIn(conf *directory.Configuration) int64 {
	if a.Kind == directory.KindConsoleUser {
		return consoleUser(conf, a.Object).Revision
	}
	signIn, _ := conf.SignIn(a.Object)
	return signIn.Revision
}
