package mail

import "time"

// Priority is the urgency of a message. It may bar the message from a connector, and it orders
// the queues of a link.
type Priority int8

// The numbers of the priorities are those in the tracking log of Exchange 2000.
const (
	PriorityLow    Priority = -1
	PriorityNormal Priority = 0
	PriorityHigh   Priority = 1
)

// String is "low", "normal" or "high".
func (p Priority) String() string {
	switch {
	case p < 0:
		return "low"
	case p > 0:
		return "high"
	}
	return "normal"
}

// BodyType is what the sender declared with BODY= (RFC 6152, RFC 3030).
type BodyType uint8

// Body types, by their numbers in the spool.
const (
	Body7Bit       BodyType = 0
	Body8BitMIME   BodyType = 1
	BodyBinaryMIME BodyType = 2
)

// DeliverBy is the deadline of BY= (RFC 2852 section 4). The zero value is none.
// It holds an instant, not the seconds of the command: what is left at any hop is
// Deadline minus now, so that waiting in a queue is never counted twice.
type DeliverBy struct {
	Deadline time.Time
	Return   bool // mode R: after the deadline the message is returned; else mode N: a notification, and trying goes on
	Trace    bool // T: each relay that passes the deadline on reports it (section 4.1.4)
}

// IsZero says whether no deadline was given.
func (d DeliverBy) IsZero() bool { return d.Deadline.IsZero() }

// MTPriority is MT-PRIORITY= (RFC 6710 section 4), -9 (least urgent) to 9. Zero is
// normal, also for who gave none.
type MTPriority int8

// Bounds of an MTPriority.
const (
	MinMTPriority MTPriority = -9
	MaxMTPriority MTPriority = 9
)

// Priority is the message's class of the three, as RFC 6710 appendix A has it for
// systems with three levels.
func (p MTPriority) Priority() Priority {
	switch {
	case p < 0:
		return PriorityLow
	case p > 0:
		return PriorityHigh
	}
	return PriorityNormal
}

// Recipient is one RCPT of an accepted message.
type Recipient struct {
	Address  Address
	Original string // ORCPT as received, "rfc822;..." (RFC 3461 section 4.2); empty when not given
	Notify   Notify
	// OriginalTo is the address under which the organisation accepted the recipient, if that was another one.
	// Unlike Original, no client can set it. See [Envelope.OriginalTo].
	OriginalTo Address
}

// Envelope is everything a node knows of an accepted message besides its
// content. It is written once, before the 250, and never changed after.
//
// A new field needs a place in the spool and in the passport, or an entry in the lists of
// exceptions in node/mail/codec/fields_test.go. It also needs a row in node/mail/codec/testdata/crossings.md.
type Envelope struct {
	ID        ID        // this node's own name for the message
	Origin    ID        // given by the first node of the organisation
	MessageID string    // the Message-ID header without brackets; "" if the message had none
	Received  time.Time // when this node accepted it
	Created   time.Time // when the first node accepted it; the clock of expiration
	Size      int64     // octets of the content, trace headers included
	SentSize  int64     // octets as its sender gave them; 0: not known. See [Envelope.JudgedSize]

	From       Address // zero for the null reverse path
	Recipients []Recipient
	// Author wrote to the list whose copy this is; From is its owner then. Zero for other mail.
	Author Address
	// ReportsTo gets our reports in place of From, because a rewrite rule says so. Zero for other mail.
	ReportsTo Address
	// Rewritten is what rewrite rules have changed at arrival, or nil. It is not stored and does not
	// travel: tracking keeps it.
	Rewritten *Rewritten
	// RewriteTrail lets package rewrite undo those changes when failed mail is sent again under
	// corrected rules. It is empty if there were none.
	RewriteTrail string
	// Resolved: the recipients are final ones. A node has judged and counted them, and has
	// followed their forwarding.
	Resolved bool
	// Filtered: a milter of a connector has added the recipients, so it meets no such milter again.
	Filtered bool
	// Redirected: a mail rule has chosen the recipient, so no rule redirects it to an address again.
	Redirected bool
	// Derived: it goes on from a message whose recipients were looked up, as a copy, a resend or an import does. Webhooks
	// have heard of that message's acceptance. It does not travel, because mail from a node is never new.
	Derived bool
	// ThawedOn are the servers on which an administrator has thawed the message. The hold rules
	// that apply to one of them do not hold it again.
	ThawedOn []GUID
	// Screened is the revision of the newest refuse rule that has let it pass during the SMTP
	// dialogue; 0: none was asked. It does not travel.
	Screened int64
	// Split marks the second of two messages that one transaction became. It is not stored and
	// does not travel.
	Split bool

	Body       BodyType // as declared; 8BITMIME too where nothing was and the content is 8-bit
	LongLines  bool     // a line has more than 998 octets (RFC 5321 section 4.5.3.1.6)
	UTF8       bool     // SMTPUTF8 was asked for (RFC 6531)
	Return     string   // RET: "FULL", "HDRS" or "" (RFC 3461 section 4.3)
	EnvelopeID string   // ENVID, xtext decoded (RFC 3461 section 4.4)

	RequireTLS bool          // REQUIRETLS was asked for (RFC 8689): each further hop verified TLS, or back
	DeliverBy  DeliverBy     // BY= (RFC 2852)
	MTPriority MTPriority    // MT-PRIORITY= (RFC 6710); Priority follows from it where it is not zero
	HoldUntil  time.Time     // HOLDFOR= or HOLDUNTIL= (RFC 4865): no attempt before; zero: at once
	HoldFor    time.Duration // HOLDFOR= as it was given, for reports; 0: HOLDUNTIL=, or no hold

	Priority Priority
	System   bool // a report or another message of the transport itself

	// Delayed is set in a delay notice; see [Envelope.DelayNoticeOf]. It does not travel.
	Delayed *DelayedMail

	// Where it came from.
	ClientHost string // address of the client, "127.0.0.1"; "" for local submission
	ClientName string // its HELO argument
	Account    string // authenticated user; "" for anonymous
	FromNode   GUID   // the node of this organisation that handed it over; zero for outsiders
	Returns    int    // how often the message had been at this node before, by its Received fields
	// VirtualServer took it, or, of a report, what it reports on; zero for local
	// submission.
	VirtualServer GUID
	// Local: a program on a server made it. Of a report: whom it goes to is not the word of a
	// stranger.
	Local bool
	// UserID is the number of the host's user who left it in a folder; "" for other mail. It is
	// not stored and does not travel: the Received field and tracking keep it.
	UserID string
	// API is "HTTP" or "GRPC" if an application has submitted it that way. It is not stored and does
	// not travel: the Received field and tracking keep it.
	API string
	// APIKey names the account's key with which the client has signed in. It is not stored and does not
	// travel: tracking keeps it.
	APIKey string
	// TLS is that of the client's connection. It is not stored and does not travel: tracking keeps it.
	TLS TLS
	// Metadata comes from the application's request, and goes back to the application only.
	Metadata Metadata
	// Given lets any node recognise the recipients of the application's request. It is empty for other mail.
	Given Given
	// Subject is set only if the organisation records subjects. It is not stored and does not travel.
	Subject string
	// Trusted: the client that brought it into the organisation may relay, by where it is.
	Trusted bool
	// Scanned: it has been here before, and a scanner gave it back.
	Scanned bool
	// BeforeScanner is how a scanned message first entered the organisation, or zero if that is not known.
	// Only rewrite rules read it, and it gives no right.
	BeforeScanner FirstArrival
	// Required are the require rules that apply whatever their match says: they matched before a scanner, a rewrite rule or a
	// redirect changed the message, or they match the message that this journal report contains. See also [LostOrigin].
	Required Names
	// Passed are the connectors whose hosts have handed the message back.
	Passed Names
	// Entry is where it came into the organisation, if that was at another node: see [Envelope.Source].
	Entry Source

	// Authentication is what the border found, "spf=pass dkim=pass dmarc=pass"; "": nobody looked.
	Authentication string
	// Quarantine says who wants it frozen as soon as it is accepted, and why. It does not travel.
	Quarantine string
	// BodyHash is that of DKIM, "relaxed" and SHA-256, if acceptance has made it. It does not travel.
	BodyHash []byte
	// Inherited is how far it had come at the node from which this one took it over. It does not travel.
	Inherited *Progress

	// What travels between nodes (the XPOSTROAD parameter).
	Hops      int    // number of Received header fields seen, this node's included
	Visited   []GUID // routing groups the message has been in, oldest first, bridgeheads that a smart host refused it from, and marks
	Connector GUID   // connector chosen by an earlier node; zero: choose here
	Notified  bool   // an earlier node sent the delay notice
	TakenOver bool   // a node has taken it over from a second copy, so it may come twice
}

