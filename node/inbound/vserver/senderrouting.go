package vserver

import (
	"strings"

	"github.com/postroad/postroad/node/mail"
)

// hasSenderRouting reports whether a recipient has sender-specified routing, which is a second address in its local
// part, as in eve%other.test@firm.test, other.test!eve@firm.test and "eve@other.test"@firm.test. A host behind this
// server that trusts it would relay such mail to that address.
//
// An address that the directory has in exactly this form is the administrator's choice, and does not count. Tags,
// catch-all addresses and SRS pass the sender's text on, so they get no such exception.
func hasSenderRouting(dir Directory, a mail.Address) (bool, error) {
	if !strings.ContainsAny(a.Local, "%!@") {
		return false, nil
	}
	_, listed, err := dir.Lookup(a.Key())
	return !listed, err
}

// controlSenderRouting refuses sender-specified routing unless the client may relay to every domain, as Postfix does
// without allow_untrusted_routing.
func (r *rules) controlSenderRouting(dir Directory, c client, a mail.Address) error {
	routed, err := hasSenderRouting(dir, a)
	if err != nil {
		return denyDirectoryDown(err)
	}
	if !routed {
		return nil
	}
	const anyDomain = "" // Of the domains that are open to every client, only "*" matches it.
	allowed, dnsErr := r.relay.allows(c, anyDomain)
	switch {
	case allowed:
		return nil
	case dnsErr != nil:
		return denyNameLookupFailed(451, dnsErr)
	}
	return deny(reasonRouting, 550, mail.StatusNoPermission, "Unable to relay for %s: sender-specified routing is not allowed", a)
}
