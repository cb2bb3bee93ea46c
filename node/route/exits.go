package route

import (
	"slices"
	"strings"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/routing"
	"github.com/postroad/postroad/store/directory"
)

// Exit is a way by which this server itself hands mail to another host or to a mailbox store.
type Exit struct {
	// Object is the connector, virtual server, server or rule that configures the exit.
	Object directory.Key
	// Hop has no Domain.
	Hop mail.Hop
	// AnyDomain says that the exit takes mail for all domains that have no better route.
	AnyDomain bool
}

// Exits lists the mailbox store, the way out without a connector, the sockets of redirect rules, and the SMTP and foreign
// connectors of which this server is a bridgehead. It leaves out connectors that are disabled or
// take no new mail.
func (r *Route) Exits() []Exit {
	v := r.now.Load()
	all := []Exit{{Object: directory.Key{Kind: directory.KindServer, Name: v.self.Name}, Hop: v.local()}}
	dest := mail.Destination{Place: mail.PlaceForeign, Type: directory.TypeSMTP}
	if v.table.ToAddress(directory.TypeSMTP, "anywhere.invalid", nil).Kind == routing.Direct {
		if h := v.direct(dest, ""); h.VirtualServerName != "" {
			all = append(all, Exit{directory.Key{Kind: directory.KindVirtualServer, Name: h.VirtualServerName}, h, true})
		}
	}
	for _, rule := range v.conf.MailRules() {
		servers := rule.Spec.GetServers()
		if to := rule.Spec.GetTo(); directory.IsSocket(to) && (len(servers) == 0 || slices.Contains(servers, v.self.Name)) {
			all = append(all, Exit{Object: directory.Key{Kind: directory.KindMailRule, Name: rule.Name}, Hop: r.Via(to, mail.Class{})})
		}
	}
	for i := range v.top.Connectors {
		c, kind := &v.top.Connectors[i], directory.KindSMTPConnector
		ours := slices.ContainsFunc(c.Bridgeheads, func(b routing.Bridgehead) bool { return b.Server == v.top.Self })
		if _, inside := v.conf.RoutingGroupConnectorByGUID(directory.GUID(c.GUID)); inside || !ours || c.Disabled || c.Drain == routing.DrainHard {
			continue
		}
		if _, ok := v.conf.ForeignConnectorByGUID(directory.GUID(c.GUID)); ok {
			kind = directory.KindForeignConnector
		}
		all = append(all, Exit{
			directory.Key{Kind: kind, Name: c.Name}, v.over(dest, routing.Decision{Via: c.GUID}),
			slices.ContainsFunc(c.AddressSpaces, func(s routing.AddressSpace) bool {
				return s.Pattern == "*" && strings.EqualFold(s.Type, directory.TypeSMTP)
			}),
		})
	}
	return all
}

// Bridgeheads names the servers that send over a connector.
func (r *Route) Bridgeheads(connector string) (names []string) {
	v := r.now.Load()
	for i := range v.top.Connectors {
		if c := &v.top.Connectors[i]; c.Name == connector && c.Kind != routing.RoutingGroupConnector {
			for _, b := range c.Bridgeheads {
				if s, ok := v.conf.ServerByGUID(directory.GUID(b.Server)); ok {
					names = append(names, s.Name)
				}
			}
		}
	}
	return names
}
