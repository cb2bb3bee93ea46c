package mail

import "errors"

// ErrNoSecondCopy refuses a message that has to be on two servers.
var ErrNoSecondCopy = errors.New("no other server takes a second copy")

// Submission is a message at the front door: what whoever lets it in knows, and
// what the trace header has to tell. Acceptance completes Envelope: ID,
// Received, Size, MessageID, Hops, Returns and this node's group in Visited always;
// Origin and Created unless an earlier node gave them.
type Submission struct {
	Envelope *Envelope
	// ID is the one that filters know the message by; zero: it gets a new one.
	ID ID

	By     string // host name in the Received field
	With   string // protocol (RFC 3848, RFC 6531): "ESMTPSA"; "" for what was made here
	Cipher string // "TLS1.3 TLS_AES_128_GCM_SHA256"; "" without TLS
	// HostName is the name of the client's address, if somebody made sure of it.
	HostName string
	// Above is how many of the content's first fields stay above the Received field: those
	// that the border has added (RFC 8601 section 4).
	Above int

	// HopLimit is the number of Received fields, this node's included, above
	// which the message is taken to loop; 0: not checked.
	HopLimit int
	// MaxSize bounds the content as the client sent it, in octets; 0: no bound.
	MaxSize int64
	// Complete adds Message-ID and Date where they are missing (RFC 6409
	// sections 8.2 and 8.3): for the organisation's own users and programs only.
	Complete bool
	// Original says that the client has written the message. Its Bcc and Resent-Bcc fields are then
	// removed (RFC 5322 section 3.6.3). So are Return-Path and Content-Length, which belong to a mailbox
	// and would name a sender that a rule hides. With Complete, a missing From field is added.
	Original bool
	// Notes are stored in the same batch as the message. Such a message must not be split.
	Notes []SpoolNote
}

// SpoolNote is a record of the spool that outlives the message with which it was written. A note
// without a value removes the record.
type SpoolNote struct {
	Key   string
	Value []byte
}
