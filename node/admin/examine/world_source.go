package examine

import (
	"encoding/binary"
	"net/netip"
	"slices"
	"syscall"
)

// defaultSources returns the addresses from which the kernel would connect to the Internet, one
// for each IP version that has a route there. Without any route it guesses from the host's addresses.
func defaultSources(own []netip.Addr) (sources []netip.Addr) {
	for _, far := range []string{"203.0.113.1", "2001:db8:ffff::1"} {
		if ip, ok := sourceFor(netip.MustParseAddr(far)); ok && ip.IsGlobalUnicast() {
			sources = append(sources, ip)
		}
	}
	if i := slices.IndexFunc(own, netip.Addr.IsGlobalUnicast); i >= 0 && len(sources) == 0 {
		return own[i : i+1]
	}
	return sources
}

// sourceFor asks the routing table as `ip route get` does. No packet leaves the host.
func sourceFor(to netip.Addr) (_ netip.Addr, ok bool) {
	fd, err := syscall.Socket(syscall.AF_NETLINK, syscall.SOCK_RAW|syscall.SOCK_CLOEXEC, syscall.NETLINK_ROUTE)
	if err != nil {
		return netip.Addr{}, false
	}
	defer syscall.Close(fd)
	family := uint8(syscall.AF_INET6)
	address := to.AsSlice()
	if to.Is4() {
		family = syscall.AF_INET
	}
	size := syscall.SizeofRtAttr + len(address)
	ask, _ := binary.Append(nil, binary.NativeEndian, struct { // The struct has a fixed size.
		syscall.NlMsghdr
		syscall.RtMsg
		syscall.RtAttr
	}{
		syscall.NlMsghdr{Len: uint32(syscall.SizeofNlMsghdr + syscall.SizeofRtMsg + size), Type: syscall.RTM_GETROUTE, Flags: syscall.NLM_F_REQUEST},
		syscall.RtMsg{Family: family, Dst_len: uint8(to.BitLen())},
		syscall.RtAttr{Len: uint16(size), Type: syscall.RTA_DST},
	})
	if syscall.Sendto(fd, append(ask, address...), 0, &syscall.SockaddrNetlink{Family: syscall.AF_NETLINK}) != nil {
		return netip.Addr{}, false
	}
	answer := make([]byte, 4096)
	n, _, err := syscall.Recvfrom(fd, answer, syscall.MSG_DONTWAIT) // The kernel has answered within Sendto.
	if err != nil {
		return netip.Addr{}, false
	}
	messages, _ := syscall.ParseNetlinkMessage(answer[:n])
	for _, m := range messages {
		attributes, _ := syscall.ParseNetlinkRouteAttr(&m) // A refusal has none.
		for _, a := range attributes {
			if a.Attr.Type == syscall.RTA_PREFSRC {
				return netip.AddrFromSlice(a.Value)
			}
		}
	}
	return netip.Addr{}, false
}
