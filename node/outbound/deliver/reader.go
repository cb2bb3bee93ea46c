package deliver

import (
	"fmt"

	"github.com/postroad/postroad/node/mail"
)

// read takes replies off the wire until the session ends. It runs on its own
// goroutine.
func (s *session) read() {
	for over := false; !over; {
		s.midReply = false
		r, err := s.peer.in.read()
		s.mu.Lock()
		over = s.takeAll(r, err)
		some := len(s.ready) > 0
		s.mu.Unlock()
		if over { // this stops the writer, whose mail would get no reply
			_ = s.peer.wire.Close()
		}
		if some {
			s.report()
		}
	}
}

// takeAll handles a reply and all further ones in the buffer before the writer may act. So a host that
// sends 421 right after 354 gets no content. It reports whether the session is over. mu is held.
func (s *session) takeAll(r *reply, err error) (over bool) {
	for {
		if err != nil {
			s.readFailed(err)
			return true
		}
		if bad := s.take(r); bad != nil {
			s.end(*bad)
			s.gone = true
			return true
		}
		if s.gone || s.closing && len(s.pending) == 0 {
			s.gone = true
			s.changed.Broadcast()
			return true
		}
		if !s.peer.in.waiting() {
			s.wake()
			return false
		}
		r, err = s.peer.in.read()
	}
}

// readFailed ends the session after a read error. The end is clean if the peer has closed an idle
// connection, or closed after our QUIT. mu is held.
func (s *session) readFailed(err error) {
	waitingFor := "nothing"
	clean := s.closing || (s.finished > 0 || s.scanning) && len(s.flights) == 0
	if len(s.pending) > 0 {
		waitingFor = s.pending[0].step.String()
		clean = s.pending[0].step == stepQuit
	}
	if clean && len(s.unconfirmed) == 0 {
		s.retire()
		return
	}
	o := lost(err, waitingFor)
	if len(s.pending) > 0 && s.pending[0].step <= stepMail {
		o.Command = mail.CommandMail
	}
	if s.goesOnAfter(err, o) {
		s.retire()
		return
	}
	s.end(o)
}

// take matches a reply with the oldest command that waits for one. It returns
// the outcome for everything in flight if the session cannot go on. mu is held.
func (s *session) take(r *reply) *mail.Outcome {
	if r.code == 421 {
		return s.shutdown(r)
	}
	if len(s.pending) == 0 && s.refusedEarly && r.class() > 3 {
		return nil
	}
	if len(s.pending) == 0 {
		return breach(fmt.Sprintf("a reply (%d) that nothing was sent for", r.code))
	}
	e := &s.pending[0]
	if s.peer.wire.handed.Load() < e.end {
		// Content alone may be refused before all of it was sent.
		if r.class() < 4 || e.step != stepEnd {
			return breach(fmt.Sprintf("%d for %s before it was sent", r.code, e.step))
		}
		// The host may reply to the final dot as well, which would be taken for the reply to the next
		// MAIL. So the session takes no more mail. BDAT is safe, because a chunk has a known size.
		s.refusedEarly = s.refusedEarly || e.f.dataCode == 354
	}
	switch e.step {
	case stepReset:
		if r.class() != 2 {
			return breach("RSET refused: " + r.keep().String())
		}
	case stepForward: // A scanner that does not believe us still takes the message.
	case stepMail:
		if bad := s.takeMail(e.f, r); bad != nil {
			return bad
		}
	case stepRcpt:
		if bad := s.takeRcpt(e.f, e.target, r); bad != nil {
			return bad
		}
	case stepCheckpoint:
		takeCheckpoint(e.f, r)
	case stepResume:
		if r.class() != 2 {
			return breach("the answer to XCHECKPOINT is " + r.keep().String())
		}
	case stepData:
		if bad := s.takeData(e.f, r); bad != nil {
			return bad
		}
	case stepEnd:
		more, bad := s.takeEnd(e.f, r)
		if bad != nil || more {
			return bad
		}
	case stepQuit:
		if bad := s.takeQuit(r); bad != nil {
			return bad
		}
	}
	s.shift()
	return nil
}

