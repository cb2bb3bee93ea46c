package exchange

import directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"

const keytabFile = "/etc/postroad/smtp.keytab"

// windows converts the mechanism Integrated, which Exchange offers without TLS too. NTLM is left to
// the administrator, because it belongs on a virtual server for the few devices that need it.
func (c *conversion) windows(o *object) *directoryv1.WindowsAuthentication {
	if !o.has("AuthMechanism", "Integrated") {
		return nil
	}
	if o.is("ExtendedProtectionPolicy", "Require") {
		c.NotPossible(o.setting("ExtendedProtectionPolicy"), "Postroad does not tie a Windows sign-in to its TLS connection.",
			"Set tls.required, and let the clients verify the certificate.")
	}
	return &directoryv1.WindowsAuthentication{KeytabFile: keytabFile, InClear: !o.is("RequireTLS", "true")}
}

// noteUsers says what the users of a connector need before they can sign in.
func (c *conversion) noteUsers(o *object, a *directoryv1.ServerAuthentication) {
	why := "Their passwords are in Active Directory, so they cannot sign in yet."
	cure := "Add a DirectorySource for the domain, and name it in authentication.ldap."
	if a.Windows != nil {
		why += " Kerberos needs a keytab, and NTLM is not switched on."
		cure += " Export a keytab to " + keytabFile + ", and list computers in principals of an Account. " +
			"If `postroadctl replay` names no client with Windows authentication, remove authentication.windows instead."
	}
	c.NotPossible("The users of "+o.String(), why, cure+" No users are needed if no device signs in.")
}
