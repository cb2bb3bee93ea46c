package directory

import (
	"cmp"
	"net/netip"
	"slices"
	"sort"
	"strings"
	"unicode"

	"go4.org/netipx"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// Device is a printer or an application that may relay by its address.
type Device = Entry[*directoryv1.Device]

// Devices lists the devices.
func (c *Configuration) Devices() []Device { return c.devices.list }

// Device finds a device by its name, in any case.
func (c *Configuration) Device(name string) (Device, bool) {
	if d, ok := c.devices.named(name); ok {
		return d, true
	}
	if i := slices.IndexFunc(c.devices.list, func(d Device) bool { return strings.EqualFold(d.Name, name) }); i >= 0 {
		return c.devices.list[i], true
	}
	return Device{}, false
}

// DeviceAt finds the device that has an address.
func (c *Configuration) DeviceAt(ip netip.Addr) (Device, bool) {
	if r := c.deviceIndex.at(ip); r != nil {
		return *r.device, true
	}
	return Device{}, false
}

// DeviceRanges gives the addresses of a device. It leaves out the entries that cannot be read.
func DeviceRanges(d *directoryv1.Device) (list []ClientRange) {
	for _, text := range d.GetAddresses() {
		if r, err := ParseClientRange(text); err == nil {
			list = append(list, r)
		}
	}
	return list
}

// deviceIndex has the addresses of all devices, in ascending order. Validation keeps different
// devices apart, but the ranges of one device may overlap.
type deviceIndex []deviceRange

type deviceRange struct {
	ClientRange
	device *Device
	// outer is the nearest earlier range that ends later than this one, or nil.
	outer *deviceRange
}

func newDeviceIndex(devices []Device) (x deviceIndex) {
	for i := range devices {
		for _, r := range DeviceRanges(devices[i].Spec) {
			x = append(x, deviceRange{ClientRange: r, device: &devices[i]})
		}
	}
	slices.SortStableFunc(x, func(a, b deviceRange) int { return cmp.Or(a.First.Compare(b.First), b.Last.Compare(a.Last)) })
	for i := 1; i < len(x); i++ {
		outer := &x[i-1]
		for outer != nil && !x[i].Last.Less(outer.Last) {
			outer = outer.outer
		}
		x[i].outer = outer
	}
	return x
}

// upTo returns the last range that begins at an address or before it, or nil.
func (x deviceIndex) upTo(ip netip.Addr) *deviceRange {
	if i := sort.Search(len(x), func(i int) bool { return ip.Less(x[i].First) }); i > 0 {
		return &x[i-1]
	}
	return nil
}

// at returns a range that has an address, or nil.
func (x deviceIndex) at(ip netip.Addr) *deviceRange {
	ip = ip.Unmap().WithZone("")
	r := x.upTo(ip)
	for r != nil && !r.Contains(ip) {
		r = r.outer
	}
	return r
}

// DevicesPassingAddresses names the changed devices that give an address to another one, or take it. Written one without the
// other, two devices would have the address.
func DevicesPassingAddresses(changes []Change) map[string]bool {
	var versions []Device
	for _, ch := range changes {
		for _, o := range []*Object{ch.Before, ch.After} {
			if o.GetDevice() != nil {
				versions = append(versions, entry(GUID{}, o, o.GetDevice()))
			}
		}
	}
	passing := map[string]bool{}
	for a, b := range newDeviceIndex(versions).overlaps {
		if a.device.Name != b.device.Name {
			passing[a.device.Name], passing[b.device.Name] = true, true
		}
	}
	return passing
}

// overlaps gives each range that begins within an earlier one, after the earlier one that ends last.
func (x deviceIndex) overlaps(yield func(earlier, r *deviceRange) bool) {
	var widest *deviceRange
	for i := range x {
		r := &x[i]
		if widest != nil && widest.Contains(r.First) && !yield(widest, r) {
			return
		}
		if widest == nil || widest.Last.Less(r.Last) {
			widest = r
		}
	}
}

// DeviceSet has the devices that may relay at one virtual server. A nil set is empty.
type DeviceSet struct {
	index         deviceIndex
	virtualServer string
	byDefault     bool // the devices that name no virtual server belong to it
}

// grantDevices gives each virtual server its devices. The virtual servers have their presets applied.
func grantDevices(list []VirtualServer, x deviceIndex, server func(name string) *directoryv1.Server) {
	for i, v := range list {
		if len(x) > 0 && WhyNoDevices(v.Spec) == "" {
			list[i].Devices = &DeviceSet{x, v.Name, TakesDevicesByDefault(v.Spec, server(v.Spec.GetServer()))}
		}
	}
}

// WhyNoDevices says why no device can relay at a virtual server that has its preset applied, or
// returns "".
func WhyNoDevices(v *directoryv1.VirtualServer) string {
	switch {
	case v.GetAuthentication().GetRequired():
		return "requires a sign-in"
	case v.GetRelay().GetScanner() != directoryv1.Scanner_SCANNER_UNSPECIFIED:
		return "takes its relay clients for content scanners"
	case v.GetRelay().GetAllExcept():
		return "has relay.allExcept"
	}
	return ""
}

// TakesDevicesByDefault says whether a virtual server serves the devices that name none. It must
// be meant for relay clients alone. Having relay.networks is not enough: a port for Internet mail
// may have them too, and removing the last network must not shut the devices out.
func TakesDevicesByDefault(v *directoryv1.VirtualServer, on *directoryv1.Server) bool {
	return (v.GetPreset() == directoryv1.Preset_PRESET_RELAY || v.GetRelay().GetOnly()) &&
		WhyNoDevices(v) == "" && !Exposed(on)
}

// TakesAllDevices says whether a new device can relay at a virtual server without naming it. One
// with clients gets only the connections of those clients.
func TakesAllDevices(v *directoryv1.VirtualServer, on *directoryv1.Server) bool {
	return TakesDevicesByDefault(v, on) && len(v.GetClients()) == 0
}

func (s *DeviceSet) grants(d *Device) bool {
	named := d.Spec.GetVirtualServers()
	return len(named) == 0 && s.byDefault || slices.Contains(named, s.virtualServer)
}

// Has says whether the client at an address is one of the devices.
func (s *DeviceSet) Has(ip netip.Addr) bool {
	if s == nil {
		return false
	}
	r := s.index.at(ip)
	return r != nil && s.grants(r.device)
}

// HasByItself says whether one of the devices has an address as an entry of its own.
func (s *DeviceSet) HasByItself(ip netip.Addr) bool {
	return s.Has(ip) && slices.Contains(DeviceRanges(s.index.at(ip).device.Spec), ClientRange{ip, ip})
}

// Lists says whether the client is a device that names the virtual server, and so counts as an
// entry of its clients.
func (s *DeviceSet) Lists(ip netip.Addr) bool { return s.listed(ip) != nil }

// listed returns the narrowest entry that has an address, because its width chooses the virtual server.
func (s *DeviceSet) listed(ip netip.Addr) *deviceRange {
	if s == nil {
		return nil
	}
	ip = ip.Unmap().WithZone("")
	found := s.index.at(ip)
	if found == nil || !slices.Contains(found.device.Spec.GetVirtualServers(), s.virtualServer) {
		return nil
	}
	narrowest := found.ClientRange
	for _, r := range DeviceRanges(found.device.Spec) {
		if r.Contains(ip) && r.width().compare(narrowest.width()) < 0 {
			narrowest = r
		}
	}
	return &deviceRange{ClientRange: narrowest, device: found.device}
}

// Ranges lists the addresses of the devices, in ascending order.
func (s *DeviceSet) Ranges() (list []ClientRange) {
	if s == nil {
		return nil
	}
	for _, r := range s.index {
		if s.grants(r.device) {
			list = append(list, r.ClientRange)
		}
	}
	return list
}

// Overlaps says whether one of the devices has an address in a network.
func (s *DeviceSet) Overlaps(network netip.Prefix) bool {
	return slices.ContainsFunc(s.Ranges(), func(r ClientRange) bool {
		return netipx.IPRangeFrom(r.First, r.Last).Overlaps(netipx.RangeOfPrefix(network))
	})
}

// Entrances tells which virtual servers a client can get into, for many clients in a row.
type Entrances struct {
	list []entrance
}

type entrance struct {
	VirtualServer
	chooser *Chooser
	place   int           // in the chooser
	control *netipx.IPSet // connectionControl.networks
}

// NewEntrances prepares the answers for virtual servers of any number of servers.
func NewEntrances(all []VirtualServer) Entrances {
	byServer := map[string][]VirtualServer{}
	for _, v := range all {
		byServer[v.Spec.GetServer()] = append(byServer[v.Spec.GetServer()], v)
	}
	var e Entrances
	for _, list := range byServer {
		chooser := NewChooser(list)
		for i, v := range list {
			e.list = append(e.list, entrance{v, chooser, i, setOf(v.Spec.GetConnectionControl().GetNetworks()...)})
		}
	}
	slices.SortFunc(e.list, func(a, b entrance) int { return strings.Compare(a.Name, b.Name) })
	return e
}

// Serving names the virtual servers at which a device really can relay: they have it among their
// devices, get its connections, and admit it. The first address of each entry stands for the entry.
func (e Entrances) Serving(d *directoryv1.Device) (names []string) {
	ranges := DeviceRanges(d)
	for i := range e.list {
		if v := &e.list[i]; slices.ContainsFunc(ranges, func(r ClientRange) bool { return v.Devices.Has(r.First) && v.admits(r.First) }) {
			names = append(names, v.Name)
		}
	}
	return slices.Compact(names)
}

func (v *entrance) admits(ip netip.Addr) bool {
	return v.passesControl(ip) && (v.chooser.reaches(v.place, ip) || len(v.Spec.GetApi().GetBindings()) > 0 && v.chooser.lists(v.place, ip))
}

// passesControl takes a client to be in connectionControl.domains if that would let it in.
func (v *entrance) passesControl(ip netip.Addr) bool {
	cc := v.Spec.GetConnectionControl()
	return cc.GetOnly() == v.control.Contains(ip) || cc.GetOnly() && len(cc.GetDomains()) > 0
}

// CouldServe says whether a new device that names a virtual server could relay there from an address.
func (e Entrances) CouldServe(virtualServer string, ip netip.Addr) bool {
	i := slices.IndexFunc(e.list, func(v entrance) bool { return v.Name == virtualServer })
	return i >= 0 && WhyNoDevices(e.list[i].Spec) == "" && e.list[i].passesControl(ip)
}

// IsSiteAddress says whether an address cannot be that of a host on the Internet. Some overlay
// networks use the shared address space of RFC 6598.
func IsSiteAddress(ip netip.Addr) bool {
	shared := netip.PrefixFrom(netip.AddrFrom4([4]byte{100, 64}), 10)
	return ip.IsPrivate() || ip.IsLoopback() || ip.IsLinkLocalUnicast() || shared.Contains(ip)
}

// DeviceName proposes a name for a device: the first label of its host name, or else its address.
func DeviceName(host string, ip netip.Addr) string {
	label, _, _ := strings.Cut(strings.ToLower(host), ".")
	placeholder := label == "localhost" || label == "unknown"
	if ValidName(label) && len(label) < 64 && strings.ContainsFunc(label, unicode.IsLetter) && !placeholder {
		return label
	}
	return "device-" + strings.Trim(strings.NewReplacer(".", "-", ":", "-").Replace(ip.WithZone("").String()), "-")
}
