package hold

import (
	"fmt"
	"slices"
	"strings"

	"github.com/postroad/postroad/node/mail"
)

// Alarm describes a hold to the operator.
type Alarm struct {
	Refusal
	Connector string // empty for the smart host of a virtual server
	Reply     string // the latest refusal, with the host's name
	Messages  int    // refused messages that are still queued
	HandedTo  string // the bridgehead that last took over held mail, if any
	// FailedOverTo is the connector, or the next hop without one, that carries all the mail meanwhile. It is empty while mail is held.
	FailedOverTo string `json:",omitempty"`
	// Bounced counts the messages that the smart host's refusals have bounced between its last accepted message and the hold.
	// It is nil if that is not known, as for a hold that an older version or another bridgehead has begun.
	Bounced *int
}

func (h *Hold) describe() Alarm {
	a := h.alarm
	a.Messages, a.Text = len(h.entries), h.textForMailboxes()
	return a
}

// textForMailboxes names all mailboxes whose mail is held, in place of the last one that was refused.
func (h *Hold) textForMailboxes() string {
	const most = 5
	var all []string
	for e, address := range h.mailboxes {
		if h.Has(e) {
			all = append(all, address)
		}
	}
	if len(all) == 0 || h.alarm.mailbox == "" {
		return h.alarm.Text
	}
	slices.Sort(all)
	if all = slices.Compact(all); len(all) > most {
		all = append(all[:most], fmt.Sprintf("and %d more", len(all)-most))
	}
	return strings.TrimSuffix(h.alarm.Text, "("+h.alarm.mailbox+")") + "(" + strings.Join(all, ", ") + ")"
}

// Alarms describes all holds, the oldest first.
func (t *Table) Alarms(m Mail) (all []Alarm) {
	for _, h := range t.holds {
		a := h.describe()
		if h.bypassed() && h.stopsAny(m) { // mail is held here all the same
			a.FailedOverTo = ""
			if h.state == refusingConnections {
				a.HandedTo = ""
			}
		}
		all = append(all, a)
	}
	return all
}

// AlarmOf describes the hold that keeps mail of a queue, or returns nil. Refused connections are left out, because the error of
// the link explains them.
func (t *Table) AlarmOf(q Queue) *Alarm {
	return t.describeFirst(func(h *Hold) bool { return h.state != refusingConnections && h.stops(q) })
}

// FailedLoginOf describes the failed authentication that keeps mail of a queue, or returns nil.
func (t *Table) FailedLoginOf(q Queue) *Alarm {
	return t.describeFirst(func(h *Hold) bool { return h.alarm.Login && h.stops(q) })
}

func (t *Table) describeFirst(matches func(*Hold) bool) *Alarm {
	if h := t.first(matches); h != nil {
		return new(h.describe())
	}
	return nil
}

// HoldsBoth reports whether the smart host of a connector refuses two entries for the same cause.
func (t *Table) HoldsBoth(connector string, a, b Entry) bool {
	return slices.ContainsFunc(t.holds, func(h *Hold) bool {
		both := h.alarm.All || h.Has(a) && h.Has(b)
		return h.alarm.Connector == connector && h.state != refusingConnections && both
	})
}

// HeldBy lists the oldest messages of an alarm, at most limit of them.
func (t *Table) HeldBy(a Alarm, limit int) (ids []mail.ID) {
	h := t.find(a.Connector, a.Cause)
	if h == nil {
		return nil
	}
	for e := range h.entries {
		if i, known := slices.BinarySearchFunc(ids, e.Message, mail.ID.Compare); !known && i < limit {
			ids = slices.Insert(ids[:min(len(ids), limit-1)], i, e.Message)
		}
	}
	return ids
}
