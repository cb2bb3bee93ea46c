package mail

import (
	"io"
	"slices"
	"strings"
	"time"
)

// Result is what became of one recipient in one attempt. There are three; the
// report writer needs nothing but the Outcome that carries it.
type Result uint8

// Results.
const (
	Deferred  Result = iota // try again
	Delivered               // handed on, or stored in a mailbox
	Failed                  // never again; to be reported
)

// String is "deferred", "delivered" or "failed".
func (r Result) String() string {
	switch r {
	case Delivered:
		return "delivered"
	case Failed:
		return "failed"
	}
	return "deferred"
}

// Outcome is the one status record of a recipient (RFC 3464 section 2.3).
type Outcome struct {
	Result Result
	Status Status // RFC 3463
	// Reply is what the remote host said, nil if it said nothing; the
	// Diagnostic-Code of a report.
	Reply *Reply
	// Text says in words what happened, for logs, `queue list` and reports.
	// It never holds a credential.
	Text string
	// Remote is the host that gave the reply, "mx.example.com [192.0.2.1]:25".
	Remote string
	// TLS is that of the connection to Remote. It is empty if none was open.
	TLS TLS
	// Command is the one that Reply refuses, or at which the connection has ended, if that is MAIL or RCPT.
	Command Command
	// Relayed: delivered to a host that does not send success reports itself
	// (RFC 3461 section 5.2.2), so a "relayed" report is due if one was asked for.
	Relayed bool
	// Traced: passed on, and the sender wants to hear of that whatever the next
	// host can do (RFC 2852 section 4: by-trace, or a next host without DELIVERBY).
	Traced bool
	// NextNode is the name of a smart host or MX host that has taken the message, and has proved to be a node of the organisation.
	NextNode string
	// ToScanner: delivered to a content scanner that will return the mail.
	ToScanner bool
	// Discarded: failed by the word of a filter, of which the sender is not told.
	Discarded bool
	// Deleted: failed by the order of an administrator or a mail rule, so it is not kept for sending again.
	Deleted bool
	// Quarantine: a filter objects. If deferred, it is to be frozen with Text as the reason; if
	// failed, no stranger gets it back.
	Quarantine bool
	// Unfiltered qualifies Quarantine: no filter has objected, but one has failed.
	Unfiltered bool
	// Stalled: the host answers, but this message's content does not get through. The message
	// waits by itself, and the link goes on.
	Stalled bool
	// Unanswered says that the connection ended without a reply after all of the message was written, so the host may have it.
	Unanswered bool
	// ToContent says that Reply answers the end of the message, so the host has read it.
	ToContent bool
	// MayBeSpam says that a smart host has refused the content of an untrusted client's message. The queue sets it.
	MayBeSpam bool
	// TimedOut says that the time for a reply has run out.
	TimedOut bool
	// Backup is set if a later entry of the smart hosts has answered in place of the first.
	Backup Backup
	// RetryAfter qualifies Deferred: the provider wants no mail of the account for so long, and then takes this message.
	RetryAfter time.Duration
	// OfMailbox qualifies Deferred: the provider's refusal, and its RetryAfter, concern only this sending mailbox.
	OfMailbox string
	// Follows qualifies Deferred: the recipient follows at once in another transaction, at the next host or because
	// this one had no room. The queue sets it, and tells nobody of such a deferral.
	Follows bool
	At      time.Time
	// Until is when a recipient whose sender is told of the delay is given up; zero: not
	// said.
	Until time.Time
	// Connector is the name of the one it was tried over; "" if there was none.
	Connector string
	// Exit is the [Hop.Exit] of its queue.
	Exit string
	// Via is the kind of the next hop, or HopNode for any host that has proved to be a node. It tells whose settings have
	// caused a refusal. The zero value says nothing.
	Via HopKind
	// BeforeExpiry is the status of the last attempt, if the message has expired in the queue.
	BeforeExpiry Status
	// MissedDeadline says that the time which the sender set with DELIVERBY has passed.
	MissedDeadline bool
}

// Backup says whether a host has stood in for another, and in which state that other host is.
type Backup uint8

// Values of Backup.
const (
	NoBackup        Backup = iota
	BackupOfFailing        // the other host may accept the mail in a moment
	BackupOfDown
)

// Command is an SMTP command of the envelope.
type Command uint8

