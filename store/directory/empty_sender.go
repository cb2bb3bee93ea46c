package directory

import (
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/provider"
)

// RefusesEmptySender reports whether the provider behind a hop refuses mail from the empty sender to these recipients. The
// connector's name is enough of a hop that has one.
func (c *Configuration) RefusesEmptySender(h mail.Hop, to []mail.Address) bool {
	var p provider.Provider
	connector, known := c.SMTPConnector(h.ConnectorName)
	if known {
		p = ProviderOf(connector.Spec)
	} else if h.Kind == mail.HopSmartHost {
		p = provider.OfHop(h)
	}
	if p.RelaysBySender && connector.Spec.GetClientCertificate() == nil {
		return slices.ContainsFunc(to, func(a mail.Address) bool {
			ours, _ := c.Domain(a.Domain)
			return !ours
		})
	}
	return p.RefusesEmptySender
}
