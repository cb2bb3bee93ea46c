package route

import (
	"github.com/postroad/postroad/node/mail"
)

// toUnresolvedHost returns the hop for recipients in the organisation's own domains whom the directory does not know. A
// virtual server (an SMTP listener) can name a host for such mail in its setting unresolvedHost. acceptedBy is the virtual
// server that accepted the message.
//
// The hop bypasses the routing table, because every connector that matches such an address would lead back to the
// organisation. If the setting was removed while the message waited, the mail expires as addressed to an unknown user.
func (s *snapshot) toUnresolvedHost(acceptedBy mail.GUID) mail.Hop {
	host := s.config.Undeliverable(s.self.Name, acceptedBy).UnresolvedHost
	if host == "" { // The virtual server may belong to another node, whose mail this node has taken over.
		virtualServer, _ := s.config.VirtualServerByGUID(acceptedBy)
		host = virtualServer.Spec.GetUnresolvedHost()
	}
	outbound := s.defaultOutbound()
	hop := mail.Hop{TableVersion: s.table.Version(), Options: outbound.options}
	if host == "" {
		hop.Kind = mail.HopFail
		hop.Name = "no route"
		hop.Status = mail.StatusUnknownUser
		hop.Reason = "the recipient is not in the directory, and the virtual server that took the message names no unresolvedHost any more"
		return hop
	}
	outbound.setVirtualServer(&hop)
	hop.Kind = mail.HopSmartHost
	hop.Name = "smart host " + host
	hop.Hosts = []string{host}
	hop.Reason = "the recipient is not in the directory; unresolvedHost takes such mail"
	return hop
}
