package hold

import (
	"maps"
	"slices"

	"github.com/postroad/postroad/node/mail"
)

// state says what a smart host refuses, and so what tests it.
//
//	refusingConnections ── add ──▶ refusingMessages ── backOff ──▶ backingOff
//	                                                ◀── resume ───
type state uint8

const (
	// refusingConnections: no message has been refused, so the hold has no entries. The connector is down, and link state makes
	// the further attempts.
	refusingConnections state = iota
	// refusingMessages: each entry is retried at the usual intervals. A refused connection does not change that state.
	refusingMessages
	// backingOff: the entries share one attempt in each retry interval; see backoff.go.
	backingOff
)

// Hold is the mail that the smart hosts of one connector refuse for one cause.
type Hold struct {
	state   state
	alarm   Alarm // without its count of Messages
	entries map[Entry]struct{}
	// mailboxes has the mailbox of each refusal that names one. It may have entries that are no longer held.
	mailboxes map[Entry]string
	// exit is the connector, and backupOf the exit for which that was a backup itself, if any.
	exit, backupOf mail.GUID
	// messagesUntil is when the latest refusal of a message is outdated, and is 0 in refusingConnections. refusedUntil is the same
	// for any refusal or failed probe.
	messagesUntil, refusedUntil int64
	// In backingOff, one entry is tried at probeAt. retriedAt is when an accepted message last ended that state.
	probeAt, retriedAt int64
}

func newHold(a Alarm) *Hold { return &Hold{alarm: a, entries: map[Entry]struct{}{}} }

// renew records the latest refusal.
func (h *Hold) renew(host Host, r Refusal, reply string, now int64) {
	h.alarm.Refusal, h.alarm.Reply = r, reply
	h.exit, h.backupOf, h.refusedUntil = host.Connector, host.Around, now+host.Quiet
}

// add holds the entry that has met the latest refusal.
func (h *Hold) add(e Entry) {
	if h.state == refusingConnections {
		h.state = refusingMessages
	}
	h.entries[e], h.messagesUntil = struct{}{}, h.refusedUntil
	if h.alarm.mailbox == "" {
		return
	}
	maps.DeleteFunc(h.mailboxes, func(known Entry, _ string) bool { return !h.Has(known) })
	if h.mailboxes == nil {
		h.mailboxes = map[Entry]string{}
	}
	h.mailboxes[e] = h.alarm.mailbox
}

// Connector names the connector. It is empty for the smart host of a virtual server.
func (h *Hold) Connector() string { return h.alarm.Connector }

// Has reports whether an entry is held.
func (h *Hold) Has(e Entry) bool {
	_, held := h.entries[e]
	return held
}

// emptied reports whether the held mail has left, and none of it went to another bridgehead or connector.
func (h *Hold) emptied() bool {
	return h.state != refusingConnections && len(h.entries) == 0 && !h.bypassed()
}

// outdated reports whether nothing shows any more that the host refuses mail. Where attempts are rare, silence alone is no proof.
func (h *Hold) outdated(m Mail, now int64) bool {
	switch {
	case now < h.messagesUntil:
		return false
	case h.state == refusingMessages:
		return true
	case h.bypassed() && now < h.refusedUntil:
		return false
	}
	return !h.stopsAny(m)
}

// stops reports whether the hold is the reason why mail of a queue waits.
func (h *Hold) stops(q Queue) bool {
	if !OverConnector(q.Hop, h.alarm.Connector) {
		return false
	}
	if h.alarm.All {
		return true
	}
	for id := range q.Messages {
		if h.Has(Entry{q.Name, id}) {
			return true
		}
	}
	return false
}

func (h *Hold) stopsAny(m Mail) bool {
	return slices.ContainsFunc(m.QueuesOf(h.alarm.Connector), h.stops)
}

func (h *Hold) shift(by int64) {
	if h.state != refusingConnections {
		h.messagesUntil += by
	}
	h.refusedUntil += by
	h.probeAt, h.retriedAt = h.probeAt+by, h.retriedAt+by
}
