package hold

import (
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codes"
)

const (
	minute = int64(time.Minute / time.Millisecond)
	day    = 24 * 60 * minute
)

// Table has the holds of a node, and the evidence that may lead to further ones.
//
// A connector has at most one hold for each cause. Each beginning and each end of a hold is announced once.
type Table struct {
	holds   []*Hold            // the oldest first
	streaks map[string]*Streak // by streakKey
	// extendedUntil says until when the mail of a connector has the longer lifetime. heardUntil is the same for the holds of
	// other servers. Both are by the connector's name, and only Sweep removes an entry.
	extendedUntil, heardUntil map[string]int64
	serial                    uint64 // of the latest transaction
	announce                  func(a Alarm, ended bool)
}

// NewTable returns a table without holds. It calls announce whenever an alarm is raised or ends. announce must not use the table.
func NewTable(announce func(a Alarm, ended bool)) *Table {
	return &Table{streaks: map[string]*Streak{}, extendedUntil: map[string]int64{}, heardUntil: map[string]int64{}, announce: announce}
}

// Host describes a smart host at the time of an event.
type Host struct {
	*mail.Hop
	FirstRetry time.Duration // the first retry interval
	// Quiet is the time (ms) without a refusal after which a hold is outdated. It must exceed the longest retry interval.
	Quiet int64
	// Judged says that package health judges the host, and Blamed that it finds the host at fault.
	Judged, Blamed bool
}

// Entry names one message in one queue.
type Entry struct {
	Queue   string
	Message mail.ID
}

// Attempt is the answer of a smart host for one recipient of an entry.
type Attempt struct {
	Entry
	Host    Host
	Serial  uint64 // of its transaction; see [Table.Serial]
	From    ClientKind
	Outcome *mail.Outcome
	Culprit codes.Culprit
	Reply   string // the outcome in words, with the host's name

	// Created, Failed and Attempts are those that are stored with the entry.
	Created, Failed int64
	Attempts        int
	// Interval is the usual wait for the entry's next attempt. It is 0 if the entry is no longer in flight.
	Interval time.Duration
	// HeldBefore says that another bridgehead has held the entry, and handed it over.
	HeldBefore bool
}

// Held says how a refused entry waits.
type Held struct {
	// Failed and Due are the times to store for the failure and for the next attempt. They are 0 if the usual times apply.
	Failed, Due int64
	Why         string
	OfServer    bool // see [Refusal.OfServer]
	// ReleasedAt is set if the hold has ended during the attempt. The queue's mail that has failed before that time is due.
	ReleasedAt int64
}

// Queue describes a queue.
type Queue struct {
	Name     string
	Hop      *mail.Hop
	Messages iter.Seq[mail.ID] // those in memory
}

// Mail answers questions about the queued mail. It changes nothing, and the table does not keep it.
type Mail interface {
	// HasLeft reports whether an entry is certainly not in its queue.
	HasLeft(Entry) bool
	// IsFrozen reports whether an entry is frozen by hand or by a rule.
	IsFrozen(Entry) bool
	// HostOf returns the next hop of a queue that exists.
	HostOf(queue string) Host
	// QueuesOf returns the queues that are routed [OverConnector], in the order of their names.
	QueuesOf(connector string) []Queue
	// BackupSendsAll reports whether a backup connector accepts the mail of a hop, and none of it stays behind.
	BackupSendsAll(h *mail.Hop, now int64) bool
}

// OverConnector reports whether a hop leads, or would lead, to the smart hosts of a connector.
func OverConnector(h *mail.Hop, name string) bool {
	return h.ConnectorName == name && (h.Kind == mail.HopSmartHost || h.Kind == mail.HopUnreachable && name != "")
}

// Refused holds an entry that a smart host has refused for a cause that is not the message's own.
func (t *Table) Refused(a *Attempt, r Refusal, now int64) Held {
	held := Held{Why: r.Text, OfServer: r.OfServer()}
	h := t.holdEntry(a.Host, a.Entry, a.HeldBefore, r, a.Reply, now)
	if r.NeedsBackoff && a.Interval != 0 {
		held.Due = h.backOff(a.Interval, now)
	}
	return held
}

