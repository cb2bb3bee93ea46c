package queue

import (
	"container/heap"
	"iter"
	"slices"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/schedule"
)

// stage is a step that a message passes before it has a plan. Operators see each stage as a queue.
type stage uint8

// Values of stage. stagePoison cannot be frozen as a whole.
const (
	stageSubmitted stage = iota
	stageReport
	stageDirectory
	stageRouting
	stagePoison
	stages
)

// id returns the ID of the stage's queue.
func (s stage) id() string {
	return [stages]string{schedule.IDPreSubmission, schedule.IDReports, schedule.IDDirectory, schedule.IDRouting, schedule.IDPoison}[s]
}

// stageNamed finds a stage by the ID of its queue.
func stageNamed(id string) (stage, bool) {
	for s := range stages {
		if s.id() == id {
			return s, true
		}
	}
	return 0, false
}

// IsStage reports whether a queue ID names a stage before routing.
func IsStage(id string) bool { _, ok := stageNamed(id); return ok }

// stageOf returns the first stage of a message.
func stageOf(env *mail.Envelope) stage {
	if isReport(env) {
		return stageReport
	}
	return stageSubmitted
}

// isReport reports whether a message counts as system mail. A probe does not, because it has to take the way of ordinary mail.
func isReport(env *mail.Envelope) bool { return env.System && !env.IsProbe() }

// stoppedMessages are the messages without a plan that an administrator froze, by their stage
// or one by one. It keeps their IDs only: a frozen stage may grow large.
type stoppedMessages struct {
	of     map[mail.ID]stage
	n      [stages]int
	oldest [stages]mail.ID // the least ID; zero if it must be searched for, or n is 0

	frozen [stages]bool
	one    map[mail.ID]struct{} // messages frozen one by one, even if not yet in of
}

func newStoppedMessages() stoppedMessages {
	return stoppedMessages{of: map[mail.ID]stage{}, one: map[mail.ID]struct{}{}}
}

func (w *stoppedMessages) has(id mail.ID) bool { _, ok := w.of[id]; return ok }

// stops reports whether a message may not go through a stage.
func (w *stoppedMessages) stops(id mail.ID, s stage) bool {
	if w.frozen[s] {
		return true
	}
	_, one := w.one[id]
	return one
}

func (w *stoppedMessages) put(id mail.ID, s stage) {
	w.drop(id)
	w.of[id] = s
	if w.n[s]++; w.n[s] == 1 || !w.oldest[s].IsZero() && id.Compare(w.oldest[s]) < 0 {
		w.oldest[s] = id
	}
}

func (w *stoppedMessages) drop(id mail.ID) {
	s, ok := w.of[id]
	if !ok {
		return
	}
	delete(w.of, id)
	w.n[s]--
	if w.oldest[s] == id {
		w.oldest[s] = mail.ID{}
	}
}

// first is the oldest message of a stage, zero if there is none.
func (w *stoppedMessages) first(s stage) mail.ID {
	if w.n[s] > 0 && w.oldest[s].IsZero() {
		for id, at := range w.of {
			if at == s && (w.oldest[s].IsZero() || id.Compare(w.oldest[s]) < 0) {
				w.oldest[s] = id
			}
		}
	}
	return w.oldest[s]
}

// claim reserves a message for an action, so that no worker plans it. If a worker or another action has the message, claim
// returns false and a channel that is closed when it is worth trying again.
func (in *intake) claim(id mail.ID) (ok bool, again <-chan struct{}) {
	in.mu.Lock()
	defer in.mu.Unlock()
	seq, known := in.known[id]
	if _, working := in.working[id]; working || known && seq == claimed {
		if in.ended == nil {
			in.ended = make(chan struct{})
		}
		return false, in.ended
	}
	if known {
		in.stale++
	}
	in.known[id] = claimed
	in.sweep()
	return true, nil
}

// unclaim ends a claim. Unless the message is gone, it becomes ready again, or waits at stage s if it is frozen.
func (in *intake) unclaim(id mail.ID, s stage, gone bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	defer pace.Wake(in.work)
	in.atRest(id)
	switch {
	case gone:
		delete(in.known, id)
		in.stopped.drop(id)
	case in.stopped.stops(id, s):
		delete(in.known, id)
		in.stopped.put(id, s)
	default:
		in.stopped.drop(id)
		in.stand(item{id: id})
	}
}

// gate parks a message at a stage if the message or the stage is frozen, and reports whether it did.
func (in *intake) gate(id mail.ID, s stage) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	if !in.stopped.stops(id, s) {
		return false
	}
	in.end(id)
	in.stopped.put(id, s)
	return true
}

// freeze freezes the stages with these queue IDs.
func (in *intake) freeze(ids iter.Seq[string]) {
	in.mu.Lock()
	defer in.mu.Unlock()
	for id := range ids {
		if s, ok := stageNamed(id); ok {
			in.stopped.frozen[s] = true
		}
	}
}

// freezeOne freezes or thaws a single message, whatever its stage.
func (in *intake) freezeOne(id mail.ID, frozen bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if frozen {
		in.stopped.one[id] = struct{}{}
	} else {
		delete(in.stopped.one, id)
	}
}

// open thaws a stage, and releases its messages unless they are frozen one by one.
func (in *intake) open(s stage) {
	in.mu.Lock()
	defer in.mu.Unlock()
	defer pace.Wake(in.work)
	in.stopped.frozen[s] = false
	for id, at := range in.stopped.of {
		if _, inHand := in.known[id]; at != s || inHand || in.stopped.stops(id, s) {
			continue
		}
		in.stopped.drop(id)
		if len(in.known) >= in.limit {
			in.spilled = true // it will be read from the spool later
			continue
		}
		in.stand(item{id: id})
	}
}

// sweep removes the stale items when there are many.
func (in *intake) sweep() {
	if in.stale < 1000 || 2*in.stale < len(in.ready)-in.head+len(in.later) {
		return
	}
	kept := in.ready[:0]
	for _, it := range in.ready[in.head:] {
		if in.current(it) {
			kept = append(kept, it)
		}
	}
	clear(in.ready[len(kept):])
	in.ready = kept
	in.head = 0
	in.stale = 0
	in.slow.items = slices.DeleteFunc(in.slow.items, func(it item) bool { return !in.current(it) })
	put := in.later[:0]
	for _, it := range in.later {
		if in.current(it) {
			put = append(put, it)
		}
	}
	clear(in.later[len(put):])
	in.later = put
	// Removing items breaks the heap order.
	heap.Init(&in.later)
}
