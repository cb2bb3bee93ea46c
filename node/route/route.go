package route

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/postroad/postroad/node/border/mailrule"
	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/routing"
	"github.com/postroad/postroad/store/directory"
)

// Route answers where mail goes next. Its methods are safe for concurrent use.
type Route struct {
	current atomic.Pointer[snapshot]
	holds   atomic.Pointer[Holds] // These say which mail the smart hosts refuse from this server (see handover.go).

	mu          sync.Mutex // This lock guards subscribers.
	subscribers []func()
}

// snapshot is one routing table together with its inputs and with data derived from them. It is never modified.
//
// The inputs are the configuration and the topology. The topology has the servers and the connectors (one-way routes to
// another routing group or out of the organisation), with their states according to link state, which is the nodes'
// shared knowledge of what works.
type snapshot struct {
	common
	topology routing.Topology
	table    *routing.Table
	self     directory.Server // This is the server on which the process runs. Its Spec is never nil.

	// outbound has the settings with which this server sends, for each connector that names a virtual server for it.
	// The zero GUID has the settings for all other mail.
	outbound map[mail.GUID]*outboundSettings
	// relayOnly says that this server lacks a route without a connector only because it is an inside relay.
	relayOnly bool
	// sizeLimits is the result of [Route.SizeLimits].
	sizeLimits []int64

	// obstacles says why mail cannot go to a server or over a connector from here, apart from a server being down.
	obstacles map[routing.GUID]string
	// withExitsUp returns the result of tableWithExitsUp, which is built when mail first needs it.
	withExitsUp func() *routing.Table
	// tablesAt caches the results of tableAt by server.
	tablesAt sync.Map
	// withSoftDrains is built once, because any client can cause a callout that needs it.
	withSoftDrains func() *snapshot
	outlookCache
}

// common is the part of a snapshot that is the same for all servers of a topology.
type common struct {
	config *directory.Configuration
	// gates has the schedules of the connectors that are not always open.
	gates map[mail.GUID]gate
	// requirements is the result of [Route.Requirements].
	requirements mailrule.Requirements
	// naming has the connectors that name a virtual server for one of their bridgeheads.
	naming []directory.GUID
	// downReasons has an entry for each server that is down. The reason may be empty.
	downReasons map[routing.GUID]string
	// unheard has the servers that count as up although they have not been heard of yet, or take no connections from here.
	unheard map[routing.GUID]bool
}

func commonOf(topology routing.Topology, config *directory.Configuration) common {
	c := common{config: config, gates: gatesOf(config), requirements: mailrule.RequirementsOf(config), naming: config.NamingVirtualServers(),
		downReasons: make(map[routing.GUID]string), unheard: make(map[routing.GUID]bool)}
	for i := range topology.Servers {
		if server := &topology.Servers[i]; !server.Up {
			c.downReasons[server.GUID] = server.Reason
		} else if server.Unheard {
			c.unheard[server.GUID] = true
		}
	}
	return c
}

// OfServers returns a function that gives the Route of any server of a topology. The routes share most of their memory, so that a
// simulation can have one for each server.
func OfServers(topology routing.Topology, config *directory.Configuration) func(server mail.GUID) *Route {
	shared, tableOf := commonOf(topology, config), routing.Tables(topology)
	return func(server mail.GUID) *Route {
		own := topology
		own.Self = routing.GUID(server)
		if direct, known := own.DirectOf[own.Self]; known {
			own.Direct = direct
		}
		return routeOf(shared.snapshot(own, tableOf(own.Self)))
	}
}

// New returns a Route with an empty table, so all mail for other hosts waits until the first Update.
func New() *Route { return routeOf(newSnapshot(routing.Topology{}, new(directory.Configuration))) }

func routeOf(s *snapshot) *Route {
	r := new(Route)
	r.holds.Store(new(Holds))
	r.current.Store(s)
	return r
}

// Update builds a new routing table from a topology, puts it into effect, and notifies all subscribers. config is the
// configuration from which the topology was made.
func (r *Route) Update(topology routing.Topology, config *directory.Configuration) {
	r.current.Store(newSnapshot(topology, config))
	r.notifySubscribers()
}

// notifySubscribers calls each subscriber, without holding the lock.
func (r *Route) notifySubscribers() {
	r.mu.Lock()
	subscribers := r.subscribers
	r.mu.Unlock()
	for _, notify := range subscribers {
		notify()
	}
}

// newSnapshot builds the routing table, and precomputes the data that lookups need.
func newSnapshot(topology routing.Topology, config *directory.Configuration) *snapshot {
	return commonOf(topology, config).snapshot(topology, routing.Build(topology))
}

