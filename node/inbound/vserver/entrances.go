package vserver

import (
	"net"
	"slices"

	"github.com/postroad/postroad/store/directory"
)

// Entrances returns the virtual servers of a server at which other nodes may deliver mail. These are the ones bound to
// the server's smtpAddress, or else those bound to its port, or else all that let nodes sign in, because the address
// may be translated on the way.
func Entrances(conf *directory.Configuration, server string) []directory.VirtualServer {
	self, _ := conf.Server(server)
	host, port, _ := net.SplitHostPort(directory.SMTPAddress(self.Spec))
	// A virtual server for listed clients, such as printers, counts only if no other takes nodes from any address.
	hasGeneral := slices.ContainsFunc(conf.VirtualServersOf(server), func(v directory.VirtualServer) bool {
		return len(v.Spec.GetClients()) == 0 && !v.Spec.GetAuthentication().GetNoIntegrated()
	})
	var atAddress, atPort, all []directory.VirtualServer
	for _, v := range conf.VirtualServersOf(server) {
		refusesNodes := v.Spec.GetAuthentication().GetNoIntegrated()
		leftToGeneral := hasGeneral && len(v.Spec.GetClients()) > 0
		if refusesNodes || leftToGeneral {
			continue
		}
		all = append(all, v)
		for _, binding := range directory.Bindings(v.Spec) {
			boundHost, boundPort, _ := net.SplitHostPort(binding)
			switch {
			case boundPort == port && boundHost == host:
				atAddress = append(atAddress, v)
			case boundPort == port:
				atPort = append(atPort, v)
			}
		}
	}
	switch {
	case len(atAddress) > 0:
		return atAddress
	case len(atPort) > 0:
		return atPort
	}
	return all
}
