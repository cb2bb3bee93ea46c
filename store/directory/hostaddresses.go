package directory

import (
	"cmp"
	"os"
	"slices"
	"strings"

	"github.com/postroad/postroad/node/mail"
)

// LocalDomain stands behind a name without a domain until [Configuration.HostDomain] replaces it.
const LocalDomain = "localhost"

// isOnlyHostName says whether a domain is only a name of this host, where nobody has a mailbox.
func (c *Configuration) isOnlyHostName(fqdn, domain string) bool {
	if ours, _ := c.Domain(domain); ours || domain == "" {
		return false
	}
	self, _ := os.Hostname()
	return slices.ContainsFunc([]string{LocalDomain, "localhost.localdomain", self, fqdn}, func(own string) bool {
		return own != "" && DomainKey(domain) == DomainKey(own)
	})
}

// HostDomain replaces a name of a server's host by its sendmailDomain, or else by a domain of the organisation.
// A shared domain serves if there is no other, since no next host can do anything with "localhost".
func (c *Configuration) HostDomain(server, domain string) string {
	self, _ := c.Server(server)
	switch origin := self.Spec.GetSendmailDomain(); {
	case !c.isOnlyHostName(self.Spec.GetFqdn(), domain):
		return domain
	case origin != "" && DomainKey(domain) == DomainKey(self.Spec.GetFqdn()):
		return domain // recipients may have addresses there
	case origin != "":
		return origin
	case len(c.Domains()) == 0:
		return domain
	}
	return cmp.Or(c.FirstDomain(), c.Domains()[0])
}

// HostRecipient returns the address that gets the mail which a program on a server sends to a. Without
// sendmailDomain, mail for the host's root goes to the postmaster, unless a recipient has root's address.
func (c *Configuration) HostRecipient(server string, a mail.Address, lookup func(key string) (*Object, bool, error)) mail.Address {
	self, _ := c.Server(server)
	if !c.isOnlyHostName(self.Spec.GetFqdn(), a.Domain) {
		return a
	}
	complete := c.completeRecipient(self, a, lookup)
	if strings.EqualFold(a.Local, "postmaster") {
		return c.hostPostmaster(self, a, complete, lookup)
	}
	return complete
}

func (c *Configuration) completeRecipient(self Server, a mail.Address, lookup func(key string) (*Object, bool, error)) mail.Address {
	if origin := self.Spec.GetSendmailDomain(); origin != "" {
		_, found, err := c.Find(a, lookup)
		noRecipient := !found && err == nil && !c.PassesOn(a.Domain)
		if noRecipient || a.Domain == LocalDomain { // sendmail writes that for a bare name
			a.Domain = origin
		}
		return a
	}
	a.Domain = c.HostDomain(self.Name, a.Domain)
	if a.Local != "root" {
		return a
	}
	if _, found, err := lookup(a.Key()); found || err != nil {
		return a
	}
	if to, exists := c.postmasterAddress(); exists {
		return to
	}
	return a
}
