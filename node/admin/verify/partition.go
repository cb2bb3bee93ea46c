package verify

import (
	"slices"

	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// MarkPartition marks the servers and connectors whose state the map's node cannot know. The network
// keeps that node from the servers in outOfReach, and answers are those of the nodes that it reaches.
//
// Link state cannot mark them. It calls a server down whose neighbours have lost it, and keeps a
// server up for ever whose neighbours are all beyond the partition too.
func MarkPartition(m *topologyv1.ShowResponse, outOfReach []string, answers []*topologyv1.TrafficResponse) {
	mark(m, unheard(m, outOfReach, answers))
}

// Heard returns those of the silent servers that are up in link state, and whose news still reach a node that has answered.
func Heard(m *topologyv1.ShowResponse, silent []string, answers []*topologyv1.TrafficResponse) []string {
	beyond := unheard(m, silent, answers)
	return slices.DeleteFunc(slices.Clone(silent), func(name string) bool { return beyond[name] })
}

func unheard(m *topologyv1.ShowResponse, outOfReach []string, answers []*topologyv1.TrafficResponse) map[string]bool {
	beyond, up := make(map[string]bool), make(map[string]bool)
	for _, name := range outOfReach {
		beyond[name] = true
	}
	for _, g := range m.GetGroups() {
		for _, s := range g.GetServers() {
			up[s.GetName()] = s.GetState() == "up"
		}
	}
	// News may come by a detour: from a server that a reachable node still hears, and from its neighbours.
	var heard []string
	for _, a := range answers {
		heard = append(heard, a.GetHears()...)
	}
	for len(heard) > 0 {
		name := heard[0]
		heard = heard[1:]
		if beyond[name] && up[name] {
			delete(beyond, name)
			heard = append(heard, neighboursOf(m, name)...)
		}
	}
	return beyond
}

// CopyPartition gives a map the partition that an earlier one shows. That one may be nil.
func CopyPartition(m, earlier *topologyv1.ShowResponse) {
	beyond := make(map[string]bool)
	for _, g := range earlier.GetGroups() {
		for _, s := range g.GetServers() {
			beyond[s.GetName()] = s.GetBeyondPartition()
		}
	}
	mark(m, beyond)
}

// neighboursOf returns the servers with which a server exchanges link state.
func neighboursOf(m *topologyv1.ShowResponse, name string) (neighbours []string) {
	for _, g := range m.GetGroups() {
		if servers := ServerNames(g); slices.Contains(servers, name) {
			neighbours = append(neighbours, servers...)
		}
	}
	for _, k := range m.GetConnectors() {
		local := BridgeheadNames(k)
		remote := k.GetRemoteBridgeheads()
		if slices.Contains(local, name) {
			neighbours = append(neighbours, remote...)
		} else if slices.Contains(remote, name) {
			neighbours = append(neighbours, local...)
		}
	}
	return neighbours
}

func mark(m *topologyv1.ShowResponse, beyond map[string]bool) {
	for _, g := range m.GetGroups() {
		for _, s := range g.GetServers() {
			s.BeyondPartition = beyond[s.GetName()]
		}
	}
	for _, k := range m.GetConnectors() {
		sends, maySend := false, false
		for _, b := range k.GetBridgeheads() {
			sends = sends || b.GetUp() && !beyond[b.GetServer()]
			maySend = maySend || beyond[b.GetServer()]
		}
		remote := k.GetRemoteBridgeheads()
		leadsBeyond := len(remote) > 0 && !slices.ContainsFunc(remote, func(name string) bool { return !beyond[name] })
		// A bridgehead on this side that has failed to connect knows that its link is down.
		k.BeyondPartition = !k.GetDisabled() && (sends && leadsBeyond || !sends && maySend)
	}
}

// ServerNames lists the servers of a routing group.
func ServerNames(g *topologyv1.Group) (names []string) {
	for _, s := range g.GetServers() {
		names = append(names, s.GetName())
	}
	return names
}

// BridgeheadNames lists the servers that send over a connector.
func BridgeheadNames(k *topologyv1.Connector) (names []string) {
	for _, b := range k.GetBridgeheads() {
		names = append(names, b.GetServer())
	}
	return names
}
