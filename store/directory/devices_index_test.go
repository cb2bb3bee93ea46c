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
			for _, other := range index {
				if other.Contains(ip) && other.ClientRange != found.ClientRange && found.Contains(other.First) && found.Contains(other.Last) {
					r.Fatalf("%s is found in %v, and not in the narrower %v", ip, found.ClientRange, other.ClientRange)
				}
			}
		}
	})
}