// TrailLost begins an [Envelope.RewriteTrail] that was too long to keep. Only the sender that the client gave may follow.
const TrailLost = "?"

// Rewritten has the addresses that the client gave, and says in words what rules made of the message.
type Rewritten struct {
	From       Address
	Recipients []Address
	Summary    string
}

// Source is a way into the organisation.
type Source struct {
	VirtualServer GUID   // zero: none took it
	Client        string // address; "": it did not come over the network
}

// FirstArrival is how a message entered the organisation before it went to a scanner.
type FirstArrival struct {
	Source
	// Authenticated says that an account or a local user sent the message, so the limits on their authors apply.
	Authenticated bool
}

// Source is where the message came into the organisation. It is zero behind a node of an older version.
func (e *Envelope) Source() Source {
	if e.FromNode.IsZero() && !e.System && e.Author.IsZero() && !e.Redirected {
		return Source{e.VirtualServer, e.ClientHost}
	}
	return e.Entry
}

// HasEntered reports whether the organisation had the message before: another node or a content scanner has handed it over.
func (e *Envelope) HasEntered() bool { return !e.FromNode.IsZero() || e.Scanned }

// JudgedSize is the size that the limits of connectors and the conditions of rules look at. It leaves out what the
// organisation has added, so every node on the way comes to the verdict that the first one gave the client.
func (e *Envelope) JudgedSize() int64 {
	if e.SentSize == 0 {
		return e.Size
	}
	return min(e.SentSize, e.Size) // A filter may have taken an attachment out.
}

// Ours says whether the organisation answers for the message: no stranger brought it.
func (e *Envelope) Ours() bool { return e.Authenticated() || e.Trusted || e.System }

// Submitter is the kind of client that brought the message, in the words of the filter language.
func (e *Envelope) Submitter() string {
	switch {
	case e.System:
		return "system"
	case e.Scanned:
		return "scanner"
	case e.Account != "":
		return "user"
	case e.Local:
		return "local"
	case e.Trusted:
		return "relay"
	}
	return "stranger"
}

// Null says whether the reverse path is null, as it is in reports.
func (e *Envelope) Null() bool { return e.From.IsZero() }

// Authenticated says whether the sender has signed in or is a program on a server. To have passed
// a node is not enough.
func (e *Envelope) Authenticated() bool { return e.Account != "" || e.Local }

// SentBy is the sender whom restrictions judge.
func (e *Envelope) SentBy() Address {
	if e.Author.IsZero() {
		return e.From
	}
	return e.Author
}