func (t *Table) holdEntry(host Host, e Entry, heldBefore bool, r Refusal, reply string, now int64) *Hold {
	t.end(func(h *Hold) bool { // this connection has logged in
		return h.alarm.Connector == host.ConnectorName && h.state == refusingConnections && h.alarm.Cause != r.Cause
	})
	return t.raise(host, r, reply, heldBefore, &e, now)
}

// ConnectionRefused records that a smart host has refused a connection or a login because of our account.
func (t *Table) ConnectionRefused(host Host, r Refusal, reply string, now int64) {
	t.raise(host, r, reply, false, nil, now)
}

// raise begins or renews the hold for a refusal, and extends the lifetime of the connector's mail. e is nil for a connection.
func (t *Table) raise(host Host, r Refusal, reply string, heldBefore bool, e *Entry, now int64) *Hold {
	t.extendLifetime(host.ConnectorName, now)
	h := t.find(host.ConnectorName, r.Cause)
	begins := h == nil
	if begins {
		h = newHold(Alarm{Connector: host.ConnectorName})
		if !heldBefore { // Otherwise the hold began on another bridgehead, which alone knows the number.
			h.alarm.Bounced = t.streaks[streakKey(host.Hop)].bouncedBeforeHold(r.Cause)
		}
		t.holds = append(t.holds, h)
	}
	h.renew(host, r, reply, now)
	if e != nil {
		h.add(*e)
	}
	if begins {
		t.announce(h.describe(), false)
	}
	return h
}

// end ends the holds that are over.
func (t *Table) end(over func(*Hold) bool) {
	t.holds = slices.DeleteFunc(t.holds, func(h *Hold) bool {
		if !over(h) {
			return false
		}
		t.announce(h.describe(), true)
		return true
	})
}

// find returns the hold of a connector for a cause, or nil.
func (t *Table) find(connector, cause string) *Hold {
	return t.first(func(h *Hold) bool { return h.alarm.Connector == connector && h.alarm.Cause == cause })
}

func (t *Table) first(matches func(*Hold) bool) *Hold {
	if i := slices.IndexFunc(t.holds, matches); i >= 0 {
		return t.holds[i]
	}
	return nil
}

// Delivered records that a hop has accepted a message. If that is a smart host, its refusals of connections are over, its mail need
// no longer go elsewhere, and the longer lifetime ends within drainFor.
func (t *Table) Delivered(hop *mail.Hop, now int64) {
	connector := hop.ConnectorName
	if until, extended := t.extendedUntil[connector]; extended && hop.Kind == mail.HopSmartHost {
		t.extendedUntil[connector] = min(until, now+drainFor)
		t.end(func(h *Hold) bool { return h.alarm.Connector == connector && h.state == refusingConnections })
		t.endBypass(connector)
	}
}

// Left records that an entry has left its queue. A hold ends with its last entry, unless mail has gone elsewhere.
func (t *Table) Left(e Entry) {
	t.end(func(h *Hold) bool {
		delete(h.entries, e)
		return h.emptied()
	})
}

// Sweep ends the outdated holds, streaks and longer lifetimes, and begins the holds for deferrals that have lasted. It must be
// called about every minute, and reports whether any mail has its usual lifetime again.
func (t *Table) Sweep(m Mail, now int64) (shortened bool) {
	t.end(func(h *Hold) bool {
		// Once the smart host takes mail again, frozen mail cannot show otherwise.
		accepts := t.extendedUntil[h.alarm.Connector] <= now+drainFor
		// After a crash, the saved hold may name entries that had left already.
		maps.DeleteFunc(h.entries, func(e Entry, _ struct{}) bool { return accepts && m.IsFrozen(e) || m.HasLeft(e) })
		return h.emptied() || h.outdated(m, now)
	})
	t.sweepDeferrals(m, now)
	maps.DeleteFunc(t.streaks, func(_ string, k *Streak) bool { return k.expire(now) })
	return t.sweepLifetimes(now)
}

// Shift moves all times after the clock has stepped by so many ms.
func (t *Table) Shift(by int64) {
	t.shiftLifetimes(by)
	for _, h := range t.holds {
		h.shift(by)
	}
	for _, k := range t.streaks {
		k.shift(by)
	}
}
