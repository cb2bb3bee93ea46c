package console

import (
	"context"
	"crypto/cipher"
	"fmt"
	"maps"
	"runtime/debug"
	"sync"
	"time"
)

// shared holds recent answers, so that twenty open consoles cost the node little more than one.
type shared struct {
	mu        sync.Mutex
	answers   map[string]*answer
	inquiries map[string]*inquiry
	probes    probeRun
	seal      cipher.AEAD // for the passwords in forms
}

type answer struct {
	done  chan struct{}
	value any
	err   error
	at    time.Time     // when it was complete; zero until then
	keep  time.Duration // for how long somebody may want it
}

// maxAnswers bounds the memory that people can fill by asking for many different pages.
const maxAnswers = 256

func newShared() *shared {
	return &shared{answers: map[string]*answer{}, inquiries: map[string]*inquiry{}, seal: newSeal()}
}

// share returns the answer that a person of the same role got for key within the last age, or
// else asks. People who ask at the same time share one question. The caller must not change the
// answer. An error is not kept.
func share[T any](r *request, key string, age time.Duration, ask func(*request) (T, error)) (value T, err error) {
	s := r.shared
	key = string(r.who.Role) + " " + key
	s.mu.Lock()
	a := s.answers[key]
	if a == nil || age == 0 || a.unusable(age) {
		a = &answer{done: make(chan struct{}), keep: max(age, live)}
		maps.DeleteFunc(s.answers, func(_ string, old *answer) bool { return !old.at.IsZero() && time.Since(old.at) > old.keep })
		if len(s.answers) < maxAnswers {
			s.answers[key] = a
		}
		// The question outlives the browser that asked first, because others may wait for it.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), time.Minute)
		go func(r *request) {
			defer cancel()
			a.value, a.err = survive(r, ask)
			s.mu.Lock()
			a.at = time.Now()
			s.mu.Unlock()
			close(a.done)
		}(r.within(ctx))
	}
	s.mu.Unlock()
	select {
	case <-a.done:
		return a.value.(T), a.err
	case <-r.Context().Done():
		return value, r.Context().Err()
	}
}

// unusable says whether an answer has arrived, and is an error or older than age. The caller holds the lock of the shared answers.
func (a *answer) unusable(age time.Duration) bool {
	if a.at.IsZero() {
		return false
	}
	return a.err != nil || time.Since(a.at) > age
}

// survive turns a panic into an error. net/http does that only for its own goroutines, and a fault
// in a page must not stop the node's mail.
func survive[T any](r *request, ask func(*request) (T, error)) (value T, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("the console has a fault; please report it: %v\n%s", p, debug.Stack())
		}
	}()
	return ask(r)
}

// forget drops all answers, because somebody has changed something.
func (s *shared) forget() {
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.answers)
	for _, q := range s.inquiries {
		q.outdated = true
	}
}
