package vserver

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/emersion/go-smtp"
	"go.uber.org/zap"

	"github.com/postroad/postroad/node/border/winauth"
	"github.com/postroad/postroad/store/ldap"
)

// reasonWindows is given only by rehearsals, whose users need another cure than for a password.
const reasonWindows = "windows_auth"

// windowsMechanisms lists the mechanisms of authentication.windows that the connection may use.
func (s *session) windowsMechanisms() (list []string) {
	w := s.rules().windows
	if s.cipher == "" && !w.GetInClear() {
		return nil
	}
	if w.GetKeytabFile() != "" {
		list = append(list, winauth.GSSAPI)
	}
	if w.GetNtlm() {
		list = append(list, winauth.NTLM)
	}
	return list
}

// windowsSignIn is the server side of GSSAPI or NTLM. The engine closes it.
type windowsSignIn struct {
	*winauth.Exchange
	s *session
}

func (s *session) authWindows(mechanism string) windowsSignIn {
	w := s.rules().windows
	policy := winauth.Policy{KeytabFile: w.GetKeytabFile(), NTLM: w.GetNtlm(), Guess: s.conn.GuessUnseen}
	return windowsSignIn{s.v.windows.Begin(s.conn.Context(), mechanism, policy), s}
}

func (w windowsSignIn) Next(response []byte) (challenge []byte, done bool, err error) {
	if challenge, done, err = w.Exchange.Next(response); done {
		err = w.s.loginPrincipal(w.Principal)
	}
	if _, limited := errors.AsType[*smtp.SMTPError](err); err == nil || limited {
		return challenge, done, err
	}
	if w.WrongTicket != nil {
		w.s.conn.WrongTicket(w.WrongTicket)
	}
	fields := []zap.Field{zap.String("account", w.Principal), zap.String("source", "windows")}
	_, byDomain := errors.AsType[winauth.Refusal](err)
	if _, byLDAP := errors.AsType[ldap.Refusal](err); byDomain || byLDAP {
		return nil, false, w.s.v.refuse(w.s.log, "smtp_auth_failed", denyBadCredentials(), append(fields, zap.String("cause", err.Error()))...)
	}
	return nil, false, w.s.v.refuse(w.s.log, "smtp_auth_failed", denyAuthUnavailable(err), fields...)
}

// loginPrincipal signs a proven principal in as the Account that lists it, or else as the user of the
// LDAP directory. To be a member of the domain is not enough.
func (s *session) loginPrincipal(principal string) error {
	conf, l := s.v.deps.Directory.Config(), s.rules().ldap
	account, listed := conf.AccountOfPrincipal(principal)
	switch {
	case listed && account.Spec.GetDisabled():
		return winauth.Refusal("Account/" + account.Name + " is locked")
	case listed:
		s.login(userOf(account), credential{account: &account, principal: principal})
		return nil
	case l == nil:
		return winauth.Refusal("no Account lists this name; add it to principals of an Account")
	}
	found, err := s.v.passwords.FindPrincipal(s.conn.Context(), l.Realm, principal)
	if err != nil {
		return fmt.Errorf("DirectorySource/%s: %w", l.source, err)
	}
	// A user must not get around the lock of an Account by changing from Kerberos to NTLM.
	for _, other := range found.Principals() {
		if a, ok := conf.AccountOfPrincipal(other); ok {
			return winauth.Refusal("Account/" + a.Name + " lists this user as " + other + "; add this name to its principals too")
		}
	}
	u, err := s.userOfEntry(&ldapUser{found, l.source, ldap.LoginOf(principal)})
	if err == nil {
		s.login(u, credential{principal: principal, checkedAt: time.Now()})
	}
	return err
}

// principalStillValid says whether the principal still signs in as the same Account, or as none.
func (s *session) principalStillValid() bool {
	c := &s.credential
	now, listed := s.v.deps.Directory.Config().AccountOfPrincipal(c.principal)
	return s.rules().windows != nil && listed == (c.account != nil) && (!listed || now.Name == c.account.Name)
}

// signInWithWindows is AUTH with a valid ticket or response. Exchange logs DOMAIN\NAME for Kerberos
// too, so principals are compared without their domains.
func (rehearsal *Rehearsal) signInWithWindows(s *session, mechanism, name string) *Refusal {
	if !slices.Contains(s.windowsMechanisms(), mechanism) {
		return signInRefusal(reasonWindows, "AUTH "+mechanism+" is not offered on this connection")
	}
	for _, a := range rehearsal.v.deps.Directory.Config().Accounts() {
		if !slices.ContainsFunc(a.Spec.GetPrincipals(), func(p string) bool { return strings.EqualFold(winauth.UserOf(p), winauth.UserOf(name)) }) {
			continue
		}
		if a.Spec.GetDisabled() {
			return signInRefusal(reasonWindows, "Account/"+a.Name+" is locked")
		}
		s.loginAs(a)
		return nil
	}
	if isComputer := strings.HasSuffix(winauth.UserOf(name), "$"); isComputer || s.rules().ldap == nil {
		return signInRefusal(reasonWindows, "no enabled Account lists "+name+" in principals")
	}
	s.login(user{name: winauth.UserOf(name)}, credential{})
	return nil
}
