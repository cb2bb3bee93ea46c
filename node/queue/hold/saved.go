package hold

import (
	"cmp"
	"maps"
	"slices"
)

// maxSavedEntries bounds the entries that a saved hold names. The others join the hold again with their next attempt.
const maxSavedEntries = 1000

// Saved is the part of a table that survives a restart. It shares nothing that changes with the table. The types of its fields
// are stored as JSON, so their exported names must stay.
type Saved struct {
	ExtendedUntil map[string]int64
	Holds         []SavedHold
	Streaks       map[string]Streak
}

// SavedHold is a hold as it survives a restart.
type SavedHold struct {
	Alarm
	Held       []Entry
	BackingOff bool `json:"Resting"`
}

// Save leaves out the holds of refused connections, because the first connection after a restart begins them again.
func (t *Table) Save() Saved {
	all := Saved{ExtendedUntil: maps.Clone(t.extendedUntil), Streaks: make(map[string]Streak, len(t.streaks))}
	for _, h := range t.holds {
		if h.state == refusingConnections {
			continue
		}
		saved := SavedHold{Alarm: h.alarm, BackingOff: h.state == backingOff}
		for e := range h.entries {
			if saved.Held = append(saved.Held, e); len(saved.Held) == maxSavedEntries {
				break
			}
		}
		slices.SortFunc(saved.Held, func(a, b Entry) int { return cmp.Or(a.Message.Compare(b.Message), cmp.Compare(a.Queue, b.Queue)) })
		all.Holds = append(all.Holds, saved)
	}
	for key, k := range t.streaks {
		all.Streaks[key] = k.clone()
	}
	return all
}

// Restore takes over the holds of an earlier process, without announcing them again. quiet stands for [Host].Quiet.
func (t *Table) Restore(all Saved, quiet, now int64) {
	for connector, until := range all.ExtendedUntil {
		t.extendedUntil[connector] = min(until, now+Lifetime.Milliseconds())
	}
	for _, saved := range all.Holds {
		h := newHold(saved.Alarm)
		h.state, h.messagesUntil = refusingMessages, now+quiet
		if saved.BackingOff {
			h.state = backingOff
		}
		for _, e := range saved.Held {
			h.entries[e] = struct{}{}
		}
		t.holds = append(t.holds, h)
	}
	for key, k := range all.Streaks {
		k = k.clone()
		for _, n := range k.counts() { // Serial numbers start again in each process.
			n.Ended.serial = 0
			for i := range n.Refused {
				n.Refused[i].serial = 0
			}
		}
		if k.Last > now {
			k.shift(now - k.Last)
		}
		t.streaks[key] = &k
	}
}
