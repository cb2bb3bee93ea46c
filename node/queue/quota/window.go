package quota

import (
	"slices"
	"time"
)

const minute, day = int64(time.Minute / time.Millisecond), 24 * 60 * minute

// Use is an amount of mail that was sent with an account, and the time of its last message (Unix ms).
type Use struct {
	At                   int64
	Messages, Recipients int
}

func (u Use) Plus(o Use) Use {
	return Use{max(u.At, o.At), u.Messages + o.Messages, u.Recipients + o.Recipients}
}

// Uses are the entries of a sliding window, the oldest first.
type Uses []Use

// Neighbouring uses are merged into the later one, so that a window has a bounded number of
// entries. Mail therefore leaves a window late by up to one of these times (ms), and never early.
const (
	MinuteGrain = 1000
	DayGrain    = 10 * minute
	// MaxUses is the most entries that a window has.
	MaxUses = int(day/DayGrain) + 2
)

// With adds a use, and drops the entries that are older than length.
func (w Uses) With(u Use, length, grain int64) Uses {
	w = slices.DeleteFunc(w, func(old Use) bool { return old.At+length < u.At })
	switch n := len(w); {
	case u.Messages == 0:
	case n > 0 && w[n-1].At/grain >= u.At/grain:
		w[n-1] = w[n-1].Plus(u)
	default:
		w = append(w, u)
	}
	return w
}

// Since sums up the entries from a time on.
func (w Uses) Since(from int64) (sum Use) {
	for i := len(w) - 1; i >= 0 && w[i].At >= from; i-- {
		sum = sum.Plus(w[i])
	}
	return sum
}

// Shift moves all entries by so many ms, but none beyond now.
func (w Uses) Shift(by, now int64) {
	for i := range w {
		w[i].At = min(w[i].At+by, now)
	}
}
