package examine

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/outbound/deliver"
)

// A session with smart hosts has the timeouts of mail, which are longer than any command waits. So it runs in the background.

const (
	// longestSession is only a safety net, because each step has its own timeout.
	longestSession = 30 * time.Minute
	// reportMargin is the part of a check's time that is kept for its findings.
	reportMargin = 200 * time.Millisecond
)

// session is one test of the hosts of a target.
type session struct {
	cancel context.CancelFunc
	done   chan struct{}

	mu  sync.Mutex
	try smartHostTry
}

// state returns the answers so far.
func (s *session) state() smartHostTry {
	s.mu.Lock()
	defer s.mu.Unlock()
	try := s.try
	try.answers = slices.Clone(try.answers)
	return try
}

func (s *session) update(change func(*smartHostTry)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&s.try)
}

// await returns the answers when the session has ended, or shortly before the deadline of ctx.
func (s *session) await(ctx context.Context) smartHostTry {
	if end, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, end.Add(-reportMargin))
		defer cancel()
	}
	select {
	case <-s.done:
	case <-ctx.Done():
		s.update(func(try *smartHostTry) { try.slow = true })
	}
	return s.state()
}

// sessions has the running sessions, by the key of their hop. The zero value is ready for use.
type sessions struct {
	mu  sync.Mutex
	all map[string]*session
}

func (ss *sessions) runs(t target, fingerprint string) bool {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	s := ss.all[t.key()]
	return s != nil && s.state().fingerprint == fingerprint
}

// join returns the running session with a target, or starts one. A session with an outdated secret is cancelled.
func (ss *sessions) join(ctx context.Context, t target, fingerprint string, run func(context.Context, *session)) *session {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	key := t.key()
	if s := ss.all[key]; s != nil {
		if s.state().fingerprint == fingerprint {
			return s
		}
		s.cancel()
	}
	s := &session{done: make(chan struct{}), try: smartHostTry{fingerprint: fingerprint, began: time.Now()}}
	for _, host := range t.hop.Hosts {
		s.try.answers = append(s.try.answers, doctor.HostAnswer{Host: host, Code: doctor.Pending})
	}
	ctx, s.cancel = context.WithCancel(ctx)
	if ss.all == nil {
		ss.all = map[string]*session{}
	}
	ss.all[key] = s
	go func() {
		defer close(s.done)
		defer s.cancel()
		run(ctx, s)
		ss.mu.Lock()
		defer ss.mu.Unlock()
		if ss.all[key] == s {
			delete(ss.all, key)
		}
	}()
	return s
}

// try has a session with the smart hosts of a target, unless they have refused the same secret lately. It waits as long as ctx
// allows. Only the end of running breaks the session off.
func (w *world) try(ctx, running context.Context, t target, fingerprint string) (_ smartHostTry, remembered bool) {
	if r := w.refusals.recall(w.Host.Data, fingerprint, time.Now()); r.Answers != nil {
		w.tries.note(t, smartHostTry{fingerprint: fingerprint, began: r.At, at: r.At, answers: r.Answers, refused: true})
		if last, known := w.lastTry(t, fingerprint); known && last.refused {
			return last, true
		}
	}
	return w.sessions.join(running, t, fingerprint, func(ctx context.Context, s *session) { w.converse(ctx, t, s) }).await(ctx), false
}

// converse runs a session and remembers its result. If ctx ends, the errors say nothing about the hosts and are dropped.
func (w *world) converse(ctx context.Context, t target, s *session) {
	limited, cancel := context.WithTimeout(ctx, longestSession)
	defer cancel()
	w.Stages.Agent.CheckEachFunc(limited, t.hop, func(i int, c deliver.Checked) {
		if ctx.Err() != nil {
			return
		}
		answer := w.answerOf(limited, t.hop, i, c)
		s.update(func(try *smartHostTry) {
			try.answers[i] = answer
			try.refused = try.refused || c.Failed == deliver.PhaseAuth && c.Outcome.Reply != nil
		})
	})
	if ctx.Err() != nil {
		return
	}
	try := s.state()
	try.at = time.Now()
	if try.refused {
		w.refusals.keep(w.Host.Data, try.fingerprint, refusal{At: try.at, Answers: try.answers})
	} else {
		w.refusals.forget(w.Host.Data, try.fingerprint)
	}
	w.tries.note(t, try)
}
