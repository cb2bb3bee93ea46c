package schedule

import (
	"slices"
	"time"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
)

// State is the state of a queue. The names are those of Exchange 2000.
type State uint8

// Values of State.
const (
	Active    State = iota + 1 // a connection is open
	Ready                      // may be given a connection
	Retry                      // the last attempt failed
	Scheduled                  // waits for the connector's schedule
	Remote                     // waits for the remote host to ask
	Frozen                     // an administrator stopped it
)

// String is the state as the CLI shows it.
func (s State) String() string {
	names := [...]string{"", "active", "ready", "retry", "scheduled", "remote", "frozen"}
	if int(s) < len(names) {
		return names[s]
	}
	return ""
}

// Kinds of queue, as an operator knows them.
const (
	KindPreSubmission = "Pre-submission"
	KindReports       = "DSN pending submission"
	KindDirectory     = "Messages awaiting directory lookup"
	KindRouting       = "Messages waiting to be routed"
	KindUnreachable   = "Final destination currently unreachable"
	KindLocal         = "Local delivery"
	KindRemote        = "Remote delivery"
	// KindNextHop and KindReroute are for address types other than SMTP, with and without a path to a gateway.
	KindNextHop    = "Next hop"
	KindReroute    = "Pending reroute"
	KindDeferred   = "Deferred delivery"
	KindPoison     = "Failed message retry"
	KindQuarantine = "Unreadable messages"
)

// IDs of the queues that are always listed. IDUnreachable, IDReroute, IDLocal and IDDeferred stand for all queues of their
// kind, and are listed as placeholders while no such queue exists.
const (
	IDPreSubmission = "pre-submission"
	IDReports       = "reports"
	IDDirectory     = "directory"
	IDRouting       = "routing"
	IDUnreachable   = "unreachable"
	IDReroute       = "reroute"
	IDLocal         = "local"
	IDDeferred      = "deferred"
	IDPoison        = "poison"
	IDQuarantine    = "quarantine"
)

// Info is one queue as an operator sees it.
type Info struct {
	ID          string // stable while the queue exists, over restarts too
	Kind        string // one of the Kind constants
	Destination mail.Destination
	NextHop     string
	HopKind     mail.HopKind
	Connector   string
	// BackupOf is the connector in whose place Connector is to carry the mail, or zero.
	BackupOf mail.GUID
	// VirtualServer names the virtual server whose settings apply to the queue's mail, if there is one.
	VirtualServer string
	State         State
	Messages      int64
	Bytes         int64         // total size of the messages
	OldestAge     time.Duration // age of the oldest message, or 0; in a long queue it may be a few minutes out of date
	WaitingFor    string        // the reason for waiting, in words; empty while mail flows
	Causes        []Cause       // the parts of that reason that other packages need as values
	Restrained    string        // the client whose share of a daily limit is the only reason, or ""
	HeldUp        HeldUp
	Spam          HeldSpam
	// OneByOne says that the next hop answers, and has deferred each message separately.
	OneByOne bool
	// Excused is the part of OldestAge that a smart host is not to blame for, because it has deferred the older messages for
	// reasons of their own.
	Excused time.Duration
	// StandingError is the last error of the mail until the next hop accepts a message. An attempt in progress does not clear it.
	StandingError string
	LastError     string
	LastHost      string    // the host of the next hop that answered last
	LastAttempt   time.Time // zero: none
	NextAttempt   time.Time // zero: none planned
	Class         string
	Connections   int
	Window        int         // connections that the link may have now; see concurrency
	Frozen        ondisk.Note // who froze the queue and why; zero if its messages were frozen one by one

	Whole   bool   // the queue itself is frozen, so `queue thaw` releases it
	Pattern string // the freeze pattern that stops the queue, in words; "": none does
	Remote  bool   // its mail leaves this server

	AlsoFrozen bool // a block holds its mail, which would be in a frozen queue without that block
	// AlsoWaits is Scheduled or Remote if a block holds its mail, and the queue would have that state without the block.
	AlsoWaits State

	Site *SiteInfo // nil: no site rule is for its next hop
	// Alarm is set while the smart host refuses mail of the queue because of our account.
	Alarm *Alarm
	// FailedLogin has the fix while a failed authentication keeps the mail of the queue waiting.
	FailedLogin *Alarm

	Opening Opening
	retries retries
	sooner  map[mail.ID]int64 // see queue.sooner
	More    bool              // there are more messages on disk than in memory
	Name    string            // the queue's name in the spool; empty for a placeholder or a stage
}

// Word returns the state as listings and filters show it.
func (i Info) Word() string { return filter.QueueState(i.State.String(), i.Messages, i.WaitingFor) }

// Ready returns when an entry of the queue is due (Unix ms), regardless of the state of its link.
func (i Info) Ready(r Ref, now int64) int64 {
	if i.Kind == KindDeferred {
		return r.Due
	}
	if at, early := i.sooner[r.ID]; early {
		return at
	}
	return i.retries.ready(r, now)
}

// Moves reports whether mail is sent without anybody's help once it is due and its link is open.
func (i Info) Moves() bool {
	return i.State != Frozen && i.State != Remote && i.Kind != KindUnreachable && i.Kind != KindReroute
}

// Is reports whether one of the IDs selects the queue. An empty list selects every queue of the spool.
func (q Info) Is(ids []string) bool {
	return q.Name != "" && (len(ids) == 0 || slices.ContainsFunc(ids, q.HasID))
}

// HasID reports whether the ID is the queue's own, or that of its kind.
func (q Info) HasID(id string) bool {
	return id == q.ID || q.Kind != "" && q.Kind == listedAs(id)
}

// QueueIDs is a set of IDs of queues, or of kinds of queues. A command may name thousands.
type QueueIDs map[string]bool

// NewQueueIDs makes a set of a list.
func NewQueueIDs(ids []string) QueueIDs {
	set := make(QueueIDs, len(ids))
	for _, id := range ids {
		set[id] = true
	}
	return set
}

// Has reports whether the set has an ID for which q.HasID is true.
func (set QueueIDs) Has(q Info) bool {
	byKind := func(id string) bool { return set[id] && q.HasID(id) }
	return set[q.ID] || slices.ContainsFunc([]string{IDLocal, IDUnreachable, IDReroute, IDDeferred}, byKind)
}

// listedAs returns the kind of queue that an ID stands for, or "" for the ID of a single queue.
func listedAs(id string) string {
	switch id {
	case IDLocal:
		return KindLocal
	case IDUnreachable:
		return KindUnreachable
	case IDReroute:
		return KindReroute
	case IDDeferred:
		return KindDeferred
	}
	return ""
}

// IsLocal reports whether a hop is the mailboxes of this server, in maildirs or behind LMTP.
func IsLocal(h mail.Hop) bool {
	return h.Kind == mail.HopLocal || h.Kind == mail.HopLMTP && h.Connector.IsZero()
}

// KindOf is the kind of a queue with that destination and next hop.
func KindOf(d mail.Destination, h mail.Hop) string {
	other := d.Place == mail.PlaceForeign && d.Type != "SMTP" && d.Type != "" && !d.Unresolved()
	switch {
	case h.Kind == mail.HopHeld:
		return KindDeferred
	case IsLocal(h):
		return KindLocal
	case h.Kind == mail.HopUnreachable && other:
		return KindReroute
	case h.Kind == mail.HopUnreachable:
		return KindUnreachable
	case other:
		return KindNextHop
	}
	return KindRemote
}

func TimeText(ms int64) string { return mail.TimeOf(ms).Format("2006-01-02 15:04:05Z") }
