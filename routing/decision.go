package routing

// Kind is what a decision comes to.
type Kind uint8

// Kinds of decisions.
const (
	// Unreachable: no way now; the message waits for the map to change.
	Unreachable Kind = iota
	// Local: this server is the destination.
	Local
	// ToNode: hand over to the server Next.
	ToNode
	// Outbound: this server sends over the connector Via itself.
	Outbound
	// Direct: no connector; this server sends by its virtual server.
	Direct
	// NoRoute: no connector will ever take it as the organisation is configured.
	NoRoute
	// Loop is here for programs that know it. No decision is of this kind: a message
	// whose only way leads back into a group that it has visited goes there.
	Loop
)

// String is the kind in words.
func (k Kind) String() string {
	switch k {
	case Local:
		return "local"
	case ToNode:
		return "node"
	case Outbound:
		return "outbound"
	case Direct:
		return "direct"
	case NoRoute:
		return "no route"
	case Loop:
		return "loop"
	}
	return "unreachable"
}

// Decision says where a message goes next. Its slices are shared: read only.
type Decision struct {
	Kind Kind
	// Next is the server to hand over to (ToNode).
	Next GUID
	// NextServers are Next and the live alternatives to it, best first.
	NextServers []GUID
	// NextGroup is the group that the hop enters; zero inside the own group and
	// for hops that leave the organisation.
	NextGroup GUID
	// Connector is the connector chosen for an address outside; it travels with
	// the message. Zero for mailboxes.
	Connector GUID
	// Via is the connector that this hop crosses; zero inside a group.
	Via GUID
	// Waits is a connector without which the message cannot move (Unreachable), of
	// several the first; zero where none can be named.
	Waits GUID
	// Drained are the hard-drained connectors with StrictDrain that leave the message without a route (Unreachable).
	Drained []GUID
	// Exit is the connector by which mail for an address outside would leave if nothing were down,
	// disabled or drained and the message were not too large; of several the first. It is set only
	// where Connector is not, and zero where none can be named.
	Exit GUID
	// Around is the connector by which mail for an address outside would leave if no link were degraded. It is zero if that
	// is Connector.
	Around GUID
	// Cost is the whole cost, path and address space.
	Cost int
	// Path is the groups from the own one to the last; only in an [Explanation].
	Path []GUID
	// TooLarge: NoRoute because of size limits alone.
	TooLarge bool
	// Forbidden: NoRoute because of sender lists alone.
	Forbidden bool
	// Unserved: NoRoute because no connector serves the address.
	Unserved bool
	// Unjoined: Unreachable because no connectors lead there, down or not.
	Unjoined bool
	// Spread: a message of another bucket may go another way.
	Spread bool
	// Reason says why, in words for an operator.
	Reason string
}

// Reasons of decisions that let mail move; constants, so that deciding does not
// allocate.
const (
	reasonSelf     = "the mailbox is on this server"
	reasonGroup    = "direct delivery within the routing group"
	reasonCross    = "lowest-cost route; this server is a bridgehead of its first connector"
	reasonHandOver = "lowest-cost route, through a bridgehead of this routing group"
	reasonReturn   = "every available route leads back through a group that the message has visited"
	reasonOutbound = "this server sends the connector's mail itself"
	reasonToBridge = "another server of this routing group sends the connector's mail"
	reasonDirect   = "no connector matches and none in scope serves \"*\": the virtual server sends by itself"
	reasonNoMatch  = "no connector serves the address, and this server may not send external mail without one"
)

// ReasonOffTheMap is why no mail leaves a server or a routing group that the map does not have.
const ReasonOffTheMap = "this server is not in the directory, or its routing group is not"
