package examine

import (
	"context"
	"errors"
	"time"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/authority/consoleusers"
	"github.com/postroad/postroad/node/authority/grants"
	"github.com/postroad/postroad/store/directory"
)

// consoleSignIns tries each SignIn where it is used. Only members of etcd connect to an LDAP directory.
func (w *world) consoleSignIns(ctx context.Context) []doctor.Finding {
	if !directory.ServesSignIn(w.self.Spec) {
		return []doctor.Finding{doctor.Skipped(doctor.ConsoleSignIn, "The server does not have signIn.")}
	}
	e := doctor.ConsoleEntry{Server: w.self.Name, Enabled: w.CheckSignIn != nil, ConsoleUsers: len(w.conf.ConsoleUsers())}
	if e.Enabled {
		e.MemberFault = w.CheckSignIn(ctx, "")
	}
	if !e.Enabled || e.MemberFault != nil {
		return doctor.JudgeConsoleEntry(e)
	}
	e.SignIns = make([]doctor.SignInAnswer, len(w.conf.SignIns()))
	each(w.conf.SignIns(), func(i int, s directory.SignIn) {
		a := &e.SignIns[i]
		a.Name = s.Name
		if s.Spec.GetOidc() != nil {
			if a.AtNode = consoleusers.CheckSecret(s.Spec.GetOidc()); a.AtNode == nil {
				a.AtNode = consoleusers.NewClient().Check(ctx, s.Spec, nil)
			}
		}
		if a.AtNode == nil {
			a.AtMember = w.CheckSignIn(ctx, s.Name)
			_, a.MissingGroups = errors.AsType[grants.Refusal](a.AtMember)
		}
	})
	return doctor.JudgeConsoleEntry(e)
}

// signInSecrets returns the secrets whose end is noted, and without which nobody signs in to this server's console.
func (h Host) signInSecrets(conf *directory.Configuration) (all []doctor.Secret) {
	if conf == nil {
		return nil
	}
	if self, _ := conf.Server(h.Name); !directory.ServesSignIn(self.Spec) {
		return nil
	}
	for _, s := range conf.SignIns() {
		secret := doctor.Secret{Object: directory.KindSignIn + "/" + s.Name, User: "the web console", Field: "oidc.expires",
			File: s.Spec.GetOidc().GetSecretFile()}
		expires := s.Spec.GetOidc().GetExpires()
		if source := conf.SignInSource(s.Spec); source.Spec != nil {
			secret = doctor.Secret{Object: directory.KindDirectorySource + "/" + source.Name, User: source.Spec.GetCredentials().GetUser(),
				File: secretFile(source.Spec.GetCredentials())}
			expires = source.Spec.GetCredentials().GetExpires()
		}
		var err error
		if secret.LastDay, err = time.Parse(time.DateOnly, expires); err == nil {
			all = append(all, secret)
		}
	}
	return all
}