func (c common) snapshot(topology routing.Topology, table *routing.Table) *snapshot {
	config := c.config
	s := &snapshot{
		common:      c,
		topology:    topology,
		table:       table,
		obstacles:   obstaclesIn(&topology),
		withExitsUp: sync.OnceValue(func() *routing.Table { return tableWithExitsUp(topology) }),
	}
	s.withSoftDrains = sync.OnceValue(func() *snapshot { return newSnapshot(softenDrains(topology), config) })
	s.prepareOutlook()
	s.self, _ = config.ServerByGUID(directory.GUID(topology.Self))
	if s.self.Spec == nil { // The configuration does not have this server.
		s.self.Spec = new(directoryv1.Server)
	}
	s.outbound = outboundByConnector(config, s.self.Name, c.naming)
	sender, _ := config.SendsAs(s.self.Name)
	s.relayOnly = !directory.SendsWithoutConnector(sender.Spec) && !sender.Spec.GetConnectorsOnly()
	s.sizeLimits = mergeSizeLimits(s.table.Limits(), s.gates)
	return s
}

// obstaclesIn finds the servers that refuse mail or take no connections from here, and the connectors that are down at
// this server. It returns a reason for each of them, which is never empty.
func obstaclesIn(topology *routing.Topology) map[routing.GUID]string {
	obstacles := make(map[routing.GUID]string)
	for i := range topology.Servers {
		server := &topology.Servers[i]
		takesNoConnections := server.Up && server.Unheard && server.Reason != ""
		switch {
		case server.Refusal != "":
			obstacles[server.GUID] = server.Name + " refuses mail: " + server.Refusal
		case takesNoConnections:
			obstacles[server.GUID] = server.Name + " " + server.Reason
		}
	}
	for i := range topology.Connectors {
		connector := &topology.Connectors[i]
		for j := range connector.Bridgeheads { // The bridgeheads are the servers that send over the connector.
			bridgehead := &connector.Bridgeheads[j]
			// A link that flaps is damped. It counts as down too, but remains the last resort and is no obstacle.
			linkIsDown := !bridgehead.Up && !bridgehead.Damped
			if linkIsDown && bridgehead.Server == topology.Self {
				obstacles[connector.GUID] = "connector " + connector.Name + " is down: " + cmp.Or(bridgehead.Reason, "no reason given")
			}
		}
	}
	return obstacles
}

// isDown reports whether link state considers a server down.
func (s *snapshot) isDown(server routing.GUID) bool {
	_, down := s.downReasons[server]
	return down
}

// isUnavailable reports whether a server is down, refuses mail, or takes no connections from here.
func (s *snapshot) isUnavailable(server routing.GUID) bool {
	return s.isDown(server) || s.obstacles[server] != ""
}

// Gone says why the node behind a hop is known not to take mail from this server. It returns "" if no reason is known.
// That is always so for a host outside the cluster, because link state knows only nodes.
func (r *Route) Gone(hop mail.Hop) string {
	if hop.Kind != mail.HopNode {
		return ""
	}
	s := r.current.Load()
	if reason, down := s.downReasons[routing.GUID(hop.Server)]; down {
		if reason == "" {
			return "server " + hop.Name + " is down"
		}
		return reason
	}
	return cmp.Or(s.obstacles[routing.GUID(hop.Server)], s.obstacles[routing.GUID(hop.Connector)])
}

// Down reports whether link state considers a server down.
func (r *Route) Down(server mail.GUID) bool { return r.current.Load().isDown(routing.GUID(server)) }

// ProspectOf says what the routing table tells about the whole path of a message to a server. m is nil, or comes from [Plain].
func (r *Route) ProspectOf(server mail.GUID, m *routing.Message) routing.Prospect {
	return r.current.Load().table.ProspectOf(routing.GUID(server), m)
}

// Subscribe has notify called after each Update, and after each SetHolds that changes something. notify runs in the
// goroutine of that call, and must not block.
func (r *Route) Subscribe(notify func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	// Clip makes append allocate a new slice, because notifySubscribers reads the old slice without the lock.
	r.subscribers = append(slices.Clip(r.subscribers), notify)
}

// Version returns the version of the current routing table.
func (r *Route) Version() uint64 { return r.current.Load().table.Version() }

// Configuration returns the configuration from which the current routing table was built.
func (r *Route) Configuration() *directory.Configuration { return r.current.Load().config }

// Requirements returns the require rules of that configuration.
func (r *Route) Requirements() mailrule.Requirements { return r.current.Load().requirements }