// shift takes the oldest expectation away. mu is held.
func (s *session) shift() {
	if f := s.pending[0].f; f != nil {
		f.replied = true
	}
	s.pending[0].f = nil
	s.pending = s.pending[1:]
}

func breach(text string) *mail.Outcome {
	o := lost(protocolError(text), "")
	return &o
}

// revokeFailures forgets the permanent refusals of a flight during which the peer got out of step. They
// may have been replies to other commands, and a retry costs less than a wrong bounce. mu is held.
func (s *session) revokeFailures(f *flight) {
	for _, t := range f.targets {
		if o := &f.d.outcomes[t]; f.d.decided[t] && o.Result == mail.Failed && o.Reply != nil {
			f.d.decided[t] = false
		}
	}
}

// shutdown handles a 421, which may come at any time (RFC 5321 section 3.8). Between two transactions,
// from a host that has already answered mail, it is a clean end. In the middle of a transaction, including
// after the 354, it returns the deferral for the mail in flight. mu is held.
func (s *session) shutdown(r *reply) *mail.Outcome {
	o := mail.FromReply(r.keep(), s.peer.remote)
	if r.status.IsZero() {
		o.Status = mail.StatusDropped
	}
	o.Text = "the host closes the connection: " + o.Text
	next := stepQuit
	if len(s.pending) > 0 {
		next = s.pending[0].step
	}
	if len(s.pending) == 0 && len(s.flights) > 0 && s.flights[0].dataCode == 354 {
		next = stepEnd
	}
	idleScanner := s.scanning && len(s.flights) == 0
	mayEnd := s.finished > 0 || s.closing || idleScanner
	betweenTransactions := next <= stepMail || next == stepQuit
	if mayEnd && len(s.unconfirmed) == 0 && betweenTransactions {
		s.retire()
		return nil
	}
	if betweenTransactions {
		o.Command = mail.CommandMail
	} else if next == stepRcpt {
		o.Command = mail.CommandRcpt
	}
	o.ToContent = next == stepEnd
	return &o
}

// confused reports whether a reply says that the command was unknown or out of sequence. That is no
// verdict on the message: one lost line would otherwise bounce all mail behind it. A reply with an
// enhanced status for an address, a mailbox or a policy (RFC 3463 section 3) is a verdict whatever its
// code.
func confused(r *reply) bool {
	return (r.code == 500 || r.code == 502 || r.code == 503) && (r.status.Subject == 0 || r.status.Subject == 5)
}

func (s *session) takeMail(f *flight, r *reply) *mail.Outcome {
	switch {
	case r.class() == 2:
		s.admitted = true
		return nil
	case r.code == 530: // RFC 4954 section 4 allows a new login only on a new connection.
		s.signedOut = s.admitted
	case r.class() == 3 || confused(r):
		return breach(fmt.Sprintf("the answer to MAIL is %s", r.keep()))
	}
	f.refused = true
	o := mail.FromReply(r.keep(), s.peer.remote)
	o.Command = mail.CommandMail
	s.settle(f, o)
	return nil
}

func (s *session) takeRcpt(f *flight, target int, r *reply) *mail.Outcome {
	switch {
	case f.refused:
		return nil // whatever it says, there is no transaction
	case r.class() == 2:
		f.accepted++
		return nil
	case r.class() == 3 || confused(r):
		return breach(fmt.Sprintf("the answer to RCPT is %s", r.keep()))
	case s.refusesTag(f, target, r):
		s.retryUntagged(f, target)
		return nil
	}
	o := rcptOutcome(r, s.peer.remote)
	f.d.decide(target, s.attributed(o), s.peer.remote, s.peer.protection, s.agent.opts.Clock())
	return nil
}

func rcptOutcome(r *reply, remote string) mail.Outcome {
	o := mail.FromReply(r.keep(), remote)
	o.Command = mail.CommandRcpt
	if r.code == 552 && (r.status.IsZero() || r.status == mail.Status{Class: 5, Subject: 5, Detail: 3}) {
		// RFC 5321 section 4.5.3.1.10: 552 to RCPT means 452, too many recipients.
		o.Result, o.Status = mail.Deferred, mail.StatusOverflow
	}
	return o
}

