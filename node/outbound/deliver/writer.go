package deliver

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/dialog"
)

// write sends transactions from the feed until the feed ends, the session fails, or the connection has
// reached its limit of messages. It then waits for the outstanding replies and quits.
func (s *session) write() {
	for s.healthy() && !s.spent() {
		if !s.room() || !s.healthy() {
			break
		}
		carried := len(s.first) > 0
		d := s.next()
		if d == nil {
			if !s.flush() || !s.waitForMail() {
				break
			}
			continue
		}
		if d.t.Redial && !carried {
			s.first = append(s.first, d)
			break
		}
		if d = s.filtered(d); d == nil {
			continue
		}
		s.taken++
		pacer := d.t.Pacer
		s.paceBy(pacer)
		s.submit(d)
		// With a bandwidth limit, mail should wait in its queue, where it can be frozen or overtaken, and
		// not in the write buffer.
		if pacer != nil && !s.flush() {
			break
		}
	}
	s.leave()
}

func (s *session) next() *delivery {
	if len(s.first) == 0 {
		if t := s.feed.Next(); t != nil {
			return newDelivery(t)
		}
		return nil
	}
	d := s.first[0]
	s.first = s.first[1:]
	d.carried = false
	d.untagged = d.tagRefused
	return d
}

// spent reports whether the connection may carry no more messages. Our own limit does not apply to nodes.
func (s *session) spent() bool {
	if until := s.peer.until; !until.IsZero() && s.taken > 0 && s.agent.opts.Clock().After(until) {
		return true
	}
	limit := s.peer.set.MaxTransactions
	return !s.peer.node && limit > 0 && s.taken >= limit || s.exhausted()
}

// exhausted says whether the peer declared that it takes no more MAIL (RFC 9422 section 4.1).
func (s *session) exhausted() bool { return s.peer.ext.mailMax > 0 && s.mails >= s.peer.ext.mailMax }

// room waits until the window has space for another transaction. After a full window it waits until half
// is free, so that writes stay large.
func (s *session) room() bool {
	o, window := &s.agent.opts, s.agent.opts.Window
	s.mu.Lock()
	if s.peer.ext.chunking {
		window = s.depth()
	}
	full := len(s.flights) >= window || s.octets >= o.WindowBytes
	s.mu.Unlock()
	if !full {
		return true
	}
	return s.flush() && s.await(func() bool { return len(s.flights) <= window/2 && s.octets <= o.WindowBytes/2 })
}

// leave drains the window and says QUIT.
func (s *session) leave() {
	if !s.flush() || !s.await(func() bool { return len(s.flights) == 0 }) {
		return
	}
	s.mu.Lock()
	gone := s.closing || s.refusedEarly
	s.closing = true
	s.mu.Unlock()
	if !gone && s.send([]byte("QUIT\r\n"), expectation{step: stepQuit}) && s.flush() {
		s.await(func() bool { return len(s.pending) == 0 })
	}
}

// submit sends one delivery, in as many flights as its recipients need. Flights that this connection no
// longer takes are carried over to another one.
func (s *session) submit(d *delivery) {
	defer s.release(d)
	groups := s.prepare(d)
	if len(groups) == 0 {
		s.feed.Done(d.t, d.outcomes)
		return
	}
	d.flights = len(groups)
	for i, g := range groups {
		pl := s.planOf(d, g[0])
		f := &flight{d: d, plan: pl, targets: g, size: pl.content.Size(), parts: 2}
		f.resumable = d.t.Long && s.peer.takesCheckpoints() && s.peer.ext.pipelining && s.peer.ext.chunking
		if s.exhausted() || s.transmit(f) != nil {
			s.carryRest(d, len(groups)-i)
			return
		}
		s.mu.Lock()
		s.part(f) // the writer has finished with the content
		s.mu.Unlock()
		s.report()
	}
}

