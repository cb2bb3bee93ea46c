package queue

import (
	"cmp"
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codes"
	"github.com/postroad/postroad/node/queue/schedule"
)

// statusHeld replaces the provider's status in delay notices and at expiry. That status would
// blame the recipient, for example for the full mailbox of our account.
var statusHeld = mail.Status{Class: 4, Subject: 7}

// smartHost reports whether the connection leads to a smart host outside the organisation.
func (f *connection) smartHost() bool { return f.hop.Kind == mail.HopSmartHost && !f.hop.Options.Joins }

// refusal returns the meaning of an outcome if it is a smart host's refusal of our account.
// The same words from a recipient's own mail host say nothing about an account of ours.
func (f *connection) refusal(o *mail.Outcome) (r schedule.Refusal, ok bool) {
	refused := o.Result != mail.Delivered && o.Reply != nil && !o.Quarantine
	if !refused || !f.smartHost() || f.c.Refusal == nil {
		return r, false
	}
	return f.c.Refusal(*o.Reply)
}

// holdRefused defers the recipients that a smart host has refused because of our account, or because
// it refuses or defers everything. The caller holds the dispatcher's lock.
func (f *connection) holdRefused(d *delivery, outcomes []mail.Outcome, now int64) {
	if !f.smartHost() {
		return
	}
	accepted := slices.IndexFunc(outcomes, func(o mail.Outcome) bool { return o.Result == mail.Delivered })
	s := f.dispatcher.sched
	if accepted >= 0 && slices.ContainsFunc(outcomes, func(o mail.Outcome) bool { return defersForTheHost(&o) }) {
		s.PartlyDeferred(f.id, now)
	}
	for n := range d.parts {
		p := &d.parts[n]
		if reached(outcomes[p.from:p.to]) {
			s.Accepted(f.id, d.serial, p.queue, p.ref.ID, &outcomes[accepted], now)
		}
		for i := p.from; i < p.to && !p.goesBack; i++ {
			o := &outcomes[i]
			var held schedule.Held
			r, ok := f.refusal(o)
			if ok {
				held = s.Refused(f.id, p.queue, p.ref.ID, r, o, now)
			} else if accepted < 0 && mayBeTheHost(o) {
				held, ok = s.Rejected(f.id, d.serial, p.queue, p.ref, o, now)
			} else if accepted < 0 && defersForTheHost(o) {
				held, ok = s.Deferred(f.id, p.queue, p.ref, o, now)
			}
			if ok {
				o.Result = mail.Deferred
				o.Status = statusHeld
				p.held = held
			}
		}
	}
}

// mayBeTheHost reports whether a permanent failure may be the smart host's fault. A failure that this node or its filters
// decided is not.
func mayBeTheHost(o *mail.Outcome) bool {
	if o.Result != mail.Failed || o.Quarantine || o.Discarded {
		return false
	}
	return o.Reply != nil && o.Remote != "" && !blamesTheMessage(o)
}

// defersForTheHost is like mayBeTheHost for a temporary refusal.
func defersForTheHost(o *mail.Outcome) bool {
	replied := o.Reply != nil && o.Reply.Code/100 == 4 && o.Remote != ""
	return o.Result == mail.Deferred && !o.Quarantine && replied && !blamesTheMessage(o)
}

// blamesTheMessage reports whether a reply is about the size of the message or about its recipient. A mailbox counts
// only at RCPT, because after the content it may be the one that sends. If a reply is missed here, the message bounces
// later, once the host has accepted other mail.
func blamesTheMessage(o *mail.Outcome) bool {
	r := codes.Read(*o.Reply, o.Command)
	return r.Is(codes.TooLarge, codes.NoRecipient) || o.Command == mail.CommandRcpt && r.Is(codes.MailboxFull, codes.MailboxClosed)
}

// statusCredentials is the status of a failed login (RFC 4954 section 6).
var statusCredentials = mail.Status{Class: 4, Subject: 7, Detail: 8}

// noteRefusal tells the scheduler if a connection failed because of our account. A provider that
// refuses the greeting has seen no message, so its verdict is turned into a failed connection. The caller holds the
// dispatcher's lock.
func (f *connection) noteRefusal(end *schedule.Ending, now int64) {
	provider := f.dispatcher.sched.Limited(f.id)
	shutOut := end.Verdict != nil && provider && f.smartHost() && mayBeTheHost(end.Verdict)
	if shutOut {
		*end = schedule.Ending{Err: end.Verdict.Text, Refusal: end.Verdict}
	}
	o := end.Refusal
	if o == nil {
		f.dispatcher.sched.ShutOut(f.id, nil, now)
		return
	}
	r, ok := f.refusal(o)
	permanent := f.smartHost() && o.Reply != nil && o.Reply.Code/100 == 5
	switch {
	case ok:
	case f.smartHost() && !f.hop.ByHand && o.Status == mail.StatusNoHost:
		r = schedule.Refusal{Cause: "no-host", Text: "the smart host cannot be found", All: true,
			Cure: "correct its name, or add it to DNS or /etc/hosts, as `postroadctl doctor` says under smart-host-name"}
	case (provider || f.smartHost()) && o.Status == statusCredentials: // a refused token or an unreadable password has no reply
		r = schedule.Refusal{Cause: "sign-in", Text: "this server cannot sign in", All: true,
			Cure: cmp.Or(end.Cure, "follow what `postroadctl doctor` says under smart-host-login")}
	case permanent:
		r = schedule.Refusal{Cause: "connection", Text: "the smart host refuses the connection", All: true,
			Cure: "look up the last error in the documentation of the smart host, and remove its cause"}
	case f.smartHost() && defersForTheHost(o):
		f.dispatcher.sched.ShutOut(f.id, o, now)
		return
	default:
		f.dispatcher.sched.ShutOut(f.id, nil, now)
		return
	}
	f.dispatcher.sched.Refused(f.id, "", mail.ID{}, r, o, now)
}
