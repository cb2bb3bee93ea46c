package vserver

import (
	"bytes"
	"errors"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/store/directory"
)

// credential is what a user has signed in with. It is zero for a user whom only XCLIENT has named.
type credential struct {
	account *directory.Account // as it was at that time
	// Dovecot tells nobody of a new password, so the session keeps its question and asks it again.
	dovecot   *dovecotRequest
	checkedAt time.Time
	// principal is the name that Kerberos or NTLM has proven.
	principal string
}

// recheckAfter is for how long the answer of Dovecot or an LDAP directory is believed.
const recheckAfter = time.Minute

// Revoked implements smtpd.Revocable: a new password is how an administrator shuts out whoever has
// stolen the old one, and that must include the connections that are open.
func (s *session) Revoked() error {
	c := &s.credential
	if c.account != nil && !s.accountStillValid(*c.account) || c.dovecot != nil && !s.dovecotStillAccepts() || s.user.ldap != nil && !s.ldapStillAccepts() ||
		c.principal != "" && !s.principalStillValid() {
		return s.v.refuse(s.log, "smtp_session_revoked", denyRevoked(), zap.String("account", s.client.account))
	}
	return nil
}

// accountStillValid says whether an Account is still enabled and has the same password.
func (s *session) accountStillValid(then directory.Account) bool {
	now, ok := s.v.deps.Directory.Config().Account(then.Name)
	return ok && !now.Spec.GetDisabled() && bytes.Equal(now.Spec.GetKeys().GetStoredKey(), then.Spec.GetKeys().GetStoredKey())
}

// dovecotStillAccepts says whether Dovecot still takes the password. A Dovecot that does not answer
// ends no session.
func (s *session) dovecotStillAccepts() bool {
	c, socket := &s.credential, s.rules().dovecotSocket
	if socket == "" {
		return false
	}
	if time.Since(c.checkedAt) < recheckAfter {
		return true
	}
	_, err := dovecot{socket}.authenticate(s.conn.Context(), *c.dovecot)
	c.checkedAt = time.Now()
	return !errors.Is(err, errDovecotRefused)
}