// carryRest leaves the last flights of a delivery to another connection.
func (s *session) carryRest(d *delivery, flights int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	d.carried = true
	if d.flights -= flights; d.flights == 0 {
		s.carry = append(s.carry, d)
	}
}

// prepare decides the recipients that cannot be sent at all, and groups the rest.
func (s *session) prepare(d *delivery) [][]int {
	now := s.agent.opts.Clock()
	d.plan = s.agent.planOrRefusal(d.t, &s.peer.receiver, s.reserve)
	if r := d.plan.recoded; r != nil && d.plan.refusal == nil {
		s.agent.log.Info("message_converted", zap.Stringer("id", d.t.Envelope.ID), zap.String("next_hop", s.peer.hop.Name),
			zap.String("remote", s.peer.remote), zap.Int64("size", r.Size), zap.Bool("dkim_signed", r.Signed))
	}
	send := make([]int, 0, len(d.t.Targets))
	packed := []int(nil)
	for i := range d.t.Targets {
		if d.decided[i] {
			continue
		}
		pl := d.plan.of(i)
		o := pl.refusal
		if o == nil {
			o = pl.check(s.wireAddress(&pl.targets[i]))
		}
		switch {
		case o != nil:
			d.decide(i, *o, s.peer.remote, s.peer.protection, now)
		case pl == d.plan.packed:
			packed = append(packed, i)
		default:
			send = append(send, i)
		}
	}
	limit := cmp.Or(s.peer.ext.rcptMax, s.peer.set.MaxRecipients, maxRecipients)
	if s.lmtp {
		d.direct = d.countDirect()
	}
	var groups [][]int
	for _, sameCopy := range append(s.byOriginalTo(d, send), s.byOriginalTo(d, packed)...) {
		for _, part := range s.byDomains(d.plan.targets, sameCopy) {
			groups = slices.AppendSeq(groups, slices.Chunk(part, limit))
		}
	}
	return groups
}

// byDomains splits targets so that no part has more domains than the peer declared that it
// takes at a time (RFC 9422 section 4.3); the targets of a domain stay together.
func (s *session) byDomains(targets []mail.Target, send []int) [][]int {
	most := s.peer.ext.domainMax
	if most == 0 {
		return [][]int{send}
	}
	var parts [][]int
	number := map[string]int{}
	for _, i := range send {
		domain := mail.DomainKey(s.wireAddress(&targets[i]).Domain)
		n, known := number[domain]
		if !known {
			n = len(number)
			number[domain] = n
		}
		if n/most == len(parts) {
			parts = append(parts, nil)
		}
		parts[n/most] = append(parts[n/most], i)
	}
	return parts
}

func unreadable(err error) mail.Outcome {
	return mail.Defer(mail.Status{Class: 4, Subject: 3}, "the stored content cannot be read: "+err.Error())
}

// transmit sends one flight, and returns when all of it is written. The reader or a failure then answers
// it. An error says that the session had already ended cleanly, and nothing was sent.
func (s *session) transmit(f *flight) error {
	rc, err := f.plan.content.Open()
	if err != nil {
		s.failUnsent(f, unreadable(err))
		return nil
	}
	defer func() { _ = rc.Close() }()
	s.room()
	if failed, err := s.enter(f); err != nil {
		return err
	} else if failed != nil {
		s.failUnsent(f, *failed)
		return nil
	}
	switch ext := &s.peer.ext; {
	case ext.pipelining && ext.chunking:
		s.sendChunked(f, rc)
	case ext.pipelining:
		s.sendPipelined(f, rc)
	default:
		s.sendStepwise(f, rc)
	}
	return nil
}

// failUnsent gives an outcome to a flight that never entered the window.
func (s *session) failUnsent(f *flight, o mail.Outcome) {
	s.mu.Lock()
	s.settle(f, o)
	s.answer(f)
	s.mu.Unlock()
}

