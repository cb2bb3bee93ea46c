package deliver

import (
	"context"
	"errors"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/budget"
	"github.com/postroad/postroad/node/mail"
)

// maxRecipients of one SMTP transaction where the peer declares no limit: what
// every host must take (RFC 5321 section 4.5.3.1.8).
const maxRecipients = 100

// session runs transactions over one connection. The writer's side is in writer.go and the reader's in
// reader.go. This file has what both share.
type session struct {
	agent *Agent
	peer  *peer
	feed  mail.Feed
	lmtp  bool
	ctx   context.Context // ends when the connection is given up

	// Only the writer uses these fields.
	scratch  []byte
	steps    []expectation
	taken    int
	mails    int           // MAIL commands
	first    []*delivery   // to be sent before the feed is asked
	mustRset bool          // a transaction may be open at the peer
	reserved *budget.Claim // the memory for the delivery in hand

	midReply bool // only for the reader: a reply has begun

	mu           sync.Mutex
	changed      sync.Cond          // the reader made room or brought a reply that the writer waits for
	waiting      func() bool        // what the writer waits for; nil: it does not
	pending      []expectation      // replies to come, oldest first
	flights      []*flight          // the window: sent and not answered, oldest first
	octets       int64              // size of the flights
	unconfirmed  []unconfirmedReply // flights whose final reply may be misplaced; see takeQuit
	finished     int                // deliveries that ended with an answer to each recipient
	failed       *mail.Outcome      // why the session is over
	closing      bool               // QUIT was sent, or the peer said 421 with nothing in flight
	ours         bool               // the failure is this node's own, not the peer's
	refusedEarly bool               // content was refused before its end, so a stray reply may follow
	admitted     bool               // the peer has accepted a MAIL command
	signedOut    bool               // the peer has asked for a login after that
	draining     bool               // a write has failed; replies that have arrived are still read
	paced        bool               // the writer waits for bandwidth
	scanning     bool               // the writer waits for a filter, or for room to unpack
	gone         bool               // the reader has ended; no more replies will come
	carry        []*delivery        // deliveries for the next connection
	deadline     time.Time          // as set on the connection
	ready        []*delivery        // complete, to be reported outside mu
	lastAnswer   time.Time          // when the last flight was answered
	gauge        gauge
}

// unconfirmedReply is a flight with the outcome that it gets if its final reply proves to be in step.
type unconfirmedReply struct {
	f *flight
	o mail.Outcome
}

// unclear begins the text of the deferral for a message whose reply could not be confirmed.
const unclear = "the host may have taken the message, its answer was one to RCPT: "

// errClosed is why a session without a failure takes nothing more.
var errClosed = errors.New("the host has closed the idle connection")

// runSession sends the deliveries in first and then those of the feed, and closes the connection. It
// returns the deliveries that have to be carried over to another connection.
func (a *Agent) runSession(ctx context.Context, p *peer, feed mail.Feed, first []*delivery) ([]*delivery, error) {
	s := &session{agent: a, peer: p, feed: feed, first: first, lmtp: p.hop.Kind == mail.HopLMTP, ctx: ctx}
	s.changed.L = &s.mu
	_ = p.wire.SetDeadline(time.Time{})
	if a.unreliable.ambiguous.holds(p.at.address, a.opts.Clock()) {
		p.ext.pipelining = false
	}
	p.wire.beforeRead, p.wire.afterWrite = s.awaitReply, s.arm
	told := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(told)
		s.giveUp(context.Cause(ctx).Error())
	})

	var others sync.WaitGroup
	written := make(chan struct{})
	others.Go(s.read)
	others.Go(func() { s.watch(written) })
	s.write()
	close(written)
	_ = p.wire.Close()
	others.Wait()
	s.mu.Lock()
	if s.gauge.timer != nil {
		s.gauge.timer.Stop()
	}
	s.mu.Unlock()
	s.gauge.looks.Wait() // a look that has given up may still be reporting the mail
	if !stop() {
		<-told // it may still be reporting what it decided
	}
	return append(s.carry, s.first...), s.result()
}

// result returns the error for Serve, and notes whether the host was reliable. It is nil after a clean
// end, and after a failure of our own such as unreadable content.
func (s *session) result() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	at := s.peer.at.address
	if s.failed == nil {
		s.peer.tap.Closed("")
		s.agent.unreliable.unreached.forget(at)
		return nil
	}
	o := *s.failed
	s.peer.tap.Closed(o.Text)
	o.Remote = s.peer.remote
	o.At = s.agent.opts.Clock()
	s.agent.log.Info("connection_lost", zap.String("next_hop", s.peer.hop.Name), zap.String("remote", o.Remote),
		zap.Int("transactions", s.taken), zap.Int("finished", s.finished), zap.String("reason", o.Text))
	if s.ours {
		return nil
	}
	if s.finished == 0 {
		s.agent.unreliable.unreached.note(at, o.At)
	}
	return refuse(o)
}

// fail ends the session: everything in flight and undecided gets the outcome.
func (s *session) fail(o mail.Outcome) {
	s.mu.Lock()
	first := s.end(o)
	s.mu.Unlock()
	if first {
		_ = s.peer.wire.Close()
		s.report()
	}
}

