package doctor

import (
	"fmt"
	"maps"
	"slices"
)

// AddressUnassigned is the code of the check for floating addresses.
const AddressUnassigned = "address-unassigned"

var addressUnassignedCheck = Check{Code: AddressUnassigned, Area: Cluster, OfCluster: true, Limit: LongestLimit,
	Passed: "No floating address lacks a host.",
	Impact: Hurts, Title: "no host has a floating address",
	Explanation: "Several servers have a binding to the same address, and none of their hosts has that address. It is mistyped, " +
		"or [keepalived](../cluster.md#share-one-address-with-keepalived) has assigned it to no host."}

// floatingAddresses finds the mistyped addresses that no node can tell from one that another host has.
func (c ClusterFacts) floatingAddresses() (found []Finding) {
	servers, reporting := make(map[string][]string), make(map[string][]string)
	assigned := make(map[string]bool)
	for _, n := range c.Nodes {
		for _, a := range n.GetFloatingAddresses() {
			address := a.GetAddress()
			servers[address] = union(servers[address], a.GetServers())
			reporting[address] = append(reporting[address], n.GetName())
			assigned[address] = assigned[address] || a.GetAssigned()
		}
	}
	for _, address := range slices.Sorted(maps.Keys(servers)) {
		switch {
		case assigned[address]:
		case len(reporting[address]) < len(servers[address]):
			found = append(found, Undecided(AddressUnassigned, "It is unknown whether a host has "+address+", because not all of its servers report that."))
		default:
			found = append(found, Finding{Code: AddressUnassigned, Result: Fail, Object: address,
				Text:  fmt.Sprintf("No host has the address %s, so clients cannot connect to it. It is in the bindings of %s.", address, firstFew(servers[address])),
				Cure:  "Correct the bindings of the virtual servers, or check the service that assigns the address, such as keepalived.",
				Paste: "postroadctl virtualserver list"})
		}
	}
	return found
}
