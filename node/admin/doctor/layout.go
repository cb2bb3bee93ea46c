package doctor

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/postroad/postroad/node/admin/verify"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// layout is a map as the configuration has it, without the state of its servers and links.
type layout struct {
	group      map[string]string   // by server
	servers    map[string][]string // by routing group
	connectors []*topologyv1.Connector
}

// way is a direction between two routing groups.
type way struct{ from, to string }

func (w way) back() way { return way{w.to, w.from} }

func layoutOf(m *topologyv1.ShowResponse) layout {
	l := layout{make(map[string]string), make(map[string][]string), m.GetConnectors()}
	for _, g := range m.GetGroups() {
		for _, name := range slices.Sorted(slices.Values(verify.ServerNames(g))) {
			l.group[name] = g.GetName()
			l.servers[g.GetName()] = append(l.servers[g.GetName()], name)
		}
	}
	return l
}

func only(host string, servers []string) bool { return len(servers) == 1 && servers[0] == host }

func survives(lost string, servers []string) bool { return len(servers) > 0 && !only(lost, servers) }

// soleBridgeheads returns the servers that are alone at an end of a connector. No other server can be a single point of failure.
func (l layout) soleBridgeheads() (hosts []string) {
	for _, k := range l.connectors {
		for _, end := range [][]string{verify.BridgeheadNames(k), k.GetRemoteBridgeheads()} {
			if len(end) == 1 {
				hosts = append(hosts, end[0])
			}
		}
	}
	return union(hosts, nil)
}

// routes returns the ways that have a route while a server is lost, or while none is if lost is "".
func (l layout) routes(lost string) map[way]bool {
	next := make(map[string][]string)
	for _, k := range l.connectors {
		receivers := k.GetRemoteBridgeheads()
		if k.GetKind() != "RoutingGroupConnector" { // a smart host may hand the mail to any server of the group
			receivers = l.servers[k.GetTargetGroup()]
		}
		if !k.GetDisabled() && survives(lost, verify.BridgeheadNames(k)) && survives(lost, receivers) {
			next[k.GetSourceGroup()] = append(next[k.GetSourceGroup()], k.GetTargetGroup())
		}
	}
	routes := make(map[way]bool)
	for from := range l.servers {
		for open := []string{from}; len(open) > 0; open = open[1:] {
			if w := (way{from, open[0]}); !routes[w] {
				routes[w] = true
				open = append(open, next[w.to]...)
			}
		}
	}
	return routes
}

// cuts returns the ways on which other servers lose their last route with the host. whole is routes("").
func (l layout) cuts(host string, whole map[way]bool) (cuts []way) {
	left := l.routes(host)
	for w := range whole {
		if !left[w] && survives(host, l.servers[w.from]) && survives(host, l.servers[w.to]) {
			cuts = append(cuts, w)
		}
	}
	slices.SortFunc(cuts, func(a, b way) int { return cmp.Or(cmp.Compare(a.from, b.from), cmp.Compare(a.to, b.to)) })
	return cuts
}

// onlyExit returns the routing groups in which other servers send all their Internet mail through
// the host, and a connector that serves all those groups.
func (l layout) onlyExit(host string, whole map[way]bool) (groups []string, exit string) {
	for _, group := range slices.Sorted(maps.Keys(l.servers)) {
		var senders []string
		var usable string
		for _, k := range l.connectors {
			inScope := group == k.GetSourceGroup() || !k.GetGroupScope() && whole[way{group, k.GetSourceGroup()}]
			inService := !k.GetDisabled() && len(k.GetBridgeheads()) > 0
			takesAllMail := len(k.GetSenders()) == 0 && slices.ContainsFunc(k.GetAddressSpaces(), isAll)
			if inScope && inService && takesAllMail {
				senders = union(senders, verify.BridgeheadNames(k))
				usable = cmp.Or(usable, connector(k))
			}
		}
		if only(host, senders) && survives(host, l.servers[group]) {
			// A connector that another group can use serves the host's own group too.
			groups = append(groups, group)
			if exit == "" || group != l.group[host] {
				exit = usable
			}
		}
	}
	return groups, exit
}

// beside returns another server of the host's routing group. If there is none, it returns a free name and false.
func (l layout) beside(host string) (string, bool) {
	for _, name := range l.servers[l.group[host]] {
		if name != host {
			return name, true
		}
	}
	for n := 2; ; n++ {
		if name := fmt.Sprintf("%s-%d", l.group[host], n); l.group[name] == "" {
			return name, false
		}
	}
}

// bypass returns pairs of routing groups that, once connected, make the host no single point of failure.
// It returns nil if that takes a pair that has a connector already, whose settings are not doctor's to change.
func (l layout) bypass(host string, whole map[way]bool) (links []way) {
	l.connectors = slices.Clone(l.connectors)
	for cuts := l.cuts(host, whole); len(cuts) > 0; cuts = l.cuts(host, whole) {
		i := slices.IndexFunc(cuts, func(w way) bool {
			return !slices.ContainsFunc(l.connectors, func(k *topologyv1.Connector) bool {
				joins := way{k.GetSourceGroup(), k.GetTargetGroup()}
				return joins == w || joins == w.back()
			})
		})
		if i < 0 {
			return nil
		}
		links = append(links, cuts[i])
		l.connectors = append(l.connectors, l.link(cuts[i]), l.link(cuts[i].back()))
	}
	return links
}

// link is the connector that `group connect` makes, with all servers as bridgeheads.
func (l layout) link(w way) *topologyv1.Connector {
	k := &topologyv1.Connector{Kind: "RoutingGroupConnector", SourceGroup: w.from, TargetGroup: w.to, RemoteBridgeheads: l.servers[w.to]}
	for _, name := range l.servers[w.from] {
		k.Bridgeheads = append(k.Bridgeheads, &topologyv1.Bridgehead{Server: name})
	}
	return k
}
