package vserver

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/ldap"
)

// ldapRules say where the passwords of users without an Account are checked.
type ldapRules struct {
	source string
	ldap.Realm
}

// newLDAPRules returns nil for a virtual server without authentication.ldap.
func newLDAPRules(v directory.VirtualServer, conf *directory.Configuration) *ldapRules {
	a := v.Spec.GetAuthentication().GetLdap()
	if a == nil {
		return nil
	}
	return &ldapRules{a.GetSource(), ldap.Realm{Source: conf.PasswordSource(v.Spec), Filter: directory.UserFilter(a)}}
}

// ldapUser is a user for whom an LDAP directory vouches.
type ldapUser struct {
	ldap.User
	source    string
	loginName string // the name as the client wrote it
}

// authLDAP checks a password against the LDAP directory. Guesses are counted under the name in the
// user's entry, so another spelling gives no further tries.
func (s *session) authLDAP(l *ldapRules, name, password string) error {
	var limited error
	var u user
	err := s.v.passwords.Check(s.conn.Context(), l.Realm, name, password, func(found ldap.User) (err error) {
		if limited = s.conn.Guess(found.Name, password); limited != nil {
			return limited
		}
		u, err = s.userOfEntry(&ldapUser{found, l.source, name})
		return err
	})
	fields := []zap.Field{zap.String("account", name), zap.String("source", "ldap")}
	why, refused := errors.AsType[ldap.Refusal](err)
	switch {
	case limited != nil:
		return limited
	case refused:
		return s.v.refuse(s.log, "smtp_auth_failed", denyBadCredentials(), append(fields, zap.String("cause", string(why)))...)
	case err != nil:
		return s.v.refuse(s.log, "smtp_auth_failed", denyAuthUnavailable(fmt.Errorf("DirectorySource/%s: %w", l.source, err)), fields...)
	}
	s.login(u, credential{checkedAt: time.Now()})
	return nil
}

// userOfEntry names the user after the recipient that was imported from the entry, if there is one:
// later stages find a sender's restrictions by that name. An Account goes before the LDAP directory
// under every spelling, or a user could get around a disabled Account, or gain the rights of one.
func (s *session) userOfEntry(e *ldapUser) (user, error) {
	u, dir := user{name: e.Name, ldap: e}, s.v.deps.Directory
	for _, key := range e.Addresses {
		o, _, err := dir.Lookup(key)
		if err != nil {
			return u, err
		}
		if e.isOriginOf(o) {
			u.name = o.GetMetadata().GetName()
			break
		}
	}
	for _, name := range []string{e.Name, u.name} {
		if a, ok := dir.Config().Account(name); ok {
			return u, ldap.Refusal("Account/" + a.Name + " has this user's name, and goes before the LDAP directory")
		}
	}
	return u, nil
}

func (e *ldapUser) isOriginOf(o *directory.Object) bool {
	p := o.GetMetadata().GetSource()
	return p.GetId() != "" && p.GetId() == e.ID || p.GetDn() != "" && p.GetDn() == e.DN
}

// ownsAddress says whether an address is the user's own. holder is the recipient that has the address, or
// nil. If the import has given an address to another entry, listing it does not make it the user's.
func (e *ldapUser) ownsAddress(a mail.Address, holder *directory.Object) bool {
	switch {
	case holder == nil:
		return slices.Contains(e.Addresses, a.Key())
	case e.isOriginOf(holder):
		return true
	case holder.GetMetadata().GetSource().GetName() == e.source:
		return false
	}
	return slices.ContainsFunc(holder.GetRecipient().GetAddresses(), func(text string) bool {
		return slices.Contains(e.Addresses, directory.AddressKey(text))
	})
}

// ldapStillAccepts says whether the user may still sign in with the same password. An LDAP directory
// that does not answer ends no session.
func (s *session) ldapStillAccepts() bool {
	c, l, e := &s.credential, s.rules().ldap, s.user.ldap
	if _, shadowed := s.v.deps.Directory.Config().Account(s.user.name); shadowed || l == nil || l.source != e.source {
		return false
	}
	if time.Since(c.checkedAt) < recheckAfter {
		return true
	}
	_, refused := errors.AsType[ldap.Refusal](s.v.passwords.Recheck(s.conn.Context(), l.Realm, e.loginName, e.User))
	c.checkedAt = time.Now()
	return !refused
}