func (s *session) takeData(f *flight, r *reply) *mail.Outcome {
	noRecipient := f.refused || f.accepted == 0
	switch {
	case r.code == 354:
	case r.class() < 4, r.code == 503 && !noRecipient:
		return breach(fmt.Sprintf("the answer to DATA is %s", r.keep()))
	case !noRecipient:
		o := mail.FromReply(r.keep(), s.peer.remote)
		s.settle(f, o)
	}
	f.dataCode = r.code
	f.dataWanted = !noRecipient
	return nil
}

// takeEnd takes the answer to the end of the message; with LMTP one for each
// accepted recipient (RFC 2033 section 4.2), so more may have to come.
func (s *session) takeEnd(f *flight, r *reply) (more bool, bad *mail.Outcome) {
	noRecipient := f.refused || f.accepted == 0
	switch {
	case r.class() == 3, r.code == 503 && !noRecipient:
		return false, breach(fmt.Sprintf("the answer to the end of the message is %s", r.keep()))
	case f.refused && r.class() == 2:
		return false, breach("a message was accepted whose MAIL was refused")
	case noRecipient:
	case s.lmtp:
		s.decideNext(f, r)
		if f.accepted--; f.accepted > 0 {
			return true, nil
		}
	case len(s.unconfirmed) > 0 || s.misplaced(r):
		s.unconfirmed = append(s.unconfirmed, unconfirmedReply{f, s.final(f, r)})
		s.leaveWindow(f)
		return false, nil
	default:
		s.settle(f, s.final(f, r))
	}
	s.complete(f)
	return false, nil
}

// misplaced reports whether the final reply to a message looks like a reply to RCPT (2.1.x). With
// pipelined BDAT, that happens when a host has answered some command twice, and it may then not have
// accepted the message at all. Some hosts do use that status for messages, so takeQuit decides.
func (s *session) misplaced(r *reply) bool {
	return s.peer.ext.pipelining && s.peer.ext.chunking && r.class() == 2 && r.status.Subject == 1
}

// takeQuit confirms the misplaced replies. If the reply to QUIT is 221 (RFC 5321 section 4.2.3), the
// replies were in step, and the messages count as delivered. Any other end proves nothing, so the mail is
// sent again without pipelining: see [unreliableHosts.ambiguous]. mu is held.
func (s *session) takeQuit(r *reply) *mail.Outcome {
	if len(s.unconfirmed) == 0 {
		return nil
	}
	if r.code != 221 {
		return breach(fmt.Sprintf("the answer to QUIT is %s, so others were not to what was asked", r.keep()))
	}
	for _, d := range s.unconfirmed {
		s.settle(d.f, d.o)
		s.complete(d.f)
	}
	s.unconfirmed = nil
	return nil
}

// decideNext applies an LMTP reply to the first undecided recipient. The replies come in the order of the
// RCPT commands. mu is held.
func (s *session) decideNext(f *flight, r *reply) {
	for _, t := range f.open() {
		if !f.d.decided[t] {
			f.d.decide(t, s.attributed(s.final(f, r)), s.peer.remote, s.peer.protection, s.agent.opts.Clock())
			return
		}
	}
}

// final is the outcome of an end of message.
func (s *session) final(f *flight, r *reply) mail.Outcome {
	o := mail.FromReply(r.keep(), s.peer.remote)
	o.ToContent = o.Result == mail.Deferred
	// A host without DSN sends no success report, so we report the mail as relayed (RFC 3461 section
	// 5.2.2). LMTP is final delivery, unless the host is a gateway behind a connector (section 5.2.4).
	gateway := s.lmtp && s.peer.hop.ConnectorName != ""
	o.Relayed = o.Result == mail.Delivered && (gateway || !s.lmtp && !s.peer.ext.dsn)
	o.Traced = o.Result == mail.Delivered && f.plan.traced
	o.ToScanner = o.Result == mail.Delivered && s.peer.outside() && !s.peer.leaves()
	if o.Result == mail.Delivered && s.peer.node {
		o.NextNode = s.peer.nodeName
	}
	if remark := f.plan.remark; remark != "" && o.Result == mail.Delivered {
		o.Text += " (" + remark + ")"
	}
	return o
}
