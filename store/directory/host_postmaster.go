package directory

import (
	"slices"
	"strings"

	"github.com/postroad/postroad/node/mail"
)

// This file decides at which host names the postmaster is the organisation's (RFC 5321 section 4.5.1).

// IsHostPostmaster reports whether an address is postmaster at the name of a server or a virtual server. Unless a
// recipient has that address, its mail goes to the organisation's postmaster.
func (c *Configuration) IsHostPostmaster(a mail.Address) bool {
	if !strings.EqualFold(a.Local, "postmaster") {
		return false
	}
	_, isServer := c.ServerByDomain(a.Domain)
	return isServer || c.IsListenerPostmaster(a)
}

// IsListenerPostmaster is [Configuration.IsHostPostmaster] for the names that only virtual servers have. Such a name may
// be a mail domain, which keeps its own postmaster. Without another address to go to, the mail would be relayed.
func (c *Configuration) IsListenerPostmaster(a mail.Address) bool {
	if !strings.EqualFold(a.Local, "postmaster") || a.Domain == "" {
		return false
	}
	domain := DomainKey(a.Domain)
	ours, _ := c.Domain(domain)
	_, isServer := c.ServerByDomain(domain)
	greets := slices.ContainsFunc(c.VirtualServers(), func(v VirtualServer) bool { return DomainKey(v.Spec.GetFqdn()) == domain })
	if !greets || ours || isServer || c.isAddressSpace(domain) {
		return false
	}
	to, exists := c.postmasterAddress()
	return exists && to.Key() != a.Key()
}

// isAddressSpace reports whether a connector names exactly this domain.
func (c *Configuration) isAddressSpace(domainKey string) bool {
	for _, o := range c.objects {
		for _, space := range slices.Concat(o.GetSmtpConnector().GetAddressSpaces(), o.GetForeignConnector().GetAddressSpaces()) {
			if DomainKey(space.GetPattern()) == domainKey {
				return true
			}
		}
	}
	return false
}

func (c *Configuration) postmasterAddress() (mail.Address, bool) {
	a, err := mail.ParseAddress(Postmaster(c.Organization().Spec, c.FirstDomain()))
	return a, err == nil
}

// hostPostmaster chooses between postmaster at the server's fqdn and complete, which is the completed form of written. On a
// relay, complete belongs to the provider, so it serves only if a recipient has it or the organisation has no postmaster.
func (c *Configuration) hostPostmaster(self Server, written, complete mail.Address, lookup func(key string) (*Object, bool, error)) mail.Address {
	isHeld := func(a mail.Address) bool {
		_, found, err := c.Find(a, lookup)
		return found || err != nil
	}
	own := mail.Address{Local: written.Local, Domain: self.Spec.GetFqdn()}
	isOwn := written.Key() == own.Key()
	if isOwn {
		own = written
	}
	ours, shared := c.Domain(complete.Domain)
	to, exists := c.postmasterAddress()
	_, atServer := c.ServerByDomain(to.Domain)
	atHost := atServer || c.isOnlyHostName(own.Domain, to.Domain)
	switch {
	case isOwn && isHeld(own):
		return own
	case !isOwn && self.Spec.GetSendmailDomain() != "":
		return complete // The setting names the domain for this address, as it does for root.
	case ours && !shared, isHeld(complete):
		return complete
	case !exists, atHost && !isHeld(to):
		return complete
	}
	return own
}
