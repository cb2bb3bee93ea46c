package directory

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"pgregory.net/rapid"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// A device may list an address together with its network. Each listed address is found, however the entries overlap.
func TestTheIndexFindsEachListedAddress(t *testing.T) {
	const last = 15
	rapid.Check(t, func(r *rapid.T) {
		var owners [last + 1][]string
		var devices []Device
		for _, name := range []string{"printer", "scanner"} {
			d := Device{Name: name, Spec: &directoryv1.Device{}}
			for range rapid.IntRange(1, 3).Draw(r, "entries") {
				from := rapid.IntRange(0, last).Draw(r, "from")
				to := rapid.IntRange(from, last).Draw(r, "to")
				d.Spec.Addresses = append(d.Spec.Addresses, fmt.Sprintf("10.0.0.%d-10.0.0.%d", from, to))
				for i := from; i <= to; i++ {
					owners[i] = append(owners[i], name)
				}
			}
			devices = append(devices, d)
		}
		index := newDeviceIndex(devices)
		for i, want := range owners {
			ip := netip.AddrFrom4([4]byte{10, 0, 0, byte(i)})
			found := index.at(ip)
			if found == nil && len(want) > 0 {
				r.Fatalf("10.0.0.%d of %q is not found", i, want)
			}
			if found != nil && !slices.Contains(want, found.device.Name) {
				r.Fatalf("10.0.0.%d of %q is found at %s", i, want, found.device.Name)
			}
		}
	})
}

// The width of this entry decides between two virtual servers on one port.
func TestADeviceIsListedByItsNarrowestEntry(t *testing.T) {
	const last = 15
	rapid.Check(t, func(r *rapid.T) {
		var sizes [last + 1][]int
		spec := &directoryv1.Device{VirtualServers: []string{"printers"}}
		for range rapid.IntRange(1, 4).Draw(r, "entries") {
			from := rapid.IntRange(0, last).Draw(r, "from")
			to := rapid.IntRange(from, last).Draw(r, "to")
			spec.Addresses = append(spec.Addresses, fmt.Sprintf("10.0.0.%d-10.0.0.%d", from, to))
			for i := from; i <= to; i++ {
				sizes[i] = append(sizes[i], to-from)
			}
		}
		set := DeviceSet{index: newDeviceIndex([]Device{{Name: "printer", Spec: spec}}), virtualServer: "printers"}
		for i, all := range sizes {
			ip := netip.AddrFrom4([4]byte{10, 0, 0, byte(i)})
			found := set.listed(ip)
			if (found != nil) != (len(all) > 0) {
				r.Fatalf("%s is in %d of %q, and is listed by %v", ip, len(all), spec.Addresses, found)
			}
			if found == nil {
				continue
			}
			size := int(found.Last.As4()[3] - found.First.As4()[3])
			if !found.Contains(ip) || size != slices.Min(all) {
				r.Fatalf("%s is listed by %v, which is not its narrowest entry of %q", ip, found.ClientRange, spec.Addresses)
			}
		}
	})
}
