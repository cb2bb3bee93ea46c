package layout

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// warnOfLostClients names the clients that may relay at a server's old listener, but not at the one that takes its place. The edit
// does not add them by itself, because they could then relay at every server of the new routing group.
func (l Layout) warnOfLostClients(e *Edit, server, old, next *directory.Object) {
	was, is := directory.WithPreset(old.GetVirtualServer()), directory.WithPreset(next.GetVirtualServer())
	lead := nameOf(server) + " will run " + directory.KeyOf(next).String()
	if is.GetRelay().GetAllExcept() { // Its lists name the clients that may not relay.
		return
	}
	if was.GetRelay().GetAllExcept() {
		e.warnf("%s, which lacks the relay.allExcept of %s; add the networks of your clients to its relay.networks", lead, directory.KeyOf(old))
		return
	}
	lost, changes := lostRelay(was.GetRelay(), is.GetRelay())
	loss := lead + ", which does not relay for " + strings.Join(lost, ", ")
	switch {
	case len(lost) == 0:
	case next.GetMetadata().GetLabel() == directory.MountedLabel:
		e.warnf("%s. To keep these clients, add them under relay in its mounted file.", loss)
	default:
		e.warnf("%s. This command lets these clients relay at all servers of %s:\n  %s",
			loss, is.GetRoutingGroup(), directory.PatchCommand(directory.KeyOf(next), changes...))
	}
	for _, d := range l.Of(directory.KindDevice) {
		if !serves(old, server, d) || serves(next, server, d) {
			continue
		}
		if why := directory.WhyNoDevices(is); why != "" {
			e.warnf("%s, which %s, so %s cannot relay there; give the server a virtual server of its own", lead, why, directory.KeyOf(d))
			continue
		}
		e.warnf("%s, which does not relay for %s. This command keeps the device:\n  %s",
			lead, directory.KeyOf(d), directory.PatchCommand(directory.KeyOf(d), fmt.Sprintf("virtualServers+=%s", nameOf(next))))
	}
}

// lostRelay returns the networks and domains that only the first policy has, and the changes that add them to the second.
func lostRelay(was, is *directoryv1.RelayPolicy) (lost, changes []string) {
	for _, network := range was.GetNetworks() {
		if !slices.ContainsFunc(is.GetNetworks(), func(kept string) bool { return contains(kept, network) }) {
			lost, changes = append(lost, network), append(changes, "relay.networks+="+network)
		}
	}
	for _, domain := range was.GetDomains() {
		if !slices.ContainsFunc(is.GetDomains(), func(kept string) bool { return strings.EqualFold(kept, domain) }) {
			lost, changes = append(lost, domain), append(changes, "relay.domains+="+domain)
		}
	}
	return lost, changes
}

// contains reports whether one network has all addresses of another. A network that cannot be read has none.
func contains(outer, inner string) bool {
	var networks [2]netip.Prefix
	for i, text := range []string{outer, inner} {
		networks[i], _ = directory.ParseNetwork(text)
	}
	return networks[0].Bits() <= networks[1].Bits() && networks[0].Contains(networks[1].Addr())
}

// serves reports whether a device may relay at a listener of a server.
func serves(listener, server, device *directory.Object) bool {
	v, named := directory.WithPreset(listener.GetVirtualServer()), device.GetDevice().GetVirtualServers()
	if len(named) == 0 {
		return directory.TakesDevicesByDefault(v, server.GetServer())
	}
	return directory.WhyNoDevices(v) == "" && slices.Contains(named, nameOf(listener))
}
