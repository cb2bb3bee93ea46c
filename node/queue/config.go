package queue

import (
	"context"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/node/border/mailrule"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codec"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/node/queue/quota"
	"github.com/postroad/postroad/node/queue/schedule"
	"github.com/postroad/postroad/store/spool"
)

// Store is the part of *spool.Spool that the runner uses. It returns the spool's errors.
type Store interface {
	Plan(id spool.ID, plan []byte, entries []spool.Entry, posts []spool.Posting, notes []spool.Note, reports ...spool.Incoming) error
	Settle(list ...spool.Settlement) (finished []bool, err error)
	Remove(id spool.ID, reports ...spool.Incoming) error
	End(id spool.ID, line spool.Line, posts []spool.Posting, notes []spool.Note, reports ...spool.Incoming) error
	Load(id spool.ID) (spool.Stored, error)
	CountEntries(id spool.ID) int
	ScanNotes(prefix, from string, f func(spool.Note) bool) error
	LoadEntry(id spool.ID, queue string) (spool.Entry, error)
	LoadOutcomes(id spool.ID, targets []int) ([]spool.OutcomeRecord, error)
	OpenBody(id spool.ID) (*spool.BodyReader, error)
	Submitted(after spool.ID, limit int) ([]spool.ID, error)
	Queues() ([]spool.QueueHead, error)
	SetAside(id spool.ID, note []byte, entries ...spool.Entry) error
	Release(id spool.ID) (entries []spool.Entry, submitted bool, err error)
	Aside() []spool.ID
	AsideNote(id spool.ID) ([]byte, error)
	SetAsideNote(id spool.ID, note []byte) error
	// Healed returns when the spool was last repaired, in whole seconds, or the zero time.
	Healed() time.Time
	Entries(queue string, after spool.Position, limit int) ([]spool.QueueEntry, error)
	Weigh(queue string) spool.Weight
	Walk(from spool.ID, f func(id spool.ID, st *spool.Stored) (more bool, err error)) error
	// SetControl durably stores the control record, which Control returns.
	SetControl([]byte) error
	Control() ([]byte, error)
}

// Router returns the next hop of a queue.
type Router interface {
	// Hop answers from the current routing table. It must be fast, because each change of the table calls it for every
	// queue. It must not call the runner.
	Hop(dest mail.Destination, class mail.Class, visited []mail.GUID) mail.Hop
	// Via returns the hop that leads straight to an SMTP host ("host:port").
	Via(host string, class mail.Class) mail.Hop
	// Bucket spreads the mail for a destination over several routes: messages in different buckets may take different hops.
	// It returns 0 if there is nothing to spread.
	Bucket(dest mail.Destination, class mail.Class, visited []mail.GUID, origin mail.ID) uint8
	// Gone returns why the routing table considers the host of a hop to be down, or "". It must be fast too.
	Gone(hop mail.Hop) string
	// Stale reports whether the table is older than the configuration. A change of the table then follows.
	Stale() bool
	// Subscribe registers f to be called after each change of the table. f does not block.
	Subscribe(f func())
}

// Agent delivers mail to a next hop.
type Agent interface {
	// Serve opens a connection, pulls transactions from feed and reports the outcomes of each. It calls feed.Next only on an
	// open connection, because the first call signals that the next hop has answered. Serve returns nil after a normal end,
	// and a *RejectError if the hop will never accept mail. Any other error is a failed connection, and may give the host's
	// reply through a method Refusal() *mail.Outcome, and its advice through a method Fix() (steps, command string).
	Serve(ctx context.Context, hop mail.Hop, feed mail.Feed) error
}

// RejectError is returned by an Agent if a next hop will never accept mail: the domain does
// not exist, or accepts no mail (RFC 7505).
type RejectError struct{ Outcome mail.Outcome }

func (e *RejectError) Error() string { return e.Outcome.Text }

