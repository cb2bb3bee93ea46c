package route

import (
	"net"
	"strings"

	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/directory"
)

// Via returns the hop straight to an SMTP host ("host:port") or an LMTP socket ("unix:/path"), for mail that an
// administrator or a rule redirects past the routing table.
//
// If the host is a server of the organisation, the hop is a hop between nodes. That server is then verified by its
// certificate, and is told where the message has been.
func (r *Route) Via(host string, class mail.Class) mail.Hop {
	s := r.current.Load()
	hop := mail.Hop{
		Name:         string(phrase.RedirectedTo) + host,
		Hosts:        []string{host},
		Reason:       "redirected by an administrator",
		ByHand:       true, // If the host cannot be found, the mail waits and is not returned.
		TableVersion: s.table.Version(),
	}
	outbound := s.defaultOutbound()
	outbound.setVirtualServer(&hop)
	if server, ok := s.serverAt(host); ok {
		hop.Kind = mail.HopNode
		hop.Name = server.Name
		hop.Server = server.GUID
		hop.Options.MaxConnections = outbound.maxConnectionsPerLink
	} else if directory.IsSocket(host) {
		hop.Kind = mail.HopLMTP
	} else {
		hop.Kind = mail.HopSmartHost
		hop.Options = outbound.options
	}
	hop.Options.RequireTLS = class.RequireTLS
	permit := s.permitFor(anyOutside, class, nil)
	if permit.rules != "" && s.isScanner(host) { // The rules apply when the mail is back.
		hop.Rules = permit.rules
		return hop
	}
	return permit.enforce(s, hop)
}

// serverAt finds the server that receives mail from other nodes at an address ("host:port"). It compares the text without
// regard to case, and resolves no names.
func (s *snapshot) serverAt(address string) (directory.Server, bool) {
	for _, server := range s.config.Servers() {
		if strings.EqualFold(directory.SMTPAddress(server.Spec), address) {
			return server, true
		}
	}
	return directory.Server{}, false
}

// Self reports whether mail for an address ("host:port") would come back to this server. It recognises the server's
// configured SMTP address, and its FQDN with the port of that address.
func (r *Route) Self(address string) bool {
	s := r.current.Load()
	if server, ok := s.serverAt(address); ok {
		return server.GUID == s.self.GUID
	}
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return false
	}
	_, ownPort, err := net.SplitHostPort(directory.SMTPAddress(s.self.Spec))
	if err != nil {
		return false
	}
	return port == ownPort && strings.EqualFold(host, s.self.Spec.GetFqdn())
}
