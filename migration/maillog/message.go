package maillog

import (
	"net/netip"
	"strings"
	"time"
)

// Message is one SMTP transaction, one refused command, or one submission by a local program.
type Message struct {
	// Time is zero if the log has no time that can be read.
	Time  time.Time
	Place Place
	// Server and VirtualServer say which node and which of its SMTP listeners received the message. Only Postroad's
	// tracking has them.
	Server, VirtualServer string

	Client Client
	// Sender is the envelope sender. It is empty for the null sender.
	Sender string
	// Size is in octets, or 0 if the log does not say.
	Size int64
	// Results has at least one entry for each recipient. An alias has an entry for each of its targets.
	// A client that was refused before RCPT has a single result without a recipient.
	Results []Result
	// Complete says that the log shows the server to be done with the message, so that no result is missing. Only the
	// log of Postfix shows that.
	Complete bool
}

// Place is where a message begins in a log.
type Place struct {
	// File is the name of the file. For Postroad's tracking it is the ID of the message.
	File string
	Line int
}

// Client is the host or the local program that brought a message.
type Client struct {
	// Addr is not valid for a local program.
	Addr netip.Addr
	// User is the user ID of a local program.
	User string
	// WrittenSender is the sender that the local program gave, before any rewriting. Only Postfix's log has it.
	WrittenSender string
	// Name is the verified host name of Addr.
	Name string
	// NameKnown says that the log has the result of that verification. An empty Name then means that it failed.
	NameKnown bool
	// Hello is the argument of the client's HELO or EHLO, if the log has it.
	Hello string
	// Account may be empty although the client has SignedIn, because some logs do not name it.
	Account string
	// SignedIn says that the client has authenticated with SMTP AUTH.
	SignedIn bool
	// Mechanism is the SASL mechanism of the client's last AUTH in upper case, if the log has it.
	Mechanism string
	// TLS says whether the connection was encrypted.
	TLS Answer
	// Port is the port to which the client connected, or 0 if the log does not say.
	Port int
}

// Answer is a yes or no that a log may leave open.
type Answer uint8

// These are the values of an Answer.
const (
	Unknown Answer = iota
	Yes
	No
)

// Fate says what a server did with the mail for one recipient.
type Fate uint8

// These are the values of a Fate.
const (
	Accepted  Fate = iota // The server accepted the mail, and the log does not say where it went.
	Refused               // The client was refused in the SMTP dialogue.
	Sent                  // The server chose another host, whatever that host then answered.
	Delivered             // The mail went to a mailbox or to a program.
	Bounced               // The server accepted the mail, and then found no way for it.
	Discarded             // The server accepted the mail, and then deleted it on purpose.
	Held                  // The server put the mail on hold for an administrator.
)

// Result is the fate of the mail for one address.
type Result struct {
	// Recipient is the address that the client gave. Final is the address after aliases and rewriting.
	Recipient, Final string
	Fate             Fate
	// Host, Addr and Port are the next hop, as far as the log has them.
	Host string
	Addr netip.Addr
	Port int
	// ByMX says that the server is known to have looked for the MX hosts of Final.
	ByMX bool
	// Text is the reply to the client, or the server's reason. For the fate Delivered it names the transport or the
	// mail store.
	Text string
	// ByContent says that a milter or a check of the content decided.
	ByContent bool
	// Filter names the content filter that the mail went through. With the fate Accepted, it did not come back.
	Filter string
	// CloudMailbox says that Final is the routing address by which a hybrid Exchange server reaches the recipient's
	// own mailbox in Microsoft 365. Microsoft 365 knows that mailbox by the address in Recipient too.
	CloudMailbox bool

	// provisional says that a later attempt may end in another way, as after a deferral.
	provisional bool
}

// parseAddr reads an IP address as logs write it. It returns the zero Addr if the text is no address.
func parseAddr(s string) netip.Addr {
	addr, _ := netip.ParseAddr(strings.TrimPrefix(s, "IPv6:"))
	return addr.Unmap().WithZone("")
}
