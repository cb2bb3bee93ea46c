package vserver

import (
	"strings"

	"github.com/postroad/postroad/node/mail"
)

// hasSenderRouting says whether a recipient has sender-specified routing: a second address in its local
// part, as in eve%other.test@firm.test, other.test!eve@firm.test and "eve@other.test"@firm.test.
// A host behind us that trusts us would relay such mail to that address.
//
// An address that a recipient has exactly is the administrator's choice, not the sender's. A tag, a
// catch-all and SRS pass the sender's text on, so they make no exception.
func hasSenderRouting(dir Directory, a mail.Address) (bool, error) {
	if !strings.ContainsAny(a.Local, "%!@") {
		return false, nil
	}
	_, listed, err := dir.Lookup(a.Key())
	return !listed, err
}

// controlSenderRouting refuses sender-specified routing to a client that may not relay to every domain,
// as Postfix does without allow_untrusted_routing.
func (r *rules) controlSenderRouting(dir Directory, c client, a mail.Address) error {
	if routed, err := hasSenderRouting(dir, a); err != nil {
		return denyDirectoryDown(err)
	} else if !routed {
		return nil
	}
	switch allowed, unsure := r.relay.allows(c, ""); {
	case allowed:
		return nil
	case unsure != nil:
		return denyNameLookupFailed(451, unsure)
	}
	return deny(reasonRouting, 550, mail.StatusNoPermission, "Unable to relay for %s: sender-specified routing is not allowed", a)
}
