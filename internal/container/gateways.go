package container

import (
	"encoding/binary"
	"encoding/hex"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
)

// Gateways returns the default gateways of this container, or none outside the image. Docker's proxy
// for published ports connects from these addresses, whoever its client is.
func Gateways() []netip.Addr {
	if !Inside() {
		return nil
	}
	four, _ := os.ReadFile("/proc/net/route") // a container without the file has no such network
	six, _ := os.ReadFile("/proc/net/ipv6_route")
	routes := slices.Concat(parseRoutes4(string(four)), parseRoutes6(string(six)))
	return gatewaysOf(slices.DeleteFunc(routes, func(r route) bool { return isHardware(r.link) }))
}

// isHardware recognises a network card. A container that has one uses the host's network, and no proxy.
func isHardware(link string) bool {
	_, err := os.Stat("/sys/class/net/" + link + "/device")
	return err == nil
}

// route is an entry of the kernel's table. via is unspecified for a network on the link itself.
type route struct {
	link string
	to   netip.Prefix
	via  netip.Addr
}

func gatewaysOf(routes []route) (all []netip.Addr) {
	for _, r := range routes {
		if r.to.Bits() != 0 || r.via.IsUnspecified() {
			continue
		}
		all = append(all, r.via)
		if !r.via.Is6() || !r.via.IsLinkLocalUnicast() {
			continue
		}
		// The proxy then connects from the bridge's other address, which is the first of the network.
		for _, near := range routes {
			isNetwork := near.to.Addr().Is6() && near.to.Addr().IsGlobalUnicast() && !near.to.IsSingleIP()
			if isNetwork && near.link == r.link && near.via.IsUnspecified() {
				all = append(all, near.to.Addr().Next())
			}
		}
	}
	slices.SortFunc(all, netip.Addr.Compare)
	return slices.Compact(all)
}

// parseRoutes4 reads /proc/net/route, which has addresses as numbers in the byte order of the machine.
func parseRoutes4(text string) (all []route) {
	address := func(field string) netip.Addr {
		n, err := strconv.ParseUint(field, 16, 32)
		if err != nil {
			return netip.Addr{}
		}
		return netip.AddrFrom4([4]byte(binary.NativeEndian.AppendUint32(nil, uint32(n))))
	}
	for line := range strings.Lines(text) {
		const link, to, via, mask = 0, 1, 2, 7
		fields := strings.Fields(line)
		if len(fields) <= mask || !address(fields[via]).IsValid() {
			continue
		}
		length, _ := net.IPMask(address(fields[mask]).AsSlice()).Size()
		all = append(all, route{fields[link], netip.PrefixFrom(address(fields[to]), length), address(fields[via])})
	}
	return all
}

// parseRoutes6 reads /proc/net/ipv6_route.
func parseRoutes6(text string) (all []route) {
	address := func(field string) netip.Addr {
		octets, _ := hex.DecodeString(field) // a damaged field gives an invalid address
		at, _ := netip.AddrFromSlice(octets)
		return at
	}
	for line := range strings.Lines(text) {
		const to, bits, via, link = 0, 1, 4, 9
		fields := strings.Fields(line)
		if len(fields) <= link || !address(fields[via]).IsValid() {
			continue
		}
		if length, err := strconv.ParseUint(fields[bits], 16, 8); err == nil {
			all = append(all, route{fields[link], netip.PrefixFrom(address(fields[to]), int(length)), address(fields[via])})
		}
	}
	return all
}
