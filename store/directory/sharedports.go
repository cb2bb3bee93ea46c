package directory

import (
	"net"
	"net/netip"
	"slices"
	"strings"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// RelaysForClients says whether the list of clients also serves as relay.networks.
func RelaysForClients(v *directoryv1.VirtualServer) bool {
	r := v.GetRelay()
	return v.GetPreset() == directoryv1.Preset_PRESET_RELAY && len(v.GetClients()) > 0 && len(r.GetNetworks())+len(r.GetDomains()) == 0
}

// completeRelay gives the preset relay an empty field relay if it has none. Nodes of 0.3.0 crash
// without that field; with it they admit no client.
func completeRelay(v *directoryv1.VirtualServer) {
	if v.GetPreset() == directoryv1.Preset_PRESET_RELAY && v.GetRelay() == nil {
		v.Relay = &directoryv1.RelayPolicy{}
	}
}

// TakesNodes says whether other nodes can deliver to a virtual server that has its preset applied.
func TakesNodes(v *directoryv1.VirtualServer) bool {
	hidden := slices.ContainsFunc(v.GetProtocol().GetWithout(), func(k string) bool {
		return strings.EqualFold(k, "STARTTLS") || strings.EqualFold(k, "AUTH")
	})
	return !hidden && !v.GetAuthentication().GetNoIntegrated() && !v.GetTls().GetImplicit() && !v.GetProtocol().GetLmtp()
}

// NodeBinding is where other nodes connect to a server. Its address is zero if smtpAddress has a name.
func NodeBinding(s *directoryv1.Server) netip.AddrPort { return ParseBinding(SMTPAddress(s)) }

func (c *checker) clients(v *directoryv1.VirtualServer) {
	for i, text := range v.GetClients() {
		r, err := ParseClientRange(text)
		switch {
		case err != nil:
			c.failf(item("clients", i), "is %q, which %v", text, err)
		case RelaysForClients(v) && slices.ContainsFunc(r.Networks(), isMuchOfTheInternet):
			c.failf(item("clients", i), "is %s, and preset relay lets all its clients relay, which makes an open relay; "+
				"narrow it, or list the clients that may relay in relay.networks", text)
		}
	}
}

// isMuchOfTheInternet also catches ranges such as 0.0.0.1-255.255.255.255.
func isMuchOfTheInternet(p netip.Prefix) bool { return p.Bits() <= 3 }

// bindings checks that each connection to a server has at most one virtual server to take it.
func (c *checker) bindings() {
	byServer := map[string][]VirtualServer{}
	for _, o := range c.byKind[KindVirtualServer] {
		c.at = KeyOf(o)
		v := o.GetVirtualServer()
		for i, b := range v.GetBindings() {
			if validBinding(b) && SharedBinding([]string{b}, v.GetBindings()[:i]) != "" {
				c.failf("bindings", "%s is covered by an earlier entry; remove one of the two", b)
			}
		}
		for _, other := range byServer[v.GetServer()] {
			switch tie, ok := TieOf(v, other.Spec); {
			case ok && tie.Own == "":
				c.failf("bindings", "%s is taken by VirtualServer/%s on the same server; "+
					"choose another port or address, or share the port by listing clients in one of the two", tie.Binding, other.Name)
			case ok:
				c.failf("clients", "%s overlaps %s of VirtualServer/%s on %s, and neither is narrower; remove one of the two entries, or narrow it",
					tie.Own, tie.Other, other.Name, tie.Binding)
			}
		}
		byServer[v.GetServer()] = append(byServer[v.GetServer()], VirtualServer{Name: c.at.Name, Spec: v, Devices: c.devicesOf(c.at.Name)})
	}
	for _, o := range c.byKind[KindServer] {
		c.nodesDeliver(KeyOf(o).Name, byServer[KeyOf(o).Name])
		c.apiPorts(byServer[KeyOf(o).Name])
	}
}

// nodesDeliver warns if clients keeps another node from delivering to a server. It is no error,
// because a node may connect from another address than the one at which it listens.
func (c *checker) nodesDeliver(server string, list []VirtualServer) {
	if !slices.ContainsFunc(list, func(v VirtualServer) bool { return len(v.Spec.GetClients()) > 0 }) {
		return
	}
	chooser, local := NewChooser(list), NodeBinding(c.servers[server])
	for _, o := range c.byKind[KindServer] {
		host, _, _ := net.SplitHostPort(SMTPAddress(o.GetServer()))
		ip, err := netip.ParseAddr(host)
		if err != nil || KeyOf(o).Name == server {
			continue
		}
		if i, entry := chooser.Choose(local, ip); entry != "" && !TakesNodes(WithPreset(list[i].Spec)) {
			c.at = Key{Kind: KindVirtualServer, Name: list[i].Name}
			c.warnf("clients",
				"%s contains %s, the address of %s, but nodes cannot sign in to this virtual server, so that node cannot deliver to %s; leave the address out",
				entry, ip, KeyOf(o), server)
		}
	}
}

// WeakensForOldDevices reports whether a virtual server has an allowance that only known devices should get.
func WeakensForOldDevices(v *directoryv1.VirtualServer) bool {
	old := v.GetOldDevices()
	return old.GetTls() || old.GetSenderDomain() != "" || old.GetBareLineFeeds()
}

func (c *checker) oldDevices(v *directoryv1.VirtualServer) {
	old := v.GetOldDevices()
	if d := old.GetSenderDomain(); d != "" {
		c.hostname("oldDevices.senderDomain", d)
	}
	if d := old.GetRecipientDomain(); d != "" {
		c.hostname("oldDevices.recipientDomain", d)
	}
	cc := v.GetConnectionControl()
	open := len(v.GetClients()) == 0 && !cc.GetOnly() && v.GetPreset() != directoryv1.Preset_PRESET_RELAY
	switch {
	case open && allowsSmuggling(v):
		c.failf("oldDevices.bareLineFeeds", smuggling)
	case allowsSmuggling(v):
		c.warnf("oldDevices.bareLineFeeds", smuggling) // see [checker.exposure]
	case open && WeakensForOldDevices(v):
		c.warnf("oldDevices", "applies to every client; once `postroadctl top devices` shows which devices need it, "+
			"list them in clients of a virtual server of their own, or remove it if none does")
	}
}