// Categorizer turns the recipients of an envelope into targets. An error means that the
// directory cannot answer now; the message waits. If the error has a method Status()
// mail.Status, that status is reported when the message expires.
type Categorizer interface {
	Resolve(*mail.Envelope) (Plan, error)
}

// Plan is the result of the categorizer for one message.
type Plan struct {
	Targets []mail.Target
	Failed  []Failure
	Events  []mail.Event // for message tracking, in order
	// Expanded lists the expanded distribution groups for which the sender wants a success report.
	Expanded []mail.Target
	// Listed lists the mailing lists for which the sender wants a success report.
	Listed []mail.Target
	// Copies are the envelopes under which the message goes on to the members of lists.
	Copies []*mail.Envelope
	// Sender holds the facts about the sender that the restrictions of connectors test.
	Sender mail.Sender

	diverted []diversion  // the targets that rules discard or send to another address
	notes    []spool.Note // the events for webhooks
}

// Failure is a recipient that cannot be delivered to.
type Failure struct {
	Target  mail.Target
	Outcome mail.Outcome
	noRoute bool // routing has failed it, and not the categorizer
}

// ReportKind says what a report is about.
type ReportKind uint8

// Kinds of report. ReportSuccess also covers "relayed"; see Outcome.Relayed.
const (
	ReportFailure ReportKind = iota + 1
	ReportDelay
	ReportSuccess
	// ReportExpanded says that a distribution group was replaced by its members.
	ReportExpanded
)

// Reporter writes delivery status notifications.
type Reporter interface {
	// Report builds the notifications for the sender, or none if the sender is null or NOTIFY forbids them. outcomes[i]
	// belongs to targets[i]. The result is written in the same transaction as the outcomes. After an error, the recipients
	// stay queued and are tried again.
	Report(kind ReportKind, env *mail.Envelope, targets []mail.Target, outcomes []mail.Outcome, content mail.Content) ([]spool.Incoming, error)
	// ReportQuarantined sends the postmaster a notice about a quarantined message, and returns the ID of the notice. After
	// an error it is called again later.
	ReportQuarantined(QuarantinedMessage) (mail.ID, error)
}

// QuarantinedMessage describes a quarantined message to the Reporter.
type QuarantinedMessage struct {
	ID mail.ID
	codec.Damage
}

