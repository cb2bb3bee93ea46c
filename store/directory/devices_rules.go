package directory

import (
	"net/netip"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"go4.org/netipx"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// These bounds keep the list of thousands of devices within one answer of the API.
const (
	MaxDeviceAddresses = 100
	MaxDeviceOwner     = 100
	MaxDeviceNote      = 200
)

// indexDevices must come before the checks of virtual servers, which ask for their devices.
func (c *checker) indexDevices() {
	var devices []Device
	for _, o := range c.byKind[KindDevice] {
		devices = append(devices, entry(GUID{}, o, o.GetDevice()))
	}
	c.deviceIndex = newDeviceIndex(devices)
	if len(devices) == 0 {
		return
	}
	for _, o := range c.byKind[KindVirtualServer] {
		c.withDevices.add(GUID{}, o, WithPreset(o.GetVirtualServer()))
	}
	_ = c.withDevices.index() // [checker.identities] reports a name that occurs twice
	grantDevices(c.withDevices.list, c.deviceIndex, func(name string) *directoryv1.Server { return c.servers[name] })
}

func (c *checker) devicesOf(virtualServer string) *DeviceSet {
	v, _ := c.withDevices.named(virtualServer)
	return v.Devices
}

func (c *checker) devices() {
	each(c, KindDevice, (*Object).GetDevice, c.device)
	for earlier, r := range c.deviceIndex.overlaps {
		if earlier.device != r.device {
			c.at = Key{KindDevice, r.device.Name}
			c.failf("addresses", "%s belongs to Device/%s too; take it out of one of the two", r.First, earlier.device.Name)
		}
	}
	c.devicesExposure()
}

func (c *checker) device(d *directoryv1.Device) {
	if n := len(d.GetAddresses()); n == 0 {
		c.failf("addresses", "is missing; write the IP address of the device, like [192.0.2.7]")
	} else if n > MaxDeviceAddresses {
		c.failf("addresses", "has %d entries, must have at most %d; write networks, or divide the device", n, MaxDeviceAddresses)
	}
	for i, text := range d.GetAddresses() {
		c.strayMask(item("addresses", i), text)
		if r, err := ParseClientRange(text); err != nil {
			c.failf(item("addresses", i), "is %q, which %v", text, err)
		} else if r.First != r.Last && slices.ContainsFunc(r.Networks(), isMuchOfTheInternet) {
			c.failf(item("addresses", i), "is %s, which makes an open relay; list only the addresses of the device", text)
		} else if p, err := netip.ParsePrefix(text); err == nil && p != p.Masked() { // a device shows its own address in this form
			c.failf(item("addresses", i), "is %s, which would let the whole network relay; write %s for the device alone, or %s for the network",
				text, p.Addr(), p.Masked())
		}
	}
	c.oneLine("owner", d.GetOwner(), MaxDeviceOwner)
	c.oneLine("note", d.GetNote(), MaxDeviceNote)
	var listing []VirtualServer
	for i, name := range d.GetVirtualServers() {
		at := item("virtualServers", i)
		v, exists := c.withDevices.named(name)
		if !c.references(at, KindVirtualServer, name, exists) {
			continue
		}
		if why := WhyNoDevices(v.Spec); why != "" {
			c.failf(at, "VirtualServer/%s %s, so it takes no devices; name another one", name, why)
		}
		if len(v.Spec.GetClients()) == 0 {
			continue
		}
		for _, other := range listing {
			if b := SharedBinding(Bindings(v.Spec), Bindings(other.Spec)); b != "" && c.shareServer(other, v) {
				c.failf(at, "VirtualServer/%s shares %s with VirtualServer/%s, and only one can take the device; remove one of the two", name, b, other.Name)
			}
		}
		listing = append(listing, v)
	}
}

func (c *checker) oneLine(field, text string, longest int) {
	if utf8.RuneCountInString(text) > longest || strings.ContainsFunc(text, unicode.IsControl) {
		c.failf(field, "must be one line of at most %d characters; shorten it", longest)
	}
}

// devicesExposure refuses devices that open a virtual server to much of the Internet, alone or
// together with its relay.networks. There is no way to force that. The widest device is blamed.
func (c *checker) devicesExposure() {
	// Single addresses cannot add up to much, and may be thousands.
	wide := slices.DeleteFunc(slices.Clone(c.deviceIndex), func(r deviceRange) bool { return r.First == r.Last })
	slices.SortStableFunc(wide, func(a, b deviceRange) int { return b.width().compare(a.width()) })
	// The first set stands for the virtual servers that may be added later, or that are in other files.
	for _, v := range slices.Concat([]VirtualServer{{}}, c.withDevices.list) {
		networks := setOf(v.Spec.GetRelay().GetNetworks()...)
		if v.Name != "" && v.Devices == nil || MuchOfTheInternet(networks) {
			continue // [checker.exposure] judges these
		}
		var all netipx.IPSetBuilder
		all.AddSet(networks)
		var widest *Device
		for _, r := range wide {
			if v.Devices == nil || v.Devices.grants(r.device) {
				all.AddRange(netipx.IPRangeFrom(r.First, r.Last))
				if widest == nil {
					widest = r.device
				}
			}
		}
		if widest != nil && MuchOfTheInternet(built(&all)) {
			c.at = Key{KindDevice, widest.Name}
			c.failf("addresses", "covers much of the Internet, alone or with the other relay clients, which makes an open relay; list only your own hosts")
			return
		}
	}
}
