package mail

// Tally is the part of an event that lets node/observe/top count each message once in the organisation.
// The tracking log does not keep it.
type Tally struct {
	// Passage is set for the delivery or the failure of a trusted client's mail.
	Passage Passage
	// Account and Client are the user and the IP address that brought the message into the
	// organisation. Either may be empty.
	Account, Client string
	// VirtualServer has accepted the message from that client, and FirstGroup is the first routing group that the message
	// was in. Either may be zero. [Event.Site] is found from them.
	VirtualServer, FirstGroup GUID
	// Counts says how the event counts.
	Counts Counts
	// InPlaceOf is the connector whose backup has made the attempt, if any. LaterHost says that a later entry of smartHosts has made it.
	InPlaceOf GUID
	LaterHost bool
}

// Counts is a set of facts about an event that only the stage knows which emits it.
type Counts uint8

// Facts about an event.
const (
	// CountsMessage marks the event with which a message enters the organisation.
	CountsMessage Counts = 1 << iota
	// CountsRecipients marks the event with which its recipients enter. A message that is split
	// on arrival has two of them.
	CountsRecipients
	// CountsDeferral marks the first attempt for its recipients, unless it goes to another node.
	CountsDeferral
	// CountsOut marks an attempt at a mailbox or an outside host, not at another node.
	CountsOut
	// CountsConnector marks an attempt that leaves the routing group.
	CountsConnector
)

// Tally returns the tally for an event of the message.
func (e *Envelope) Tally(counts Counts) Tally {
	source := e.Source()
	t := Tally{Account: e.Account, Client: source.Client, VirtualServer: source.VirtualServer, Counts: counts}
	if len(e.Visited) > 0 && !e.TakenOver && !e.Redirected { // both may begin the list again
		t.FirstGroup = e.Visited[0]
	}
	return t
}

// Arrival says how the acceptance of the message on this node counts. Mail from another node or
// from a scanner, and copies that a node has made, were counted before.
func (e *Envelope) Arrival() Counts {
	switch {
	case !e.FromNode.IsZero(), e.Scanned, e.Filtered, e.Redirected, !e.Author.IsZero():
		return 0
	case e.Split:
		return CountsRecipients
	}
	return CountsMessage | CountsRecipients
}
