package vserver

import (
	"net/netip"
	"slices"
	"strings"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// clientList names clients by address, network or domain.
type clientList struct {
	networks []netip.Prefix
	domains  []string // as DomainKey writes them
	devices  *directory.DeviceSet
}

func newClientList(networks, domains []string) clientList {
	l := clientList{networks: parseNetworks(networks)}
	for _, d := range domains {
		l.domains = append(l.domains, directory.DomainKey(d))
	}
	return l
}

// relayClients are the clients that may relay at a virtual server without signing in.
func relayClients(v directory.VirtualServer) clientList {
	l := newClientList(v.Spec.GetRelay().GetNetworks(), v.Spec.GetRelay().GetDomains())
	l.devices = v.Devices
	return l
}

func parseNetworks(list []string) []netip.Prefix {
	var all []netip.Prefix
	for _, n := range list {
		if p, err := directory.ParseNetwork(n); err == nil {
			all = append(all, p.Masked())
		}
	}
	return all
}

func inNetworks(list []netip.Prefix, ip netip.Addr) bool {
	ip = ip.Unmap().WithZone("")
	return slices.ContainsFunc(list, func(n netip.Prefix) bool { return n.Contains(ip) })
}

func (l *clientList) hasAddress(ip netip.Addr) bool {
	return inNetworks(l.networks, ip) || l.devices.Has(ip)
}

// has says whether the client is on the list. The name of its address is asked
// for only where the address does not decide. err tells that DNS could not say.
func (l *clientList) has(c client) (bool, error) {
	if c.supposed != nil {
		return c.supposed.onList(l, c.ip), nil
	}
	if l.hasAddress(c.ip) {
		return true, nil
	}
	if len(l.domains) == 0 || c.host == nil {
		return false, nil
	}
	name, err := c.host.name()
	for _, d := range l.domains {
		if name == d || strings.HasSuffix(name, "."+d) {
			return true, nil
		}
	}
	return false, err
}

// admission says which clients may connect.
type admission struct {
	list       clientList
	onlyListed bool
	// presetClients is a second list of which a client must be (preset relay).
	presetClients *clientList
}

func newAdmission(v directory.VirtualServer) admission {
	c := v.Spec.GetConnectionControl()
	a := admission{list: newClientList(c.GetNetworks(), c.GetDomains()), onlyListed: c.GetOnly()}
	if v.Spec.GetPreset() == directoryv1.Preset_PRESET_RELAY {
		a.presetClients = new(relayClients(v))
	}
	return a
}

// hasConnectionControl says whether connectionControl can refuse a client.
func (a *admission) hasConnectionControl() bool {
	return a.onlyListed || len(a.list.networks)+len(a.list.domains) > 0
}

// byConnectionControl applies connectionControl. While DNS is silent, a client that only its name would keep out
// may connect, and a client that only its name would let in has to wait.
func (a *admission) byConnectionControl(c client) error {
	listed, err := a.list.has(c)
	switch {
	case a.onlyListed && !listed && err != nil:
		return denyNameLookupFailed(421, err)
	case a.onlyListed != listed:
		return denyConnection()
	}
	return nil
}

// byPreset lets only the clients that may relay connect to a virtual server with the preset relay.
func (a *admission) byPreset(c client) error {
	if a.presetClients == nil {
		return nil
	}
	switch listed, err := a.presetClients.has(c); {
	case listed:
		return nil
	case err != nil:
		return denyNameLookupFailed(421, err)
	}
	return denyConnection()
}
