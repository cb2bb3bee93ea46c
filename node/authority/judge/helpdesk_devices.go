package judge

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// maxHelpDeskAddresses allows IPv4 and IPv6, each by cable and by radio. More would add up to a network.
const maxHelpDeskAddresses = 4

// WhyNoSingleDevice says why the addresses of a device are beyond the help desk, or returns "". Loopback
// and link-local addresses are, because proxies and containers share them.
func WhyNoSingleDevice(addresses []string) string {
	if len(addresses) > maxHelpDeskAddresses {
		return fmt.Sprintf("it has more than %d addresses", maxHelpDeskAddresses)
	}
	for _, entry := range addresses {
		if r, err := directory.ParseClientRange(entry); err != nil || r.First != r.Last || !r.First.IsPrivate() {
			return entry + " is not a single private address such as 10.1.0.40"
		}
	}
	return ""
}

// device allows what concerns one single device, and the owner and the note of any other.
func (d *helpDesk) device(ch directory.Change) error {
	if differsOnlyIn(ch, "owner", "note") {
		return nil
	}
	if d.devices++; d.devices > 1 {
		return beyondHelpDesk("allow or remove several devices in one change")
	}
	after := ch.After.GetDevice()
	known := &directoryv1.Device{Addresses: after.GetAddresses(), Owner: after.GetOwner(), Note: after.GetNote(), VirtualServers: after.GetVirtualServers()}
	isNew := ch.Before == nil && isPlain(ch.After, &directory.Object{Spec: &directoryv1.Object_Device{Device: known}})
	if !isNew && ch.After != nil && !differsOnlyIn(ch, "addresses", "owner", "note", "virtual_servers") {
		return beyondHelpDesk("change more of %s than its addresses, virtual servers, owner and note", ch.Key())
	}
	if why := cmp.Or(WhyNoSingleDevice(ch.Before.GetDevice().GetAddresses()), WhyNoSingleDevice(after.GetAddresses())); why != "" {
		return beyondHelpDesk("allow, change or remove %s, because %s", ch.Key(), why)
	}
	serving, err := d.serving(after)
	if err != nil {
		return err
	}
	for _, name := range slices.Concat(after.GetVirtualServers(), serving) {
		if !d.takesAllDevices(name) {
			return beyondHelpDesk("let %s relay at VirtualServer/%s, because it opens only inside virtual servers that have the preset relay "+
				"or relay.only, and no list of clients; list only such virtual servers in the device's virtualServers", ch.Key(), name)
		}
	}
	for _, r := range directory.DeviceRanges(after) {
		if host := d.mailHostAt(r.First); host != "" {
			return beyondHelpDesk("allow %s, because %s names that address, and all mail that passes such a host could then relay", r.First, host)
		}
	}
	return nil
}

// serving names the virtual servers at which nodes would let a device relay. One that names no virtual server also
// relays at those that have its address among their clients.
func (d *helpDesk) serving(device *directoryv1.Device) ([]string, error) {
	objs := slices.DeleteFunc(slices.Clone(d.conf.Objects()), func(o *directory.Object) bool { return o.GetDevice() != nil })
	planned, err := directory.NewConfiguration(0, append(objs, &directory.Object{
		Metadata: &directoryv1.Metadata{Name: "planned", Guid: "ffffffff-ffff-ffff-ffff-ffffffffffff"},
		Spec:     &directoryv1.Object_Device{Device: cmp.Or(device, &directoryv1.Device{})},
	}))
	if err != nil {
		return nil, err
	}
	return directory.NewEntrances(planned.VirtualServers()).Serving(device), nil
}

// takesAllDevices keeps the help desk from a port for Internet mail, where a NAT router or a load
// balancer may give every stranger the same private address.
func (d *helpDesk) takesAllDevices(virtualServer string) bool {
	found := false
	for _, v := range d.conf.VirtualServers() {
		if v.Name != virtualServer {
			continue
		}
		if server, _ := d.conf.Server(v.Spec.GetServer()); !directory.TakesAllDevices(v.Spec, server.Spec) {
			return false
		}
		found = true
	}
	return found
}

// mailHostAt names an object whose settings send mail through the host at an address, or returns "".
func (d *helpDesk) mailHostAt(ip netip.Addr) string {
	isHost := func(text string) bool {
		r, _ := directory.ParseClientRange(text)
		return directory.IPOfHost(text) == ip || r == directory.ClientRange{First: ip, Last: ip}
	}
	for _, o := range d.conf.Objects() {
		if slices.ContainsFunc(mailHosts(o), isHost) {
			return directory.KeyOf(o).String()
		}
	}
	return ""
}

// mailHosts returns the texts of an object that may name such a host. The other addresses of a virtual server, such as
// its relay.networks, may well be those of devices.
func mailHosts(o *directory.Object) (texts []string) {
	switch directory.KindOf(o) {
	case directory.KindServer, directory.KindSMTPConnector, directory.KindForeignConnector:
		eachText(o, func(_, text string) { texts = append(texts, text) })
	case directory.KindVirtualServer:
		v := o.GetVirtualServer()
		return slices.Concat(directory.SmartHosts(v.GetSmartHost()), directory.SmartHosts(v.GetUnresolvedHost()),
			v.GetProtocol().GetProxyNetworks(), v.GetProtocol().GetXclientNetworks())
	case directory.KindMailRule:
		return []string{o.GetMailRule().GetTo()}
	}
	return texts
}
