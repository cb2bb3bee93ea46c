package categorize

import (
	"cmp"
	"os"
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/directory"
)

// isHostName says whether a domain is only a name of this host, where nobody has a mailbox.
func isHostName(conf *directory.Configuration, fqdn, domain string) bool {
	if ours, _ := conf.Domain(domain); ours || domain == "" {
		return false
	}
	self, _ := os.Hostname()
	return slices.ContainsFunc([]string{"localhost", "localhost.localdomain", self, fqdn}, func(own string) bool {
		return own != "" && directory.DomainKey(domain) == directory.DomainKey(own)
	})
}

// HostDomain replaces a name of a server's host by its sendmailDomain, or else by a domain of the organisation.
// A shared domain serves if there is no other, since no next host can do anything with "localhost".
func HostDomain(conf *directory.Configuration, server, domain string) string {
	self, _ := conf.Server(server)
	switch origin := self.Spec.GetSendmailDomain(); {
	case !isHostName(conf, self.Spec.GetFqdn(), domain):
		return domain
	case origin != "" && directory.DomainKey(domain) == directory.DomainKey(self.Spec.GetFqdn()):
		return domain // recipients may have addresses there
	case origin != "":
		return origin
	case len(conf.Domains()) == 0:
		return domain
	}
	return cmp.Or(conf.FirstDomain(), conf.Domains()[0])
}

// HostRecipient returns the address that gets the mail which a program on a server sends to a. Without
// sendmailDomain, mail for the host's root goes to the postmaster, unless a recipient has root's address.
func HostRecipient(dir Directory, server string, a mail.Address) mail.Address {
	conf := dir.Config()
	self, _ := conf.Server(server)
	fqdn := self.Spec.GetFqdn()
	if !isHostName(conf, fqdn, a.Domain) {
		return a
	}
	if origin := self.Spec.GetSendmailDomain(); origin != "" {
		_, found, err := conf.Find(a, dir.Lookup)
		noRecipient := !found && err == nil && !conf.PassesOn(a.Domain)
		if noRecipient || a.Domain == "localhost" { // sendmail writes that for a bare name
			a.Domain = origin
		}
		return a
	}
	a.Domain = HostDomain(conf, server, a.Domain)
	if a.Local != "root" {
		return a
	}
	if _, found, err := dir.Lookup(a.Key()); found || err != nil {
		return a
	}
	if to, ok := Postmaster(conf); ok {
		return to
	}
	return a
}
