package routing

import "cmp"

// GUID names a server, group or connector; it never changes.
type GUID [16]byte

// IsZero says whether the GUID names nothing.
func (g GUID) IsZero() bool { return g == GUID{} }

// Topology is the map with the state of its links, as one server sees it. Build
// keeps a reference: it must not be changed afterwards.
type Topology struct {
	// Version is the caller's count of topologies; decisions are logged with it.
	Version uint64
	// Self is the server that decides.
	Self GUID
	// Direct lets this server send external SMTP mail by itself where no
	// connector with the pattern "*" is in scope.
	Direct bool
	// DirectOf has Direct for each server, for [WhatIf] and [Alike]. A server that it lacks has the value of Direct.
	DirectOf   map[GUID]bool
	Groups     []Group
	Servers    []Server
	Connectors []Connector
}

// asSeenBy returns the same map for another server.
func (top Topology) asSeenBy(server GUID) Topology {
	top.Self = server
	if direct, ok := top.DirectOf[server]; ok {
		top.Direct = direct
	}
	return top
}

// Group is a routing group: servers that reach each other directly.
type Group struct {
	GUID GUID
	Name string
}

// Server is one node.
type Server struct {
	GUID  GUID
	Name  string
	Group GUID
	// Up is false once the server was declared down; Reason says by whom and why.
	Up     bool
	Reason string
	Drain  Drain
	// GroupDrain says that only the drain of its whole group makes Drain [DrainHard]. The group's other servers,
	// which are drained hard too, still use the server as a bridgehead, so that their mail can leave.
	GroupDrain bool
	// Unheard: up as far as anybody knows, but nobody has heard of it yet. Among the
	// bridgeheads of a connector it stands behind those that are known to live; which
	// path is cheapest does not depend on it.
	Unheard bool
	// Refusal is why the server, though it is up, takes no mail for now; empty: it takes mail.
	// Other servers route as if it were down. Its own mail leaves as usual.
	Refusal string
	// SlowDisk says that the server stores mail slowly. Servers route as if it were drained soft.
	SlowDisk bool
	// Deprecated: Older has no effect.
	Older bool
}

// spared reports whether the server carries the mail of others only if nothing else is left, if at all.
func (s *Server) spared() bool { return s.Drain != DrainNone || s.SlowDisk }

// takesMail reports whether other servers may hand the server mail that it would pass on.
func (s *Server) takesMail() bool { return s.Up && s.Refusal == "" && s.Drain != DrainHard }

// closed says why other servers cannot hand mail to the server; empty: they can.
func (s *Server) closed() string {
	switch {
	case !s.Up:
		return cmp.Or(s.Reason, "server is down")
	case s.Refusal != "":
		return "refuses mail: " + s.Refusal
	}
	return ""
}

// Drain says how far mail is kept away from a server or connector.
type Drain uint8

// Drain modes.
const (
	DrainNone Drain = iota
	DrainSoft       // used only if nothing else is left
	// DrainHard: not used; a server still sends what it holds, and so does a
	// bridgehead of a drained connector if it has no other way, unless the
	// connector has StrictDrain.
	DrainHard
)

// ConnectorKind tells what a connector leads to.
type ConnectorKind uint8

// Connector kinds.
const (
	RoutingGroupConnector ConnectorKind = iota // to the bridgeheads of one other group
	SMTPConnector                              // outside by SMTP; also to groups behind a smart host
	ForeignConnector                           // to a gateway
)

// String is the kind's name in the directory.
func (k ConnectorKind) String() string {
	switch k {
	case SMTPConnector:
		return "SMTPConnector"
	case ForeignConnector:
		return "ForeignConnector"
	}
	return "RoutingGroupConnector"
}

// Scope says which servers may choose a connector.
type Scope uint8

// Scopes.
const (
	ScopeOrganization Scope = iota
	ScopeGroup              // only servers of the connector's own group
)

// OnLinkDown says what becomes of mail for a connector that is down.
type OnLinkDown uint8

// What to do when a link is down.
const (
	Reroute OnLinkDown = iota
	Hold               // the way stays chosen; mail waits at the point of failure
)

// Priorities is a set of message priorities; the zero value allows all.
type Priorities uint8

// Members of Priorities.
const (
	AllowLow Priorities = 1 << iota
	AllowNormal
	AllowHigh
)

// Connector is a one-way link out of a group.
type Connector struct {
	GUID GUID
	Name string
	Kind ConnectorKind
	// Group is the source: the group of its bridgeheads.
	Group GUID
	// Targets are the groups it leads to: one for a routing group connector, any
	// number for an SMTP connector, none for a foreign one.
	Targets       []Edge
	AddressSpaces []AddressSpace
	Scope         Scope
	// MaxSize in octets; 0: no limit.
	MaxSize    int64
	Priorities Priorities
	NoSystem   bool
	NoUser     bool
	// Accept has the senders whose mail it takes, sorted; empty: everyone's.
	// Reject has those whose mail it does not take in any case, sorted.
	Accept, Reject []SenderID
	// Senders reserves its address spaces for these senders; empty: they are for
	// all. It does not concern Targets.
	Senders    []Reservation
	OnLinkDown OnLinkDown
	// Fallback lets mail use a less specific connector while this one is down.
	Fallback bool
	// DemandsTLS keeps mail from less specific connectors while this one is disabled, or if its restrictions exclude the mail.
	// Fallback lifts that.
	DemandsTLS bool
	Disabled   bool
	Drain      Drain
	// StrictDrain makes [DrainHard] bar the connector's own bridgeheads too. Its mail
	// then takes another route or waits, and uses a less specific connector only with Fallback.
	StrictDrain bool
	Spread      Spread
	// Weight is its share among equally cheap connectors, see [Score].
	Weight int
	// Weights are the shares of bridgeheads, local and remote; missing: 1.
	Weights map[GUID]int
	// Bridgeheads are the servers of Group that may send over it.
	Bridgeheads []Bridgehead
	// Remote are the servers of the target group that receive; only routing
	// group connectors have them.
	Remote []GUID
}

// Edge leads to a group. Cost is 1 to 100; less counts as 1, more than
// [MaxCost] as MaxCost.
type Edge struct {
	Group GUID
	Cost  int
}

// MaxCost is the largest cost of an edge or address space that is told apart
// from larger ones.
const MaxCost = 4095

// AddressSpace is a set of addresses that a connector serves, at a cost like
// that of an [Edge]. For SMTP the pattern is matched against the domain:
// "example.com", "*.example.com" (what is below, not example.com itself), "*".
// It is read from the right up to its first wildcard, so "abc.*.example.com"
// equals "*.example.com". For other types a pattern that ends with "*" matches
// the beginning of the address. Letter case does not matter.
type AddressSpace struct {
	Type    string
	Pattern string
	Cost    int
}

// Bridgehead is a server that may send over a connector, with what it says of
// the link.
type Bridgehead struct {
	Server GUID
	Up     bool
	Reason string
	// SinceMS is when the state began, in Unix milliseconds; 0: not known.
	SinceMS int64
	// Damped: not up because the link flapped, though it may work. It counts as a
	// drained one: used only if nothing else is left, for mail that waits where
	// it could move would be worse than another failed attempt.
	Damped bool
	// Degraded is set for a link that is up but half works. Reason then says how.
	Degraded Degraded
}
