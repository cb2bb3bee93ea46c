package deliver

import (
	"net/netip"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/provider"
)

// receiver is what is known of the host that gets a message, however it is reached. A [plan] depends on nothing else.
type receiver struct {
	hop  mail.Hop
	at   endpoint
	ext  extensions
	set  Settings // as they were when the connection was opened
	name string   // what the host calls itself in its EHLO reply
	tls  bool
	// verified says that the certificate was checked against the host's name.
	verified bool
	// node says that the host has proved to be a node of the organisation.
	node bool
	// protection goes into each outcome of the connection.
	protection mail.TLS
}

// outside says whether the host is none of the organisation's nodes.
func (r *receiver) outside() bool {
	return !r.node && (r.hop.Kind == mail.HopMX || r.hop.Kind == mail.HopSmartHost)
}

// leaves reports whether mail for the host leaves the organisation for good, and so is rewritten and
// signed. Mail for a content scanner comes back, and does not count.
func (r *receiver) leaves() bool {
	if r.set.Scanner != nil {
		if at, err := netip.ParseAddrPort(r.at.address); err == nil && r.set.Scanner(at.Addr().Unmap()) {
			return false
		}
	}
	return r.outside()
}

// isScanner reports whether the host is a content scanner, which returns the mail.
func (r *receiver) isScanner() bool { return r.outside() && !r.leaves() }

// proven reports whether the connection is secure enough for REQUIRETLS.
func (r *receiver) proven() bool {
	return r.tls && r.verified && (r.hop.Options.RequireTLS || r.node || r.hop.Kind == mail.HopSmartHost || r.at.demand.vouched)
}

// provider returns the provider of a smart host. It goes by the host's name, by the name in its EHLO reply, which a private
// endpoint or an alias in DNS does not change, and by the preset.
func (r *receiver) provider() provider.Provider {
	if !r.at.smart {
		return provider.Provider{}
	}
	return provider.Of(r.hop.Options.Preset, r.at.host, r.name)
}
