package webhook

import (
	"cmp"
	"container/heap"
	"net/http"
	"slices"
	"time"

	"github.com/postroad/postroad/node/httppost"
)

const (
	// MaxBacklog is the number of events that a node keeps for one webhook. Further events are dropped.
	MaxBacklog = 500_000
	// tightBacklog replaces MaxBacklog while the disk is short of space, so that events do not take the room of mail.
	tightBacklog = 10_000
	// maxRefused is how long an event is offered after its first refusal. The time in which the receiver is away does not count.
	maxRefused = 72 * time.Hour
	// oldestEvery is the least time between two searches for the oldest event, which read the whole backlog.
	oldestEvery = 10 * time.Second

	// parallel is the number of requests that are open at once while the receiver works.
	parallel = 8
	// An event that has failed waits from firstRetry, doubling to lastRetry.
	firstRetry, lastRetry = 2 * time.Second, 10 * time.Minute
	// A receiver that is away gets one request at a time, with pauses from firstPause, doubling to lastPause.
	firstPause, lastPause = time.Second, 30 * time.Second
	// refusalPause follows each refusal in a row of them. It is short, because good events may wait behind many bad ones.
	refusalPause = 100 * time.Millisecond
)

// entry is an event that waits.
type entry struct {
	key          eventKey
	due          int64 // Unix ms
	tries        int32
	firstRefused uint32 // by backlog.presence; 0: never
}

// byDue is a heap of entries.
type byDue []entry

func (h byDue) Len() int           { return len(h) }
func (h byDue) Less(i, j int) bool { return h[i].due < h[j].due }
func (h byDue) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *byDue) Push(e any)        { *h = append(*h, e.(entry)) }
func (h *byDue) Pop() any {
	last := len(*h) - 1
	e := (*h)[last]
	*h = (*h)[:last]
	return e
}

// backlog decides which event of a webhook is sent when. It does no I/O and has no clock.
type backlog struct {
	waiting byDue
	open    []entry // being sent

	failures    int // in a row
	pause       time.Duration
	pausedUntil time.Time
	// failingSince is zero while the receiver works. It stays zero if the receiver only refuses again what it has refused before.
	failingSince time.Time
	lastFailure  *httppost.Error

	absence time.Duration // how long the receiver has been away in all
	awayAt  time.Time     // of the last answer, if that said that the receiver is away

	oldestEvent, oldestFound time.Time
}

func (b *backlog) len() int { return len(b.waiting) + len(b.open) }

func (b *backlog) add(k eventKey, now time.Time) {
	heap.Push(&b.waiting, entry{key: k, due: min(k.time().UnixMilli(), now.UnixMilli())})
}

// next opens the entry that is to be sent now. If there is none, wait says when to ask again.
func (b *backlog) next(now time.Time) (e entry, ok bool, wait time.Duration) {
	throttled := len(b.open) > 0 && b.failures >= parallel
	if len(b.waiting) == 0 || len(b.open) >= parallel || throttled {
		return e, false, time.Hour
	}
	// A longer wait than any that was set means that the clock was put back.
	if wait = max(time.UnixMilli(b.waiting[0].due).Sub(now), b.pausedUntil.Sub(now)); wait > 0 && wait <= lastRetry {
		return e, false, wait
	}
	e = heap.Pop(&b.waiting).(entry)
	b.open = append(b.open, e)
	return e, true, 0
}

// close ends the attempt for an entry.
func (b *backlog) close(e entry) {
	i := slices.Index(b.open, e)
	b.open = slices.Delete(b.open, i, i+1)
	if b.len() == 0 {
		b.waiting = nil
		b.failingSince = time.Time{}
		b.lastFailure = nil
		b.oldestEvent = time.Time{}
	}
}

// worked ends the pauses of the receiver.
func (b *backlog) worked() {
	b.failures = 0
	b.pause = 0
	b.pausedUntil = time.Time{}
	b.failingSince = time.Time{}
	b.awayAt = time.Time{}
}

// presence takes note of a failure, and returns the seconds of a clock that stands still while the receiver is away.
func (b *backlog) presence(why *httppost.Error, now time.Time) uint32 {
	if !b.awayAt.IsZero() {
		b.absence += now.Sub(b.awayAt)
	}
	b.awayAt = (time.Time{})
	if away(why) {
		b.awayAt = now
	}
	return uint32(now.Add(-b.absence).Unix())
}

// failed puts an entry back, and reports whether it is given up instead.
func (b *backlog) failed(e entry, why *httppost.Error, now time.Time) (givenUp bool) {
	b.failures = b.failures + 1
	b.lastFailure = why
	if b.failingSince.IsZero() && (away(why) || e.tries == 0) {
		b.failingSince = now
	}
	if !now.Before(b.pausedUntil) { // requests that fail together count once
		b.pausedUntil = now.Add(b.pauseAfter(why))
	}
	again := entry{e.key, now.Add(min(firstRetry<<min(e.tries, 20), lastRetry)).UnixMilli(), e.tries + 1, e.firstRefused}
	at := b.presence(why, now)
	if !away(why) {
		again.firstRefused = cmp.Or(e.firstRefused, at)
		givenUp = time.Duration(int32(at-again.firstRefused))*time.Second > maxRefused
	}
	if !givenUp {
		heap.Push(&b.waiting, again)
	}
	b.close(e)
	return givenUp
}

func (b *backlog) pauseAfter(why *httppost.Error) time.Duration {
	switch {
	case away(why):
		b.pause = min(max(2*b.pause, firstPause), lastPause)
		return min(max(b.pause, why.RetryAfter), lastRetry)
	case b.failures >= parallel:
		return refusalPause
	}
	return 0
}

// away reports whether a failure is about the receiver as a whole, and not about one event.
func away(e *httppost.Error) bool {
	return slices.Contains([]int{0, http.StatusGone, http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable,
		http.StatusGatewayTimeout}, e.Status)
}

// retryNow makes all events due, for a webhook that was changed or has passed a test.
func (b *backlog) retryNow(now time.Time) {
	b.failures = 0
	b.pause = 0
	b.pausedUntil = time.Time{}
	for i, e := range b.waiting {
		b.waiting[i].due = min(e.key.time().UnixMilli(), now.UnixMilli())
	}
	heap.Init(&b.waiting)
}

// oldest returns the time of the oldest event, or the zero time. That event may have left since the last search.
func (b *backlog) oldest(now time.Time) (t time.Time) {
	if !b.oldestEvent.IsZero() && now.Sub(b.oldestFound) < oldestEvery {
		return b.oldestEvent
	}
	for _, list := range [][]entry{b.waiting, b.open} {
		for _, e := range list {
			if at := e.key.time(); t.IsZero() || at.Before(t) {
				t = at
			}
		}
	}
	b.oldestEvent, b.oldestFound = t, now
	return t
}
