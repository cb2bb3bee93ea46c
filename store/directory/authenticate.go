package directory

import (
	"cmp"
	"slices"
	"strings"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// AuthservID is the organisation's name in Authentication-Results fields; "" while no virtual
// server authenticates senders. Mail programs are told to trust it, so the default does not
// depend on domains or servers, which come and go.
func (c *Configuration) AuthservID() string {
	for _, v := range c.VirtualServers() {
		if AuthenticatesSenders(v.Spec) {
			o := c.Organization()
			return DomainKey(cmp.Or(o.Spec.GetAuthservId(), strings.ReplaceAll(o.Name, "@", "."), "postroad"))
		}
	}
	return ""
}

// AuthenticatesSenders reports whether a virtual server checks SPF, DKIM and DMARC for any client. Without the block
// senderAuthentication it does if it takes mail from untrusted clients.
func AuthenticatesSenders(v *directoryv1.VirtualServer) bool {
	if a := v.GetSenderAuthentication(); a != nil {
		return !slices.Contains(a.GetExemptNetworks(), allIPv4) || !slices.Contains(a.GetExemptNetworks(), allIPv6)
	}
	return TakesUntrustedMail(v)
}

const allIPv4, allIPv6 = "0.0.0.0/0", "::/0"

// NoSenderAuthentication returns the block that turns the checks of SPF, DKIM and DMARC off.
func NoSenderAuthentication() *directoryv1.SenderAuthentication {
	return &directoryv1.SenderAuthentication{ExemptNetworks: []string{allIPv4, allIPv6}}
}

// TakesUntrustedMail reports whether a virtual server accepts mail from clients that neither authenticate nor may relay.
// Each preset admits only users or only relay clients.
func TakesUntrustedMail(v *directoryv1.VirtualServer) bool {
	return v.GetPreset() == directoryv1.Preset_PRESET_UNSPECIFIED && !v.GetAuthentication().GetRequired() && !v.GetRelay().GetOnly()
}

// RefusesOwnDomains reports whether untrusted clients may not use the organisation's domains as sender, which is the default.
func RefusesOwnDomains(p *directoryv1.SenderPolicy) bool {
	return p == nil || p.RefuseOwnDomains == nil || *p.RefuseOwnDomains
}

func (c *checker) senderAuthentication(a *directoryv1.SenderAuthentication) {
	c.networks("senderAuthentication.exemptNetworks", a.GetExemptNetworks())
	c.clientWait("senderAuthentication.timeout", a.GetTimeout())
}
