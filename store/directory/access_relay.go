package directory

import (
	"fmt"
	"math/big"
	"net/netip"
	"slices"

	"go4.org/netipx"
)

// This file counts the addresses that a change lets relay.

// trust has the addresses that may relay without authenticating, and the proxies, which may claim such an address.
type trust struct{ relay, proxies *netipx.IPSet }

func sumTrust(list []trust) trust {
	var relay, proxies netipx.IPSetBuilder
	for _, t := range list {
		relay.AddSet(t.relay)
		proxies.AddSet(t.proxies)
	}
	return trust{built(&relay), built(&proxies)}
}

// relayOpenings finds the addresses that gain trust. Trust counts for the whole server, so that one
// more port for the same clients does not look like more clients.
func relayOpenings(was trust, after ports) (found []accessChange) {
	for i, is := range after.trusted() {
		say := func(before, now *netipx.IPSet, right string) {
			if gained := without(now, before); len(gained.Ranges()) > 0 {
				found = append(found, accessChange{after[i].Name, "lets " + clientsText(gained, now) + " " + right + " " + gainText(gained)})
			}
		}
		say(was.relay, is.relay, "relay without signing in")
		say(was.proxies, is.proxies, "claim any address, including one that may relay")
	}
	return found
}

// trusted returns the trust that each virtual server gives on any of its bindings.
func (p ports) trusted() []trust {
	all := make([]trust, len(p))
	for i, v := range p {
		all[i] = trust{setOf(), setOf()}
		if !runs(v) {
			continue
		}
		var clients netipx.IPSetBuilder
		for _, b := range Bindings(v.Spec) {
			clients.AddSet(p.clientsAt(b, i))
			if len(v.Spec.GetApi().GetBindings()) > 0 { // the HTTP API shares no port
				clients.AddSet(ports{v}.clientsAt(b, 0))
			}
		}
		protocol := v.Spec.GetProtocol()
		all[i] = trust{relayClients(v, built(&clients)), setOf(slices.Concat(protocol.GetProxyNetworks(), protocol.GetXclientNetworks())...)}
	}
	return all
}

// clientsAt returns the addresses whose connections to a binding go to the virtual server at an index.
// It asks the node's own chooser once for each stretch of addresses in which the answer cannot change.
func (p ports) clientsAt(binding string, index int) *netipx.IPSet {
	chooser := NewChooser(p)
	local := localAddress(ParseBinding(binding))
	var clients netipx.IPSetBuilder
	stretches := chooser.stretches()
	narrowed := *chooser
	for i, entries := range chooser.decidingEntries(local, stretches) {
		r := stretches[i]
		narrowed.entries = entries
		if chosen, _ := narrowed.Choose(local, r.From()); chosen == index {
			clients.AddRange(r)
		}
	}
	return built(&clients)
}

// decidingEntries returns the first entry that matches each stretch, if any, so that no choice has to search all entries.
func (c *Chooser) decidingEntries(local netip.AddrPort, stretches []netipx.IPRange) [][]clientEntry {
	deciding := make([][]clientEntry, len(stretches))
	skipTo := make([]int, len(stretches)) // past a run of stretches that have their entry
	position := func(ip netip.Addr, end func(netipx.IPRange) netip.Addr) int {
		i, _ := slices.BinarySearchFunc(stretches, ip, func(r netipx.IPRange, ip netip.Addr) int { return end(r).Compare(ip) })
		return i
	}
	for n, e := range c.entries {
		if !c.Listens(e.owner, local) {
			continue
		}
		i, end := 0, len(stretches)
		if e.text != "" {
			i, end = position(e.First, netipx.IPRange.From), position(e.Last, netipx.IPRange.To)+1
		}
		for i < end {
			if deciding[i] == nil {
				deciding[i] = c.entries[n : n+1]
			}
			next := max(i+1, skipTo[i])
			skipTo[i] = max(next, end)
			i = next
		}
	}
	return deciding
}

// stretches divides all addresses at both ends of each entry and each device.
func (c *Chooser) stretches() (all []netipx.IPRange) {
	starts := []netip.Addr{netip.IPv4Unspecified(), netip.IPv6Unspecified()}
	for _, e := range c.entries {
		starts = append(starts, e.First, e.Last.Next())
	}
	for _, devices := range c.devices {
		for _, r := range devices.Ranges() {
			starts = append(starts, r.First, r.Last.Next())
		}
	}
	starts = slices.DeleteFunc(starts, func(ip netip.Addr) bool { return !ip.IsValid() })
	slices.SortFunc(starts, netip.Addr.Compare)
	starts = slices.Compact(starts)
	for i, first := range starts {
		last := netipx.PrefixLastIP(netip.PrefixFrom(first, 0))
		if i+1 < len(starts) && starts[i+1].Is4() == first.Is4() {
			last = starts[i+1].Prev()
		}
		all = append(all, netipx.IPRangeFrom(first, last))
	}
	return all
}

// relayClients returns those clients of a virtual server that may relay by a network or as a Device.
func relayClients(v VirtualServer, clients *netipx.IPSet) *netipx.IPSet {
	if v.Spec.GetAuthentication().GetRequired() {
		return setOf()
	}
	switch cc := v.Spec.GetConnectionControl(); {
	case !cc.GetOnly():
		clients = without(clients, setOf(cc.GetNetworks()...))
	case len(cc.GetDomains()) == 0: // otherwise any address may have a name that lets it in
		clients = common(clients, setOf(cc.GetNetworks()...))
	}
	var listed netipx.IPSetBuilder
	listed.AddSet(setOf(v.Spec.GetRelay().GetNetworks()...))
	for _, r := range v.Devices.Ranges() {
		listed.AddRange(netipx.IPRangeFrom(r.First, r.Last))
	}
	if v.Spec.GetRelay().GetAllExcept() {
		return without(clients, built(&listed))
	}
	return common(clients, built(&listed))
}

// privateAddresses includes the shared address space of RFC 6598, which some overlay networks use.
func privateAddresses() *netipx.IPSet {
	return setOf("10.0.0.0/8", "100.64.0.0/10", "169.254.0.0/16", "172.16.0.0/12", "192.168.0.0/16", "fc00::/7", "fe80::/10")
}

// gainText points out public addresses, because a slip in one digit makes a private network public.
func gainText(gained *netipx.IPSet) string {
	public := without(without(gained, privateAddresses()), setOf("127.0.0.0/8", "::1"))
	count, noun := countAddresses(gained), "addresses"
	if count == "1" {
		noun = "address"
	}
	const advice = "; check that every public address is yours alone"
	switch {
	case len(public.Ranges()) == 0:
		return fmt.Sprintf("(%s more %s)", count, noun)
	case public.Equal(gained):
		return fmt.Sprintf("(%s more public %s)%s", count, noun, advice)
	}
	return fmt.Sprintf("(%s more %s, %s of them public)%s", count, noun, countAddresses(public), advice)
}

// countAddresses writes the sizes of IPv6 networks as powers of two, because nobody reads 20 digits.
func countAddresses(set *netipx.IPSet) string {
	n := new(big.Int)
	for _, p := range set.Prefixes() {
		n.Add(n, new(big.Int).Lsh(big.NewInt(1), uint(p.Addr().BitLen()-p.Bits())))
	}
	if power := n.BitLen() - 1; power > 32 {
		if int(n.TrailingZeroBits()) == power {
			return fmt.Sprint("2^", power)
		}
		return fmt.Sprint("over 2^", power)
	}
	digits := n.String()
	for i := len(digits) - 3; i > 0; i -= 3 {
		digits = digits[:i] + "," + digits[i:]
	}
	return digits
}
