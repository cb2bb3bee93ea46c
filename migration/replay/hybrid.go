package replay

import (
	"net"
	"slices"
	"strings"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/provider"
)

// withoutRoutingAddress returns the outcome of a mailbox in Microsoft 365 under the address that the client gave, if
// Postroad keeps that address. Both addresses name the same mailbox, so only the hosts remain to be compared.
func withoutRoutingAddress(o, n *outcome) *outcome {
	if !o.CloudMailbox || !strings.EqualFold(o.Recipient, n.Final) {
		return o
	}
	plain := *o
	plain.Final = o.Recipient
	return &plain
}

// bothReachMicrosoft says whether the mail for a cloud mailbox went to Microsoft 365, and would go there again.
// Microsoft gives each domain of a tenant a host name of its own, so the two names may differ.
func (c *comparison) bothReachMicrosoft(o, n *outcome) bool {
	if !o.CloudMailbox || !provider.IsTenantHost(o.Host) {
		return false
	}
	if n.ByMX {
		hosts, _ := c.lookup(c.ctx, question{n.domain, true})
		return slices.ContainsFunc(hosts, func(h mail.Host) bool { return provider.IsTenantHost(h.Name) })
	}
	return slices.ContainsFunc(n.hosts, func(smartHost string) bool {
		if name, _, err := net.SplitHostPort(smartHost); err == nil {
			smartHost = name
		}
		return provider.IsTenantHost(strings.Trim(smartHost, "[]"))
	})
}
