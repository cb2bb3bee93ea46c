package directory

import (
	"net/netip"
	"slices"

	"go4.org/netipx"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// MuchOfTheInternet says whether a set has more public addresses than any organisation has: more than
// a /8 of IPv4 or a /16 of IPv6, however they are divided into networks.
func MuchOfTheInternet(clients *netipx.IPSet) bool {
	var ipv4, ipv6 uint64 // IPv6 is counted in networks of /48
	for _, p := range common(publicAddresses(), clients).Prefixes() {
		if p.Addr().Is4() {
			ipv4 += 1 << (32 - p.Bits())
		} else if p.Bits() <= 48 {
			ipv6 += 1 << (48 - p.Bits())
		}
	}
	return ipv4 > 1<<24 || ipv6 > 1<<32
}

func publicAddresses() *netipx.IPSet {
	return without(setOf("0.0.0.0/0", "2000::/3"),
		setOf("0.0.0.0/8", "10.0.0.0/8", "100.64.0.0/10", "127.0.0.0/8", "169.254.0.0/16", "172.16.0.0/12", "192.168.0.0/16", "224.0.0.0/3"))
}

// HoldsForTheInternet says whether a rule about who may connect or relay at a virtual server holds for [MuchOfTheInternet].
// Addresses that are in the same lists of the virtual server get the same answer, so the rule is asked about one of them.
func HoldsForTheInternet(v VirtualServer, rule func(netip.Addr) bool) bool {
	var devices, holds netipx.IPSetBuilder
	for _, r := range v.Devices.Ranges() {
		devices.AddRange(netipx.IPRangeFrom(r.First, r.Last))
	}
	lists := []*netipx.IPSet{
		setOf(ClientNetworks(v.Spec)...), setOf(v.Spec.GetConnectionControl().GetNetworks()...), setOf(v.Spec.GetRelay().GetNetworks()...), built(&devices),
	}
	parts := []*netipx.IPSet{publicAddresses()}
	for _, list := range lists {
		var divided []*netipx.IPSet
		for _, part := range parts {
			divided = append(divided, common(part, list), without(part, list))
		}
		parts = divided
	}
	for _, part := range parts {
		if ranges := part.Ranges(); len(ranges) > 0 && rule(ranges[0].From()) {
			holds.AddSet(part)
		}
	}
	return MuchOfTheInternet(built(&holds))
}

// setOf leaves out the networks that cannot be read, which other checks report.
func setOf(networks ...string) *netipx.IPSet {
	var b netipx.IPSetBuilder
	for _, text := range networks {
		if p, err := ParseNetwork(text); err == nil {
			b.AddPrefix(p.Masked())
		}
	}
	return built(&b)
}

func built(b *netipx.IPSetBuilder) *netipx.IPSet {
	set, _ := b.IPSet() // the error only names invalid entries, and the set has all others
	return set
}

// admitted has the addresses that may connect to a virtual server, apart from those that only a host name lets in.
func admitted(v *directoryv1.VirtualServer) *netipx.IPSet {
	var b netipx.IPSetBuilder
	b.AddSet(setOf("0.0.0.0/0", "::/0"))
	if len(v.GetClients()) > 0 {
		b.Intersect(setOf(ClientNetworks(v)...))
	}
	if cc := v.GetConnectionControl(); cc.GetOnly() {
		b.Intersect(setOf(cc.GetNetworks()...))
	}
	if v.GetPreset() == directoryv1.Preset_PRESET_RELAY {
		b.Intersect(setOf(WithPreset(v).GetRelay().GetNetworks()...))
	}
	return built(&b)
}

func allowsSmuggling(v *directoryv1.VirtualServer) bool {
	return v.GetOldDevices().GetBareLineFeeds() && !WithPreset(v).GetAuthentication().GetRequired() && MuchOfTheInternet(admitted(v))
}

func relaysForTheInternet(v *directoryv1.VirtualServer) bool {
	r := WithPreset(v).GetRelay()
	return !r.GetForce() && !r.GetAllExcept() && MuchOfTheInternet(setOf(r.GetNetworks()...))
}

const smuggling = "would apply to clients all over the Internet, including mail servers that pass on the mail of strangers, " +
	"which allows SMTP smuggling; list only the devices in clients"

// exposure refuses the changes that open a virtual server or a connector to the Internet in a dangerous way, or that
// take a port by accident. Earlier versions have stored some such objects. These pass, or their organisation
// could be neither changed nor restored; doctor reports them.
func (c *checker) exposure(changes []Change) {
	for _, ch := range changes {
		c.at = ch.Key()
		if ch.After == nil || c.at.Kind == KindRecipient || slices.ContainsFunc(c.problems, func(p Problem) bool { return Key{p.Kind, p.Name} == c.at }) {
			continue
		}
		c.newOpenRelay(ch)
		before, after := ch.Before.GetVirtualServer(), ch.After.GetVirtualServer()
		if after == nil {
			continue
		}
		c.takenPort(after, changes)
		if allowsSmuggling(after) && !allowsSmuggling(before) {
			c.failf("oldDevices.bareLineFeeds", smuggling)
		}
		if relaysForTheInternet(after) && !relaysForTheInternet(before) {
			field := "relay.networks"
			if RelaysForClients(after) {
				field = "clients"
			}
			c.failf(field, "covers much of the Internet, which makes an open relay; list only your own networks")
		}
	}
}