// enter puts the flight into the window, unless the session failed or is over.
func (s *session) enter(f *flight) (failed *mail.Outcome, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.failed != nil:
		return s.failed, nil
	case s.closing, s.refusedEarly:
		return nil, errClosed
	}
	s.flights = append(s.flights, f)
	s.octets += f.size
	s.mails++
	f.began, f.start = time.Now(), s.position()
	s.gaugeSoon()
	return nil, nil
}

// sendChunked writes the whole transaction without waiting. A peer that refuses
// MAIL or all recipients still consumes the chunk and refuses it too (RFC 3030
// section 2).
func (s *session) sendChunked(f *flight, rc io.Reader) {
	if f.size > streamed && !s.flush() {
		return
	}
	b := s.begin(f)
	b = s.appendEnvelope(b, f)
	goesOn := true
	if f.resumable {
		b, goesOn = s.appendCheckpoint(b, f, rc)
	} else if s.mayBeGone(f) || s.retriesOnReusedConnection(f) {
		goesOn, b = s.wantsContent(f, b), b[:0]
	}
	if !goesOn {
		return
	}
	b = fmt.Appendf(b, "BDAT %d LAST\r\n", f.size-f.offset)
	s.step(f, stepEnd, 0, int64(len(b))+f.size-f.offset)
	// RFC 3030 does not say that a refused chunk ends the transaction. A peer for
	// which it goes on would refuse the next MAIL and take the next recipients
	// under this sender; so each transaction begins with RSET.
	s.mustRset = true
	if s.flushSteps(b) {
		s.copyExact(f, rc)
	}
}

// wantsContent sends the envelope of a chunked flight, and reports whether the peer has accepted a recipient. If not, the flight is over.
func (s *session) wantsContent(f *flight, envelope []byte) bool {
	if !s.exchange(envelope) {
		return false
	}
	if f.refused || f.accepted == 0 {
		s.mustRset = true
		s.endEarly(f)
		return false
	}
	return true
}

// stillThere is how long after its last reply a host is taken to be reachable, unless its round trip is longer.
const stillThere = 100 * time.Millisecond

// mayBeGone reports whether a configured host must answer the envelope before it gets the content. A message whose end was sent
// has to wait for the reply, for minutes if the host has gone meanwhile. Before its end, it can still take another way.
func (s *session) mayBeGone(f *flight) bool {
	if s.peer.node || s.peer.hop.Kind == mail.HopMX || !s.peer.set.MayDetour {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.flights) == 1 && f.began.Sub(s.lastAnswer) > max(stillThere, s.peer.roundTrip)
}

// retriesOnReusedConnection reports whether a retry must wait for the replies to its envelope. Some hosts close a reused connection
// at MAIL. With the content already sent, that would count as a lost reply, and cost the message a whole retry interval.
func (s *session) retriesOnReusedConnection(f *flight) bool {
	return !s.peer.node && f.d.t.Attempt > 1 && s.mails > 1
}

// sendPipelined sends MAIL, RCPT and DATA as one group (RFC 2920 section 3.1),
// which may follow the last message's final dot directly.
func (s *session) sendPipelined(f *flight, rc io.Reader) {
	b := s.begin(f)
	b = s.appendEnvelope(b, f)
	b = append(b, "DATA\r\n"...)
	s.step(f, stepData, 0, int64(len(b)))
	if !s.flushSteps(b) || !s.flush() || !s.await(func() bool { return f.dataCode != 0 }) {
		return
	}
	s.sendData(f, rc)
}