// Config configures a Runner. Store, Router, Agent, Categorizer and Reporter are required.
type Config struct {
	Self        mail.GUID // this server
	Store       Store
	Router      Router
	Agent       Agent
	Categorizer Categorizer
	Reporter    Reporter
	// Copy builds the message for one of Plan.Copies or for a [Redirection]. It is written together with the plan.
	Copy func(*mail.Envelope, mail.Content) (spool.Incoming, error)
	// Journal builds the report for a journal rule. It is written together with the plan.
	Journal func(to mail.Address, env *mail.Envelope, targets []mail.Target, content mail.Content) (spool.Incoming, error)

	// Copied reports whether another node keeps a second copy of a message. It may be nil, and must not call the runner.
	Copied func(mail.ID) bool

	// Mailbox returns, in lower case, the mailbox from which the Agent would first try to send a message over a hop. Accounts with
	// [quota.Mailboxes] require it.
	Mailbox func(mail.Hop, *mail.Transaction) string

	// Hosts looks up the mail hosts of a hop, and returns errors like Agent.Serve. Site rules require it.
	Hosts func(context.Context, mail.Hop) ([]string, error)

	// Refused is called when a connector's smart host has refused a message. It returns a visited list that makes the Router
	// choose another bridgehead. anew clears earlier refusals from the list. If Refused is nil or ok is false, the message
	// stays here.
	Refused func(connector mail.GUID, visited []mail.GUID, anew bool) (after []mail.GUID, ok bool)

	// Backups is described at [schedule.Routes]. It may be nil, must be fast, and must not call the runner.
	Backups func(own mail.GUID, dest mail.Destination, class mail.Class) []mail.GUID
	// SizeLimits returns the connectors' size limits, sorted (octets); see mail.SizeBound. nil: none.
	SizeLimits func() []int64
	// Reservations returns the connectors' senders in the current routing table. It may be nil, must be fast, and must not call the runner.
	Reservations func() Reservations
	// Requirements returns the require rules of the current routing table. It may be nil, must be fast, and must not call the runner.
	Requirements func() mailrule.Requirements
	// Reconfigured returns when the routing table began to follow its configuration. It may be nil, and must be fast.
	Reconfigured func() time.Time
	// Events receives every tracking event. It may be nil, and must not block.
	Events func(mail.Event)
	// Webhooks gets the delivery events. It may be nil.
	Webhooks Webhooks
	// Links is told whether each connection to a node or smart host was opened or failed. It must not block.
	Links func(hop mail.Hop, ok bool, reason string)
	// Silent is told of nodes and smart hosts to which a connection has stalled. It must not block.
	Silent func(hop mail.Hop)
	// Degraded is told of each new verdict on a connector. It may be nil, and must not block.
	Degraded func(connector mail.GUID, cause mail.Degradation, reason string)
	// Trial tests the link of the connector of a hop, and returns nil if that is not in use now. It may be nil.
	Trial func(ctx context.Context, last mail.Hop, t mail.Trial) *mail.TrialResult
	// spares is set by New.
	spares *refusingSpares

	// Describe returns the display name of a destination, by default its String. It must be fast and must not call the runner.
	Describe func(mail.Destination) string
	// VirtualServer returns the name of a virtual server, or "". If it is nil, filters cannot test that name.
	VirtualServer func(mail.GUID) string
	// Addressee returns the values of the filter field addressee for an address. If it is nil, filters cannot test that field.
	Addressee func(mail.Address) ([]string, error)

	// Rules are the initial mail rules; see [Runner.SetRules].
	Rules []Rule

	Retry  schedule.RetryPolicy // zero fields take their defaults
	Limits schedule.Limits
	// Own replaces Retry and Limits for the virtual servers that it lists; see [schedule.Senders].
	Own map[mail.GUID]schedule.Terms
	// Connections, Bandwidths and Accounts are described at [schedule.Senders].
	Connections int
	Bandwidths  map[mail.GUID]int64
	Accounts    []quota.Account
	// Workers is the number of goroutines that plan messages. The default is one for each processor, and at least two,
	// because a slow message may occupy one.
	Workers int
	// MayPlan waits until messages may be planned after a start, and fails if ctx ends first. nil: at once.
	MayPlan func(ctx context.Context) error
	// DirectoryRetry is the first wait after a failed directory lookup; it doubles
	// up to a minute. 0: 1 s.
	DirectoryRetry time.Duration
	// DrainTimeout is how long a stopping Run waits for deliveries in flight before it breaks their connections. The default is 10 s.
	DrainTimeout time.Duration

	Logger *zap.Logger      // nil: none
	Now    func() time.Time // nil: time.Now
}

func (c *Config) senders() schedule.Senders {
	return schedule.Senders{
		Default: schedule.Terms{Retry: c.Retry, Limits: c.Limits}, Own: c.Own, Connections: c.Connections, Bandwidths: c.Bandwidths, Accounts: c.Accounts,
	}
}

// hop returns the next hop of a queue; deferred mail has none yet.
func (c *Config) hop(k ondisk.Key) mail.Hop {
	switch {
	case schedule.HoldsNotices(k):
		return mail.Hop{Kind: mail.HopHeld, Name: "deferred delivery", Reason: "it waits for " + schedule.NoticeWaitText}
	case k.Held:
		return mail.Hop{Kind: mail.HopHeld, Name: "deferred delivery", Reason: "its sender asked for a later time"}
	case k.Via != "":
		return c.Router.Via(k.Via, k.Class)
	}
	return c.Router.Hop(k.Destination, k.Class, k.Visited).ForQueued()
}

func (c *Config) now() int64 { return c.Now().UnixMilli() }
