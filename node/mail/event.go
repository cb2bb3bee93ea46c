package mail

import (
	"net/netip"
	"strings"
	"time"
)

// EventKind names a hand-over; the words are those that message tracking has
// used since Exchange 2007.
type EventKind uint8

// Event kinds, by their numbers in the API (postroad.tracking.v1).
const (
	EventReceive   EventKind = iota + 1 // accepted durably
	EventResolve                        // recipients resolved
	EventExpand                         // a distribution group expanded
	EventRedirect                       // forwarded or sent to a contact's target
	EventRoute                          // queued for a next hop
	EventDefer                          // an attempt failed for now
	EventSend                           // handed to another host
	EventDeliver                        // stored in a mailbox
	EventFail                           // given up
	EventDSN                            // a report was made
	EventDuplicate                      // a recipient listed more than once
	EventFreeze                         // held back by an administrator
	EventThaw                           // let go again
	EventTakeover                       // taken over from a second copy
	EventRefuse                         // a client was refused, so there is no message
)

// Sources of EventTakeover: which of the two nodes tells of it. Peer is the other.
const (
	SourceKeeper = "KEEPER"
	SourceOwner  = "OWNER"
)

// SourceRule is the source of the events with which a mail rule ends a message for some
// recipients without a report: EventFail if it discards it, EventRedirect if it sends it to another
// address. Linked is the message to that address.
const SourceRule = "RULE"

// SourceResend is the source of the events with which an administrator sends failed mail again:
// EventRedirect for the failed message, and EventReceive for the new one. Linked is the other.
const SourceResend = "RESEND"

// SourceObsolete is the source of the EventFail with which a delay notice is dropped, because its message is no longer queued.
// Nothing has failed, so the event counts in no statistics. Linked is that message.
const SourceObsolete = "OBSOLETE"

// SourceRewrite is the source of an EventResolve that tells of rewrite rules.
const SourceRewrite = "REWRITE"

// String is the upper-case word of the tracking log.
func (k EventKind) String() string {
	names := [...]string{"", "RECEIVE", "RESOLVE", "EXPAND", "REDIRECT", "ROUTE", "DEFER", "SEND",
		"DELIVER", "FAIL", "DSN", "DUPLICATE", "FREEZE", "THAW", "TAKEOVER", "REFUSE"}
	if int(k) < len(names) {
		return names[k]
	}
	return ""
}

// Event is one hand-over of a message. Stages emit it; node/observe/track keeps it.
type Event struct {
	At         time.Time
	Kind       EventKind
	Source     string // "SMTP", "CATEGORIZER", "ROUTING", "QUEUE", "DSN", "ADMIN"
	ID         ID
	Origin     ID
	MessageID  string
	Sender     string
	Recipients []string
	Peer       string // client, next hop or mailbox
	Connector  string
	Status     string
	Detail     string
	Size       int64
	Table      uint64 // version of the routing table that decided
	Linked     ID     // the other message of a report; of a takeover, the one at the owner
	Account    string // that the client had signed in with; of RECEIVE and REFUSE
	Subject    string // of RECEIVE, if the organisation records subjects
	// APIKey names the key of Account with which the client had signed in, if it has used one.
	APIKey string
	// Metadata and Given are those of the envelope, in RECEIVE and TAKEOVER.
	Metadata Metadata
	Given    Given
	// Command ("CONNECT" or an SMTP verb) and VirtualServer say where a client was refused.
	Command       string
	VirtualServer string
	// Setting names the setting that has refused the client, as users write it. It is empty if none has.
	Setting string
	// NextNode is the node of the organisation to which a SEND has handed the message.
	NextNode string
	// Delays is set for an attempt by SMTP or LMTP.
	Delays Delays
	// TLS is that of the connection over which the message came (RECEIVE), or over which an attempt was made.
	TLS TLS
	// Device is the Device whose address has brought the message into the organisation, and Site the routing group in which it has
	// entered. Every event with a Tally has them, also on later nodes. They are empty if there is none, or if it is not known.
	Device, Site string
	// Sent is set on one event of each message that left this server over a
	// connector, or outside without one; it is counted, not recorded.
	Sent *Sent
	// Tally says how `postroadctl top` counts the event.
	Tally Tally
}

// HasSender says whether an empty Sender is the null sender. A client that is refused before MAIL
// has named no sender at all.
func (e *Event) HasSender() bool { return NamesSender(e.Command) }

// NamesSender is [Event.HasSender] for an event with this Command.
func NamesSender(command string) bool {
	switch command {
	case "", "MAIL", "RCPT", "DATA", "BDAT":
		return true
	}
	return false
}

// ClientAddress returns the IP address in the Peer of a RECEIVE or REFUSE event, which is not valid
// if there is none. The address comes last, because the client chooses the name before it.
func ClientAddress(peer string) netip.Addr {
	text, bracketed := strings.CutSuffix(peer[strings.LastIndexByte(peer, '[')+1:], "]")
	if !bracketed {
		return netip.Addr{}
	}
	ip, _ := netip.ParseAddr(text)
	return ip.Unmap().WithZone("")
}

// Sent is what a message counts for.
type Sent struct {
	Destination Destination
	// Entered: the first routing group that the message was in is this one.
	Entered bool
}

// SettingOwnAddress stands in [Event.Setting] if the client was refused at the own address of the node's container.
const SettingOwnAddress = "own address"
