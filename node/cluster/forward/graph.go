package forward

import (
	"net"
	"slices"
	"strings"

	"github.com/postroad/postroad/linkstate"
	"github.com/postroad/postroad/node/cluster/topo"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/directory"
)

// Neighbour is a node with the "host:port" of its two ports that accept forwarding.
type Neighbour struct{ Name, Gossip, SMTP string }

func neighbourOf(s directory.Server) Neighbour {
	return Neighbour{s.Name, directory.GossipAddress(s.Spec), directory.SMTPAddress(s.Spec)}
}

// Neighbours returns the sorted names of the servers with which a server exchanges link state. To ask for many servers, keep a [Graph].
func Neighbours(conf *directory.Configuration, server string) []string {
	return GraphOf(conf).Neighbours(server)
}

// Forwarders returns a server's neighbours outside the perimeter, whether or not forwarding is on.
func Forwarders(conf *directory.Configuration, server string) (list []Neighbour) {
	for _, name := range Neighbours(conf, server) {
		s, _ := conf.Server(name)
		if internal(conf, name) {
			list = append(list, neighbourOf(s))
		}
	}
	return list
}

// Graph has the edges of link state. Drains, schedules and size limits concern only mail, and play no part.
type Graph struct {
	conf *directory.Configuration
	// circles has the lists of servers that each server has an edge to. Single edges would grow with the square of a routing group.
	circles map[string][]*circle
}

// circle is a routing group, or the bridgeheads at one end of a connector.
type circle []string

// GraphOf builds the graph of a configuration.
func GraphOf(conf *directory.Configuration) Graph {
	g := Graph{conf, map[string][]*circle{}}
	join := func(from, to circle) {
		for _, name := range from {
			g.circles[name] = append(g.circles[name], &to)
		}
	}
	names := func(servers ...linkstate.GUID) (list []string) {
		for _, guid := range servers {
			s, _ := conf.ServerByGUID(mail.GUID(guid))
			list = append(list, s.Name)
		}
		return list
	}
	members, _, _ := topo.Members(conf, mail.GUID{})
	groups := map[linkstate.GUID][]string{}
	for _, m := range members.Servers {
		groups[m.Group] = append(groups[m.Group], names(m.Server)...)
	}
	for _, servers := range groups {
		join(servers, servers)
	}
	for _, c := range members.Connectors {
		local, remote := names(c.Local...), names(c.Remote...)
		join(local, remote)
		join(remote, local)
	}
	return g
}

// Neighbours returns the sorted names of the servers with which a server exchanges link state.
func (g Graph) Neighbours(server string) (names []string) {
	for _, c := range g.circles[server] {
		names = append(names, *c...)
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return name == server })
}

// distances returns the number of hops to a server, from each of some sorted servers that can reach it through usable ones.
// isolated says that no server at all can reach it.
func (g Graph) distances(from []string, to string, usable func(server string) bool) (wanted map[string]int, isolated bool) {
	distance, wanted, entered := map[string]int{}, map[string]int{}, map[*circle]bool{}
	note := func(name string, hops int) {
		distance[name] = hops
		if _, isWanted := slices.BinarySearch(from, name); isWanted {
			wanted[name] = hops
		}
	}
	note(to, 0)
	for queue := []string{to}; len(queue) > 0 && len(wanted) < len(from) && distance[queue[0]] < maxHops; queue = queue[1:] {
		for _, c := range g.circles[queue[0]] {
			if entered[c] {
				continue
			}
			if len(*c) > 2 { // A short list is read again in less time than it takes to note it.
				entered[c] = true
			}
			for _, name := range *c {
				if _, found := distance[name]; !found && usable(name) {
					note(name, distance[queue[0]]+1)
					queue = append(queue, name)
				}
			}
		}
	}
	return wanted, len(distance) == 1
}

// ownGraph is the graph with the parts that each dial needs.
type ownGraph struct {
	Graph
	// neighbours are those of this node.
	neighbours []string
	// byAdminAddress has the names of the servers.
	byAdminAddress map[string]string
}

// graphOf keeps the graph of the latest configuration, because a command may dial every node. Callers must not change it. mu is held.
func (f *Forwarder) graphOf(conf *directory.Configuration) ownGraph {
	if f.graph.conf != conf {
		g := GraphOf(conf)
		f.graph = ownGraph{g, g.Neighbours(f.cfg.Self), map[string]string{}}
		for _, s := range slices.Backward(conf.Servers()) { // The first server keeps an address that several have.
			f.graph.byAdminAddress[directory.AdminAddress(s.Spec)] = s.Name
		}
	}
	return f.graph
}

// serverAt returns the server on the host of a "host:port", or "".
func serverAt(conf *directory.Configuration, address string) string {
	host := hostOf(address)
	for _, s := range conf.Servers() {
		n := neighbourOf(s)
		hosts := []string{s.Spec.GetFqdn(), hostOf(n.Gossip), hostOf(n.SMTP), hostOf(directory.AdminAddress(s.Spec))}
		if slices.ContainsFunc(hosts, func(h string) bool { return strings.EqualFold(h, host) }) {
			return s.Name
		}
	}
	return ""
}

func hostOf(address string) string {
	host, _, _ := net.SplitHostPort(address)
	return host
}