// The commands. The zero value stands for any other.
const (
	CommandMail Command = iota + 1
	CommandRcpt
)

func Defer(s Status, text string) Outcome { return Outcome{Result: Deferred, Status: s, Text: text} }

func Fail(s Status, text string) Outcome { return Outcome{Result: Failed, Status: s, Text: text} }

// Delete builds the outcome of a recipient whom an administrator or a mail rule bounces.
func Delete(s Status, text string) Outcome {
	return Outcome{Result: Failed, Status: s, Text: text, Deleted: true}
}

// RefusedAsSpam reports whether one of the outcomes of a message is [Outcome.MayBeSpam].
func RefusedAsSpam(outcomes []Outcome) bool {
	return slices.ContainsFunc(outcomes, func(o Outcome) bool { return o.MayBeSpam })
}

// Explained is Text with the status in front, unless Text has it.
func (o Outcome) Explained() string {
	if strings.Contains(o.Text, o.Status.String()) {
		return o.Text
	}
	return o.Status.String() + " " + o.Text
}

// QueueFailed is the ID under which the admin API lists the mail that is kept after it has failed.
const QueueFailed = "failed"

// FromReply sorts a reply of a peer into an outcome: 2yz delivered, 4yz
// deferred, 5yz failed (RFC 5321 section 4.2.1). A peer without enhanced codes
// gets x.0.0.
func FromReply(r Reply, remote string) Outcome {
	o := Outcome{Reply: &r, Remote: remote, Status: r.Status, Text: r.String()}
	switch r.Code / 100 {
	case 2:
		o.Result = Delivered
	case 5:
		o.Result = Failed
	default:
		o.Result = Deferred
	}
	if o.Status.IsZero() {
		o.Status = Status{Class: map[Result]uint16{Delivered: 2, Deferred: 4, Failed: 5}[o.Result]}
	}
	return o
}

// Content is a stored message body. It may be opened many times.
type Content interface {
	// Open reads the content from its first octet, CRLF line ends, no dot
	// stuffing.
	Open() (io.ReadCloser, error)
	Size() int64
}

// Transaction is one message on its way over one hop, for the targets that
// wait behind that hop.
type Transaction struct {
	Envelope *Envelope
	Targets  []Target
	Content  Content
	// Attempt counts from 1.
	Attempt int
	// Redial says that the message needs another address than its connection has; see [Chooser].
	Redial bool
	// Pacer keeps the connection to a bandwidth; nil: there is none.
	Pacer Pacer
	// Mailboxes keeps the pauses and limits of a provider's mailboxes. It may be nil.
	Mailboxes Mailboxes
	// Watcher is told how the transfer goes. It may be nil.
	Watcher Watcher
	// Transfer is filled in before the transaction is reported. It may be nil.
	Transfer *Transfer
	// Long says that the content takes so long on its line that a broken transfer should go on where it stopped.
	Long bool
	// Released: an administrator has let it out of the quarantine of an earlier attempt, so
	// it does not go there again.
	Released bool
	// Excused: an administrator has thawed it after a filter failed, so another failure does not
	// freeze it again. What a filter finds still counts.
	Excused bool
	// ReadMarks name the gateways that have deferred it, for the next node; see [ReadBy].
	ReadMarks []GUID
}

// Mailboxes is asked before each call to a provider that limits each sending mailbox separately.
type Mailboxes interface {
	// Choose returns the mailbox to call for mail from an author's mailbox: that one, or the connector's if it is unusable.
	// The caller says if it has just found it so. The result is empty if the mail must wait.
	Choose(author string, unusable bool) string
}

// Pacer shares out a bandwidth.
type Pacer interface {
	// Pace blocks until some of n octets may be written, and says how many.
	Pace(n int) int
}

// Feed hands transactions to one connection. The connection pulls, so that a
// slow peer holds no more than its own window.
type Feed interface {
	// Next gives the next transaction, or nil when there is none now; the
	// connection may then stay open and ask again after Wait returns true.
	Next() *Transaction
	// Wait blocks until Next may give something (true), or until d has passed
	// or the feed was closed (false).
	Wait(d time.Duration) bool
	// Done reports one outcome for each target of a transaction given by Next.
	// Each transaction must be reported exactly once.
	Done(t *Transaction, outcomes []Outcome)
}
