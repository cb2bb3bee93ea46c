package maillog

import (
	"net/netip"
	"strings"
	"time"
)

// Message is one SMTP transaction, one refused command, or one submission by a local program.
type Message struct {
	// Time is zero if the log has none that can be read.
	Time  time.Time
	Place Place
	// Server and VirtualServer say where the message came in. Only Postroad's tracking has them.
	Server, VirtualServer string

	Client Client
	// Sender is empty for the null sender.
	Sender string
	// Size is in octets, or 0 if the log does not say.
	Size int64
	// Results has at least one entry for each recipient. An alias has one for each of its targets.
	// A client that was refused before RCPT has a single result without a recipient.
	Results []Result
	// Complete says that the server was done with the message, so that no result is missing.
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
	// Name is the verified host name of Addr. With NameKnown, an empty name means that it has none.
	Name      string
	NameKnown bool
	Hello     string
	// Account may be empty although the client has SignedIn, because some logs do not name it.
	Account  string
	SignedIn bool
	// Mechanism is that of the client's last AUTH in upper case, if the log has it.
	Mechanism string
	TLS       Answer
	// Port is the port to which the client connected, or 0 if the log does not say.
	Port int
}

// Answer is a fact that a log may leave open.
type Answer uint8

// Answers.
const (
	Unknown Answer = iota
	Yes
	No
)

// Fate is what a server did with the mail for one recipient.
type Fate uint8

// Fates.
const (
	Accepted  Fate = iota // The log does not say where the mail went.
	Refused               // The client was refused in the SMTP dialogue.
	Sent                  // The server chose another host, whatever that host then answered.
	Delivered             // The mail went to a mailbox or to a program.
	Bounced               // The server accepted the mail, and then found no way for it.
	Discarded
	Held
)

// Result is the fate of the mail for one address.
type Result struct {
	// Recipient is the address that the client gave. Final is the address that it stands for.
	Recipient, Final string
	Fate             Fate
	// Host, Addr and Port are the next hop, as far as the log has them.
	Host string
	Addr netip.Addr
	Port int
	// ByMX says that the server is known to have looked for the MX hosts of Final.
	ByMX bool
	// Text is the reply to the client, or the server's reason.
	Text string
	// ByContent says that a milter or a check of the content decided.
	ByContent bool
	// Filter names the content filter that the mail went through. With the fate Accepted, it did not come back.
	Filter string

	provisional bool // a later attempt may end in another way
}

// Bounds of what is kept of a message.
const (
	maxText    = 400 // octets of an address, a name or a reply
	maxResults = 20_000
)

// keep copies a part of a line, so that the line itself can be freed.
func keep(s string) string { return strings.Clone(s[:min(len(s), maxText)]) }

// entry is a message of which lines may still follow.
type entry struct {
	Message
	began  bool              // the line with the client was seen
	listed []string          // the recipients at arrival, if the log has them apart from the results
	index  map[[2]string]int // of Results, once they are many

	// written has the addresses before Postroad rewrote them at arrival, or is nil.
	written *written

	queued  bool     // it has got into a queue
	own     bool     // the server has written it
	session *session // nil if its connection is not in the log
	parent  *entry   // the message that an alias has forwarded, or a filter has returned, as this one
	waits   int      // for so many other parts before it is complete

	number    int64 // in the order of the log
	messageID string
	mayReturn bool     // it went to a program or a port of its own host
	returned  []*entry // the messages that a filter has made of it
}

func (e *entry) weight() int { return 1 + len(e.Results) + len(e.listed) }

// set records a result. A provisional one does not replace a final one.
func (e *entry) set(r Result) {
	i := e.find(r.Recipient, r.Final)
	if i >= 0 && r.provisional && (!e.Results[i].provisional || r.Fate == Accepted) || i < 0 && len(e.Results) >= maxResults {
		return
	}
	r.Host, r.Text = keep(r.Host), keep(r.Text)
	if i >= 0 {
		r.Recipient, r.Final = e.Results[i].Recipient, e.Results[i].Final
		e.Results[i] = r
		return
	}
	same := r.Final == r.Recipient
	if r.Recipient = keep(r.Recipient); same {
		r.Final = r.Recipient
	} else {
		r.Final = keep(r.Final)
	}
	if e.index != nil {
		e.index[[2]string{r.Recipient, r.Final}] = len(e.Results)
	}
	e.Results = append(e.Results, r)
}

func (e *entry) find(recipient, final string) int {
	const many = 32
	if e.index == nil && len(e.Results) >= many {
		e.index = map[[2]string]int{}
		for i, r := range e.Results {
			e.index[[2]string{r.Recipient, r.Final}] = i
		}
	}
	if e.index != nil {
		if i, ok := e.index[[2]string{recipient, final}]; ok {
			return i
		}
		return -1
	}
	for i := range e.Results {
		if r := &e.Results[i]; r.Recipient == recipient && r.Final == final {
			return i
		}
	}
	return -1
}

// attribute joins the results to the listed recipients, for logs whose results have only the final
// address. Results for other addresses belong to the one recipient that has none of its own. If
// there are several such recipients, nobody knows where their mail went.
func (e *entry) attribute() {
	found := make(map[string]int, len(e.Results))
	for i, r := range e.Results {
		found[strings.ToLower(r.Final)] = i
	}
	var results []Result
	var open []string
	taken := make([]bool, len(e.Results))
	for _, to := range e.listed {
		if i, ok := found[strings.ToLower(to)]; ok {
			e.Results[i].Recipient, taken[i] = to, true
			results = append(results, e.Results[i])
		} else {
			open = append(open, to)
		}
	}
	if before := len(results); len(open) == 1 {
		for i, r := range e.Results {
			if r.Recipient = open[0]; !taken[i] {
				results = append(results, r)
			}
		}
		if len(results) > before {
			open = nil
		}
	}
	for _, to := range open {
		results = append(results, Result{Recipient: to, Final: to})
	}
	e.Results = results
}

// parseAddr reads an IP address as logs write it. It is not valid if the text is none.
func parseAddr(s string) netip.Addr {
	a, _ := netip.ParseAddr(strings.TrimPrefix(s, "IPv6:"))
	return a.Unmap().WithZone("")
}
