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
	dovecot *dovecotRequest
	checked time.Time
	// principal is the name that Kerberos or NTLM has proven.
	principal string
}

// recheckAfter is for how long the answer of Dovecot or an LDAP directory is believed.
const recheckAfter = time.Minute

// Revoked implements smtpd.Revocable: a new password is how an administrator shuts out whoever has
// stolen the old one, and that must include the connections that are open.
func (s *session) Revoked() error {
	c := &s.credential
	if c.account != nil && !s.holds(*c.account) || c.dovecot != nil && !s.holdsWithDovecot() || s.user.ldap != nil && !s.holdsWithLDAP() ||
		c.principal != "" && !s.holdsPrincipal() {
		return s.v.refuse(s.log, "smtp_session_revoked", revoked(), zap.String("account", s.client.account))
	}
	return nil
}

// holds says whether an Account is still enabled and has the same password.
func (s *session) holds(then directory.Account) bool {
	now, ok := s.v.deps.Directory.Config().Account(then.Name)
	return ok && !now.Spec.GetDisabled() && bytes.Equal(now.Spec.GetKeys().GetStoredKey(), then.Spec.GetKeys().GetStoredKey())
}

// holdsWithDovecot says whether Dovecot still takes the password. A Dovecot that does not answer
// ends no session.
func (s *session) holdsWithDovecot() bool {
	c, socket := &s.credential, s.rules().dovecot
	if socket == "" {
		return false
	}
	if time.Since(c.checked) < recheckAfter {
		return true
	}
	_, err := dovecot{socket}.check(s.conn.Context(), *c.dovecot)
	c.checked = time.Now()
	return !errors.Is(err, errDovecotRefused)
}