// Hop returns the next hop for mail to a destination. class has the properties of the mail that connectors can restrict,
// such as its size and priority. visited lists the routing groups that the mail has passed through, which are avoided, and
// the servers from which a smart host has refused it.
func (r *Route) Hop(dest mail.Destination, class mail.Class, visited []mail.GUID) mail.Hop {
	s := r.current.Load()
	if dest.Place == mail.PlaceLocal {
		return s.toMailboxStore()
	}
	permit := s.permitFor(dest, class, visited)
	if dest.Unresolved() {
		return permit.enforce(s, s.toUnresolvedHost(dest.Connector)) // For such a destination, this field holds a virtual server.
	}
	dest, visited = s.withoutOutdatedChoice(dest, class, visited)
	decision := s.decide(dest, class, visited)
	hop := s.markDetour(s.handOverIfRefused(r.holds.Load(), s.hopFor(dest, decision), visited), decision, dest, class, visited)
	hop.Sideways = s.leadsSideways(hop, decision)
	hop.ByRule = (hop.Kind == mail.HopNode || hop.Options.Joins) && slices.Contains(visited, mail.ByRule())
	return permit.enforce(s, hop)
}

// unrestrictedMessage is [snapshot.routingMessage] without the permit.
func unrestrictedMessage(dest mail.Destination, class mail.Class, visited []mail.GUID) routing.Message {
	m := routing.Message{
		Priority:  int8(class.Priority),
		System:    class.System,
		SizeBound: class.Size,
		Connector: routing.GUID(dest.Connector),
		Bucket:    class.Bucket,
		NoDetour:  slices.Contains(visited, mail.NoDetour()),
	}
	if class.Sender != "" {
		arrival, later := class.Sender.Split()
		m.Sender = senderSet(arrival)
		if len(later) > 0 {
			m.ReservedSender = senderSet(append(arrival, later...))
		}
	}
	for _, guid := range visited {
		m.Visited = append(m.Visited, routing.GUID(guid))
	}
	return m
}

// Plain returns the routing properties of a new message of a class. It has visited no routing group, and no connector
// has been chosen for it.
func Plain(class mail.Class) *routing.Message {
	m := unrestrictedMessage(mail.Destination{}, class, nil)
	return &m
}

// senderSet converts the entries of the connectors' sender lists that match a sender into the form of package routing.
func senderSet(entries []uint64) routing.SenderSet {
	var ids []routing.SenderID
	for _, id := range entries {
		ids = append(ids, routing.SenderID(id))
	}
	return routing.NewSenderSet(ids...)
}

// Bucket assigns a message to one of the buckets by which a destination's mail is spread over equally good routes. The
// bucket is a hash of the origin ID, which is the same on all nodes. It is 0 if the route does not depend on it. Mail
// that has no route now gets a bucket too, because its route may spread once it is back.
func (r *Route) Bucket(dest mail.Destination, class mail.Class, visited []mail.GUID, origin mail.ID) uint8 {
	s := r.current.Load()
	if dest.Place == mail.PlaceLocal || dest.Unresolved() || !s.table.Spreads() {
		return 0
	}
	if decision := s.decide(dest, class, visited); !decision.Spread && decision.Kind != routing.Unreachable {
		return 0
	}
	return routing.Bucket(origin[:])
}

// decide asks the routing table for the way to a server of the organisation or to an outside address.
func (s *snapshot) decide(dest mail.Destination, class mail.Class, visited []mail.GUID) routing.Decision {
	m := s.message(dest, class, visited)
	if dest.Place == mail.PlaceServer {
		return s.table.ToServer(s.destinationServer(dest, &m), &m)
	}
	d := s.toAddress(dest, m, visited)
	if exits := s.exitsUpToReader(d, dest, class, visited); exits != nil {
		return s.decideAmong(exits, dest, m, visited)
	}
	return d
}

func (s *snapshot) toAddress(dest mail.Destination, m routing.Message, visited []mail.GUID) routing.Decision {
	d := s.table.ToAddress(dest.Type, dest.Domain, &m)
	if d.Kind == routing.Unreachable && !m.NoDetour && slices.ContainsFunc(visited, s.isExitConnector) {
		m.Connector = routing.GUID{} // A backup with onLinkDown: hold keeps only its own mail.
		d = s.table.ToAddress(dest.Type, dest.Domain, &m)
	}
	if d.Kind == routing.ToNode && slices.Contains(visited, mail.Travelled()) {
		return s.avoidTrip(d, dest, m, visited)
	}
	return d
}
