package member

import (
	"maps"
	"net"
	"net/url"
	"slices"
)

// NamedPeers are the peer addresses in Members, and this member's own, whose host is a name.
func (c Config) NamedPeers() (addresses []string) {
	for _, address := range append(slices.Collect(maps.Values(c.Members)), c.PeerAddress) {
		if host, _, err := net.SplitHostPort(address); err == nil && isName(host) && !slices.Contains(addresses, address) {
			addresses = append(addresses, address)
		}
	}
	return addresses
}

// isName leaves out localhost, which etcd treats as an address.
func isName(host string) bool { return host != "" && host != "localhost" && net.ParseIP(host) == nil }

// binding is where a member listens that is known by u. A member with a name listens on all
// addresses, so that it starts without DNS and stays reachable when its address changes.
func binding(u url.URL) url.URL {
	if isName(u.Hostname()) {
		u.Host = net.JoinHostPort("0.0.0.0", u.Port()) // Go takes IPv6 there, too
	}
	return u
}
