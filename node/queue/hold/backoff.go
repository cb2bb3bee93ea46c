package hold

import (
	"slices"
	"time"

	"github.com/postroad/postroad/node/mail"
)

// Some providers block an account after repeated errors. The hold for such a refusal therefore backs off: all its mail shares one
// attempt per retry interval, and is retried together once the cause is gone. The long waits are written to disk, so that the held
// mail does not block new mail in its queue.

// LongestBackoff bounds the wait (ms) of a held message, because the provider may accept it although it refuses the others.
// A retry interval that is longer still applies.
const LongestBackoff = day / 2

// backOff returns the time of the next attempt for an entry that was just refused. It waits one interval for each held entry.
func (h *Hold) backOff(interval time.Duration, now int64) int64 {
	h.state = backingOff
	h.probeAt = now + interval.Milliseconds()
	return now + max(interval.Milliseconds(), min(interval.Milliseconds()*int64(len(h.entries)), LongestBackoff))
}

// resume returns to the usual retry intervals.
func (h *Hold) resume() {
	if h.state == backingOff {
		h.state = refusingMessages
	}
}

// BacksOff reports whether a hold for the mail of a hop backs off, so that the stored due times apply.
func (t *Table) BacksOff(hop *mail.Hop) bool {
	return slices.ContainsFunc(t.holds, func(h *Hold) bool { return h.state == backingOff && OverConnector(hop, h.alarm.Connector) })
}

// EndBackoff ends the backoff of one hold whose cause an accepted attempt disproves, and reports whether there was one. The caller
// must then retry the connector's mail, and ask again. Each hold allows that only once in a retry interval.
func (t *Table) EndBackoff(a *Attempt, now int64) bool {
	h := t.first(func(h *Hold) bool {
		// An accepted message proves nothing about held mail of other senders, unless the hold covers the whole account.
		disproved := h.alarm.Connector == a.Host.ConnectorName && (h.alarm.All || h.Has(a.Entry))
		return h.state == backingOff && disproved && now >= h.retriedAt+a.Host.FirstRetry.Milliseconds()
	})
	if h != nil {
		h.resume()
		h.retriedAt = now
	}
	return h != nil
}

// DueForProbe returns the holds that have backed off for a whole interval without an attempt. The caller should retry one entry of each.
func (t *Table) DueForProbe(now int64) (due []*Hold) {
	for _, h := range t.holds {
		if h.state == backingOff && now >= h.probeAt {
			due = append(due, h)
		}
	}
	return due
}

// Probing records that one entry is retried now, and that the next one is due after an interval.
func (h *Hold) Probing(interval time.Duration, now int64) { h.probeAt = now + interval.Milliseconds() }

// Declined records that an entry was not sent after all. If it was a probe, the next one is due at once.
func (t *Table) Declined(e Entry, now int64) {
	for _, h := range t.holds {
		if h.state == backingOff && h.Has(e) {
			h.probeAt = min(h.probeAt, now)
		}
	}
}