// end is the part of fail that needs mu. The caller closes the connection and calls report. Only the first
// failure counts.
func (s *session) end(o mail.Outcome) (first bool) {
	if s.failed != nil {
		return false
	}
	s.failed = new(o)
	breached := o.Status == outOfStep && o.Reply == nil && len(s.flights) > 0
	if breached {
		s.revokeFailures(s.flights[0])
	}
	breachedWithChunks := breached && s.peer.ext.pipelining && s.peer.ext.chunking
	if len(s.unconfirmed) > 0 || breachedWithChunks {
		s.agent.unreliable.ambiguous.note(s.peer.at.address, s.agent.opts.Clock())
	}
	for _, d := range s.unconfirmed {
		s.revokeFailures(d.f)
		told := o
		told.Text, told.Unanswered = unclear+o.Text, true
		s.settle(d.f, told)
		s.answer(d.f)
	}
	for _, f := range s.flights {
		// A 421 says that the host has not taken the message, unless replies were out of step.
		o.Unanswered = f.end != 0 && (o.Reply == nil || len(s.unconfirmed) > 0)
		s.settle(f, o)
		s.answer(f)
	}
	s.flights = nil
	s.pending = nil
	s.octets = 0
	s.unconfirmed = nil
	s.changed.Broadcast()
	return true
}

// settle decides all of a flight's recipients that are not decided. mu is held.
func (s *session) settle(f *flight, o mail.Outcome) {
	now := s.agent.opts.Clock()
	for _, t := range f.open() {
		own := s.attributed(o)
		// The host sends no receipt that it was not asked for.
		if o.Result == mail.Delivered && f.d.t.Targets[t].Notify.WantsSuccess() && !f.plan.targets[t].Notify.WantsSuccess() {
			own.Relayed = true
		}
		f.d.decide(t, own, s.peer.remote, s.peer.protection, now)
	}
}

// attributed marks the refusal of a node. The queue cannot tell from the hop that a smart host or an MX host is one.
func (s *session) attributed(o mail.Outcome) mail.Outcome {
	if s.peer.node && o.Result != mail.Delivered {
		o.Via = mail.HopNode
	}
	return o
}

// answer marks a flight as answered, once. mu is held.
func (s *session) answer(f *flight) {
	if !f.answered {
		f.answered = true
		f.previous, f.answeredAt = s.lastAnswer, time.Now()
		s.lastAnswer = f.answeredAt
		s.part(f)
	}
}

// part counts down f.parts. When a delivery's last flight is complete, the delivery is queued for report,
// or for the next connection. mu is held.
func (s *session) part(f *flight) {
	if f.parts--; f.parts > 0 {
		return
	}
	s.noteTimes(f)
	if f.d.flights--; f.d.flights > 0 {
		return
	}
	if f.d.carried {
		s.carry = append(s.carry, f.d)
		return
	}
	s.ready = append(s.ready, f.d)
}

// report passes the complete deliveries to the feed. mu must not be held, because Feed.Done may block.
func (s *session) report() {
	s.mu.Lock()
	ready := s.ready
	s.ready = nil
	s.mu.Unlock()
	for _, d := range ready {
		s.feed.Done(d.t, d.outcomes)
	}
}

// complete takes an answered flight, always the oldest, out of the window. mu is held.
func (s *session) complete(f *flight) {
	s.leaveWindow(f)
	s.answer(f)
	s.finished++
}

func (s *session) leaveWindow(f *flight) {
	if len(s.flights) > 0 && s.flights[0] == f {
		s.flights[0] = nil
		s.flights = s.flights[1:]
		s.octets -= f.size
	}
}

// wake tells the writer when what it waits for has come. mu is held.
func (s *session) wake() {
	if s.waiting != nil && s.waiting() {
		s.changed.Signal()
	}
}

// retire ends the session cleanly. The peer has not handled the mail in flight, which is carried over to
// another connection. mu is held.
func (s *session) retire() {
	for _, f := range s.flights {
		f.d.carried = true
		s.answer(f)
	}
	s.flights = nil
	s.pending = nil
	s.octets = 0
	s.closing, s.gone = true, true
	s.changed.Broadcast()
}

// await blocks the writer until ok is true. ok is called with mu held. await returns false if the session
// has ended, so that nothing more is sent.
func (s *session) await(ok func() bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waiting = ok
	for s.failed == nil && !s.gone && !ok() {
		s.changed.Wait()
	}
	s.waiting = nil
	return s.failed == nil && !s.gone && ok()
}

func (s *session) healthy() bool {
	healthy, _ := s.state()
	return healthy
}

// state reports whether the session takes more mail, and whether replies are outstanding. It reads both
// under one lock. Otherwise a misplaced reply could arrive in between, and the writer would wait for mail
// instead of sending QUIT.
func (s *session) state() (healthy, expects bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.failed == nil && !s.closing && !s.refusedEarly && !s.signedOut && len(s.unconfirmed) == 0 && len(s.carry) == 0, len(s.flights) > 0
}

// awaitReply sets the deadline once for each reply, so that a peer cannot gain time by sending it octet by
// octet.
func (s *session) awaitReply() {
	if !s.midReply {
		s.midReply = true
		s.arm()
	}
}

// arm sets the read deadline for the oldest outstanding reply. It is also called after each write, so that
// the time to send a long message does not count. The deadline may be an eighth late, which saves setting
// the timer each time.
func (s *session) arm() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.draining {
		return
	}
	if len(s.pending) == 0 || s.paced {
		if !s.deadline.IsZero() {
			s.deadline = time.Time{}
			_ = s.peer.wire.SetReadDeadline(s.deadline)
		}
		return
	}
	limit := s.peer.limits.of(s.pending[0].step)
	if len(s.unconfirmed) > 0 {
		limit = max(limit, s.peer.limits.Mail) // mail depends on the answer to QUIT
	}
	at := time.Now().Add(limit)
	if late := s.deadline.Sub(at); late < 0 || late > limit/8 {
		s.deadline = at.Add(limit / 8)
		_ = s.peer.wire.SetReadDeadline(s.deadline)
	}
}
