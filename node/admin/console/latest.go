package console

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/admin/view"
)

// grace is how long a live page waits for an answer before it shows the one before.
const grace = 200 * time.Millisecond

// reading is the last complete answer to a question that is asked again and again.
type reading[T any] struct {
	Value  T
	Err    error
	At     time.Time // zero until the first answer has come
	Asking bool      // a newer answer is on its way
}

// inquiry is the state of one question of [latest].
type inquiry struct {
	last     answer
	began    time.Time
	wanted   time.Time     // when a page last read it
	done     chan struct{} // nil unless a question is under way
	outdated bool          // somebody has changed something since the question was asked
}

// latest is [share] for a question that goes to all nodes, and so takes seconds if one of them hangs.
// It asks in the background if the last answer is older than age. The function that it returns waits
// until [grace] after the question began, and then gives the newest answer that there is. A page
// starts all its questions before it reads the first.
func latest[T any](r *request, key string, age time.Duration, ask func(*request) (T, error)) func() reading[T] {
	s := r.shared
	key = string(r.who.Role) + " " + key
	s.mu.Lock()
	defer s.mu.Unlock()
	// An answer that nobody has wanted for a minute would mislead the next person who looks.
	maps.DeleteFunc(s.inquiries, func(_ string, q *inquiry) bool {
		return q.done == nil && time.Since(q.wanted) > time.Minute
	})
	q := s.inquiries[key]
	if q == nil {
		q = &inquiry{}
		if len(s.inquiries) < maxAnswers {
			s.inquiries[key] = q
		}
	}
	q.wanted = time.Now()
	if q.done == nil && (q.outdated || time.Since(q.last.at) > age) {
		q.began = time.Now()
		q.done = make(chan struct{})
		q.outdated = false
		ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), time.Minute)
		go func(r *request) {
			defer cancel()
			value, err := survive(r, ask)
			s.mu.Lock()
			defer s.mu.Unlock()
			close(q.done)
			q.last = answer{value: value, err: err, at: time.Now()}
			q.done = nil
		}(r.within(ctx))
	}
	done := q.done
	until := q.began.Add(grace)
	return func() reading[T] {
		if done != nil {
			select {
			case <-done:
			case <-time.After(time.Until(until)):
			}
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		value, _ := q.last.value.(T)
		return reading[T]{value, q.last.err, q.last.at, q.done != nil}
	}
}

// silence names the nodes that did not answer one of several questions, each once, for [content.missing].
func silence(missing ...map[string]string) (lines []string) {
	const most = 5
	all := map[string]string{}
	for _, m := range missing {
		maps.Copy(all, m)
	}
	if note, cut := all[client.NoRoom]; cut {
		lines = append(lines, note)
		delete(all, client.NoRoom)
	}
	names := slices.Sorted(maps.Keys(all))
	if len(names) > most {
		return append(lines, "These nodes did not answer: "+view.Some(names, ", ")+".")
	}
	for _, name := range names {
		lines = append(lines, name+" did not answer ("+all[name]+").")
	}
	return lines
}
