package directory

import (
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// UserFilter returns the LDAP filter for the users who may sign in, or "" for all users.
func UserFilter(a *directoryv1.LDAPAuthentication) string { return bracketed(a.GetFilter()) }

// PasswordSource returns the source against which a virtual server checks passwords. The result is
// nil if it has none.
func (c *Configuration) PasswordSource(v *directoryv1.VirtualServer) *directoryv1.DirectorySource {
	s, _ := c.sources.named(v.GetAuthentication().GetLdap().GetSource())
	return s.Spec
}

func (c *checker) ldapAuthentication(v *directoryv1.VirtualServer) {
	const at = "authentication.ldap"
	a := v.GetAuthentication()
	if a.GetLdap() == nil {
		return
	}
	c.ldapUsers(at, a.GetLdap())
	switch {
	case v.GetPreset() == directoryv1.Preset_PRESET_RELAY:
		c.failf(at, "preset relay is for machines that cannot authenticate; remove ldap, or use preset submission")
	case a.GetNoBasic() && a.GetWindows() == nil:
		c.failf(at, "needs PLAIN or LOGIN, which noBasic takes away; remove one of the two")
	case a.GetDovecotSocket() != "":
		c.failf(at, "cannot be combined with dovecotSocket; remove one of the two")
	case a.GetChannelBinding():
		c.warnf("authentication.channelBinding", "is not used: SCRAM is not offered with ldap; remove it")
	}
	c.needsDetails(at, "check passwords against an LDAP directory", v.GetServer())
}

func (c *checker) ldapUsers(at string, l *directoryv1.LDAPAuthentication) {
	name := l.GetSource()
	c.references(at+".source", KindDirectorySource, name, c.exists(KindDirectorySource, name))
	if f := UserFilter(l); f != "" {
		c.ldapFilter(at+".filter", l.GetFilter(), "(memberOf=CN=Senders,OU=Groups,DC=corp,DC=example)")
	}
}

// passwordsOnly refuses a filter on a source that imports nothing. An administrator would expect it
// to limit who may sign in.
func (c *checker) passwordsOnly(s *directoryv1.DirectorySource) {
	if s.GetPasswordsOnly() && s.GetFilter() != "" {
		c.failf("filter", "selects recipients, and passwordsOnly imports none; move it to authentication.ldap.filter of the virtual server")
	}
}
