package deliver

import (
	"sync"
	"time"

	"github.com/postroad/postroad/node/mail"
)

// Writes do not show how far a transfer has come, because the kernel buffers megabytes. So while mail is in flight, a
// session asks the kernel at intervals how much the host has acknowledged, and tells the watcher of the oldest message.
const progressEvery = 250 * time.Millisecond

// gauge is what a session remembers between two such looks. It is guarded by session.mu.
type gauge struct {
	timer   *time.Timer
	running bool
	looks   sync.WaitGroup // the looks that have found mail in flight
	flow    flow
	at      time.Time // of flow; zero before the first look of a run
	// told is the flow at the last report of the line, which was at toldAt.
	told   flow
	toldAt time.Time
}

// gaugeSoon makes sure that a look is due. mu is held.
func (s *session) gaugeSoon() {
	g := &s.gauge
	switch {
	case g.running:
	case g.timer == nil:
		g.timer = time.AfterFunc(progressEvery, s.reportProgress)
	default:
		g.timer.Reset(progressEvery)
	}
	g.running = true
}

func (s *session) reportProgress() {
	s.mu.Lock()
	s.gauge.running = false
	if len(s.flights) == 0 {
		s.gauge.at = time.Time{}
		s.mu.Unlock()
		return
	}
	f := s.flights[0]
	p := s.progressOf(f, time.Now())
	s.gaugeSoon()
	s.gauge.looks.Add(1)
	defer s.gauge.looks.Done()
	s.mu.Unlock()
	if w := f.d.t.Watcher; w != nil && w.Progressed(p) {
		s.giveUp("the transfer makes no progress, and the mail has a better route")
	}
}

// giveUp breaks the connection. It is this node's own decision, so the status is "no answer", and no message is blamed.
func (s *session) giveUp(why string) {
	s.mu.Lock()
	first := s.end(mail.Defer(mail.StatusNoAnswer, "the connection was given up: "+why))
	s.mu.Unlock()
	if first {
		abort(s.peer.socket)
		s.report()
	}
}

// line returns what TCP has seen since the last call. mu is held.
func (g *gauge) line(now flow, at time.Time) mail.Line {
	l := now.since(g.told)
	if l.Sent > 0 {
		g.told = now
	}
	g.toldAt = at
	return l
}

// progressOf measures the oldest flight. Without TCP, as over a Unix socket, all that was written counts as acknowledged. mu is held.
func (s *session) progressOf(f *flight, now time.Time) mail.TransferProgress {
	g := &s.gauge
	written := s.peer.wire.written.Load() // before the kernel is asked, so that a write in between does not count as arrived
	flow, _ := s.agent.flowOf(s.peer.socket)
	arrived := written - flow.queued
	acked := arrived - f.start
	p := mail.TransferProgress{Message: f.d.t.Envelope.ID, Size: f.size, Unacked: flow.inFlight, Resumable: f.resumable, Line: g.line(flow, now)}
	pastGap := !g.at.IsZero() && flow.delivered != g.flow.delivered && flow.inFlight && f.inContent
	if !g.at.IsZero() && flow.acked > g.flow.acked {
		more := int64(flow.acked - g.flow.acked)
		if f.looked {
			acked = max(acked, f.acked+more) // a long write is not counted until it returns
		}
		if flow.queued > more && g.flow.queued > more {
			p.Rate = int64(float64(more) / now.Sub(g.at).Seconds())
		}
	}
	g.flow, g.at = flow, now
	p.Moved = acked > f.acked || f.replied || pastGap || s.paced && flow.queued == 0
	f.acked, f.looked, f.replied = max(f.acked, acked), true, false
	p.Acked = min(f.offset+f.acked, f.size)
	p.Ended = f.end != 0 && written-flow.unsent >= f.end // it may lack only its acknowledgement
	switch {
	case f.end != 0 && arrived >= f.end:
		p.Awaits, p.Ended, p.Unacked = stepEnd.String(), true, false
	case !f.inContent && len(s.pending) > 0:
		p.Awaits = s.pending[0].step.String()
	case f.end != 0 && f.size > writeBuffer:
		f.sent = now // the kernel is still sending
	}
	return p
}

// contentBegins and contentEnds mark the writing of a flight's content.
func (s *session) contentBegins(f *flight) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f.inContent = true
}

func (s *session) contentEnds(f *flight) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f.end, f.sent = s.position(), time.Now()
}

// noteTimes records a complete flight in the measures of its transaction. mu is held.
func (s *session) noteTimes(f *flight) {
	t := f.d.t.Transfer
	if t == nil || f.began.IsZero() {
		return
	}
	t.Split = !t.Began.IsZero() || f.offset > 0
	if t.Began.IsZero() {
		t.Began = f.began
	}
	t.Sent, t.Answered, t.Previous = f.sent, f.answeredAt, f.previous
	if f.sent.IsZero() { // it was refused before its content
		t.Sent = f.began
	} else if f.sent.After(f.answeredAt) {
		t.Sent = f.answeredAt
	}
	if f.answeredAt.Sub(s.gauge.toldAt) >= progressEvery {
		flow, _ := s.agent.flowOf(s.peer.socket)
		t.Line = s.gauge.line(flow, f.answeredAt)
	}
	t.RoundTrip, t.Depth, t.Node = s.peer.roundTrip, s.depth(), s.peer.node
}

// depth is how many flights the session may have under way. A break can duplicate each message whose final reply is outstanding, and
// only a node recognises a repeat. Without BDAT, a second flight gets no further than DATA before that reply. mu is held.
func (s *session) depth() int {
	switch ext := &s.peer.ext; {
	case ext.pipelining && ext.chunking && s.peer.node:
		return s.agent.opts.Window
	case ext.pipelining && !ext.chunking:
		return min(2, s.agent.opts.Window)
	}
	return 1
}
