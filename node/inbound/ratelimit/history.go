package ratelimit

import (
	"slices"
	"time"
)

// history is the mail of one sender, oldest first. Older mail is merged into longer spans, so that
// a week takes a few hundred spans however much was sent.
type history []span

// span is the mail between two moments. All of it counts until its last moment has left a period,
// so merging never lets more mail pass.
type span struct {
	first, last          time.Duration
	messages, recipients int32
}

// A span is no longer than its age divided by precision, or than shortestSpan. Mail therefore counts
// for at most a sixteenth longer than a period.
const (
	precision    = 16
	shortestSpan = time.Second / precision
)

// since returns the mail that was sent after a moment.
func (h history) since(from time.Duration) (a Amount) {
	for _, s := range slices.Backward(h) {
		if s.last <= from {
			break
		}
		a = a.plus(Amount{int(s.messages), int(s.recipients)})
	}
	return a
}

// add appends mail, merges spans, and drops those that are older than keep.
func (h history) add(a Amount, now, keep time.Duration) history {
	if len(h) > 0 {
		now = max(now, h[len(h)-1].last) // callers read the clock before they get the lock
	}
	h = append(h, span{now, now, int32(a.Messages), int32(a.Recipients)})
	merged := h[:0]
	for _, s := range h {
		switch age, n := now-s.last, len(merged); {
		case age >= keep:
		case n > 0 && s.last-merged[n-1].first <= max(age/precision, shortestSpan):
			p := &merged[n-1]
			p.last = s.last
			p.messages = p.messages + s.messages
			p.recipients = p.recipients + s.recipients
		default:
			merged = append(merged, s)
		}
	}
	return merged
}