// sendStepwise waits for the reply to each command.
func (s *session) sendStepwise(f *flight, rc io.Reader) {
	b := s.begin(f)
	b = s.appendMail(b, f)
	s.step(f, stepMail, 0, int64(len(b)))
	if !s.exchange(b) {
		return
	}
	if f.refused {
		s.endEarly(f)
		return
	}
	s.mustRset = true
	for _, t := range f.targets {
		b = s.appendRcpt(s.scratch[:0], f, t)
		s.step(f, stepRcpt, t, int64(len(b)))
		if !s.exchange(b) {
			return
		}
	}
	if f.accepted == 0 {
		s.endEarly(f)
		return
	}
	if f.plan.body == mail.BodyBinaryMIME { // BDAT is its only way (RFC 3030 section 3)
		b = fmt.Appendf(s.scratch[:0], "BDAT %d LAST\r\n", f.size)
		s.step(f, stepEnd, 0, int64(len(b))+f.size)
		if s.flushSteps(b) && s.copyExact(f, rc) && s.flush() {
			s.await(func() bool { return f.answered })
		}
		return
	}
	b = append(s.scratch[:0], "DATA\r\n"...)
	s.step(f, stepData, 0, int64(len(b)))
	if s.exchange(b) {
		s.sendData(f, rc)
	}
	if s.flush() {
		s.await(func() bool { return f.answered })
	}
}

// endEarly completes a flight that was refused before its content. mu is not held.
func (s *session) endEarly(f *flight) {
	s.mu.Lock()
	if s.failed == nil {
		s.complete(f)
	}
	s.mu.Unlock()
}

// sendData goes on after the reply to DATA.
func (s *session) sendData(f *flight, rc io.Reader) {
	if f.dataCode != 354 {
		s.mustRset = true // MAIL may have been accepted and is still open
		s.endEarly(f)
		return
	}
	s.mustRset = false // the end of data clears the peer's buffers (RFC 5321 section 4.1.1.4)
	s.expectEnd(f)
	end := ".\r\n"
	// RFC 2920 section 3.1: a 354 without a valid recipient gets only the dot.
	if f.dataWanted {
		d := &dotWriter{w: s.peer.out}
		if !s.copyContent(f, d, rc) {
			return
		}
		end = d.terminator()
	}
	s.endsHere(f, int64(len(end)))
	s.peer.tap.Say(dialog.Command, ".")
	_, err := s.peer.out.WriteString(end)
	s.contentEnds(f)
	s.wrote(err)
}

// expectEnd adds the expectation for the final dot before the content is sent, because a host may refuse
// in the middle of it. Until endsHere is called, a positive reply counts as out of step.
func (s *session) expectEnd(f *flight) {
	s.mu.Lock()
	s.pending = append(s.pending, expectation{f: f, step: stepEnd, end: math.MaxInt64})
	s.mu.Unlock()
}

// endsHere notes that the final dot ends this many octets after the current position.
func (s *session) endsHere(f *flight, octets int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n := len(s.pending); n > 0 && s.pending[n-1].f == f {
		s.pending[n-1].end = s.position() + octets
	}
}

// position is the writer's offset in the stream.
func (s *session) position() int64 {
	return s.peer.wire.handed.Load() + int64(s.peer.out.Buffered())
}

// begin starts a command group, with RSET where the peer may hold an open
// transaction. RSET may stand in a pipelined group (RFC 2920 section 3.1).
func (s *session) begin(f *flight) []byte {
	b := s.scratch[:0]
	s.steps = s.steps[:0]
	if s.mustRset {
		s.mustRset = false
		b = append(b, "RSET\r\n"...)
		s.step(f, stepReset, 0, int64(len(b)))
	}
	if s.peer.ext.forward != nil {
		b = s.appendForward(b, f)
	}
	return b
}

// appendEnvelope writes MAIL and all RCPTs.
func (s *session) appendEnvelope(b []byte, f *flight) []byte {
	b = s.appendMail(b, f)
	s.step(f, stepMail, 0, int64(len(b)))
	for _, t := range f.targets {
		b = s.appendRcpt(b, f, t)
		s.step(f, stepRcpt, t, int64(len(b)))
	}
	return b
}

// step notes that a reply will come for the command that ends at offset, which
// counts from the start of the group.
func (s *session) step(f *flight, st step, target int, offset int64) {
	s.steps = append(s.steps, expectation{f: f, step: st, target: target, end: s.position() + offset})
}
