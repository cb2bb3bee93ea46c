package route

import (
	"cmp"
	"slices"
	"sync"

	"github.com/postroad/postroad/routing"
)

// outlookCache has the data that only diagnosis needs of a snapshot. Each part is built at its first use.
type outlookCache struct {
	samples func() samples
	// views has the results of viewAt by server.
	views sync.Map
}

func (s *snapshot) prepareOutlook() {
	s.samples = sync.OnceValue(s.newSamples)
}

// takesMail reports whether other servers hand mail to a server.
func (s *snapshot) takesMail(guid routing.GUID) bool {
	server := s.table.Server(guid)
	return server != nil && server.Up && server.Refusal == "" && server.Drain != routing.DrainHard
}

// view has the routing tables of one server.
type view struct {
	now *routing.Table
	// exitsUp gives the order of the backups. In configured, every server and connector is healthy and in service.
	exitsUp, configured func() *routing.Table
}

func (s *snapshot) viewAt(server routing.GUID) *view {
	if known, ok := s.views.Load(server); ok {
		return known.(*view)
	}
	top := s.topology
	v := &view{now: s.table}
	if server != top.Self {
		top.Self, top.Direct = server, top.DirectOf[server]
		v.now = routing.Build(top)
	}
	v.exitsUp = sync.OnceValue(func() *routing.Table { return cmp.Or(tableWithExitsUp(top), v.now) })
	v.configured = sync.OnceValue(func() *routing.Table { return routing.Build(withoutFaults(top)) })
	s.views.Store(server, v)
	return v
}

// withoutFaults returns a copy of a topology in which nothing is down, degraded, drained or disabled.
func withoutFaults(top routing.Topology) routing.Topology {
	top.Servers, top.Connectors = slices.Clone(top.Servers), slices.Clone(top.Connectors)
	for i, server := range top.Servers {
		top.Servers[i] = routing.Server{GUID: server.GUID, Name: server.Name, Group: server.Group, Up: true}
	}
	for i := range top.Connectors {
		c := &top.Connectors[i]
		c.Disabled, c.Drain, c.Bridgeheads = false, routing.DrainNone, slices.Clone(c.Bridgeheads)
		for j, b := range c.Bridgeheads {
			c.Bridgeheads[j] = routing.Bridgehead{Server: b.Server, Up: true}
		}
	}
	return top
}

// mostViewpoints bounds the tables for one connector. Its bridgeheads differ only in their choice among equally cheap routes.
const mostViewpoints = 4

// viewpoints returns the servers whose tables decide about the mail of a connector. These are its bridgeheads, or else another
// server of its routing group. If the whole group is down, only mail from elsewhere is left, and this server stands for it.
func (s *snapshot) viewpoints(c *routing.Connector) (servers []routing.GUID) {
	for _, b := range c.Bridgeheads {
		if s.takesMail(b.Server) && len(servers) < mostViewpoints {
			servers = append(servers, b.Server)
		}
	}
	if len(servers) > 0 {
		return servers
	}
	if i := slices.IndexFunc(s.topology.Servers, func(x routing.Server) bool { return x.Group == c.Group && x.Up }); i >= 0 {
		return []routing.GUID{s.topology.Servers[i].GUID}
	}
	return []routing.GUID{s.topology.Self}
}
