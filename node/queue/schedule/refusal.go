package schedule

import (
	"cmp"
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codes"
)

// StatusHeld replaces the provider's status in delay notices and at expiry. That status would
// blame the recipient, for example for the full mailbox of our account.
var StatusHeld = mail.Status{Class: 4, Subject: 7}

// toSmartHost reports whether the link leads to a smart host outside the organisation.
func (l *link) toSmartHost() bool { return l.hop.Kind == mail.HopSmartHost && !l.hop.Options.Joins }

// refusal returns the meaning of an outcome if it is a smart host's refusal of our account.
func (l *link) refusal(o *mail.Outcome) (Refusal, bool) {
	if o.Result == mail.Delivered || o.Reply == nil || o.Quarantine || !l.toSmartHost() {
		return Refusal{}, false
	}
	r, ok := codes.AboutAccount(*o.Reply)
	return Refusal(r), ok
}

// holdRefused defers the recipients that a smart host has refused because of our account, or because it refuses or defers everything.
func (s *Scheduler) holdRefused(c *conn, a *Attempt, fates []Fate, now int64) {
	if !c.link.toSmartHost() {
		return
	}
	accepted := firstDelivered(a.Outcomes)
	if accepted >= 0 && slices.ContainsFunc(a.Outcomes, func(o mail.Outcome) bool { return defersForTheHost(&o) }) {
		s.streakOf(c.link.hop, now)
	}
	for n, p := range a.Parts {
		if firstDelivered(a.Outcomes[p.From:p.To]) >= 0 {
			s.accepted(c.id, a.Serial, p.Queue, p.Ref.ID, &a.Outcomes[accepted], now)
		}
		for i := p.From; i < p.To && !fates[n].GoesBack; i++ {
			o := &a.Outcomes[i]
			var held Held
			r, ok := c.link.refusal(o)
			if ok {
				held = s.refused(c.id, p.Queue, p.Ref.ID, r, o, now)
			} else if accepted < 0 && mayBeTheHost(o) {
				held, ok = s.rejected(c.id, a.Serial, p.Queue, p.Ref, o, now)
			} else if accepted < 0 && defersForTheHost(o) {
				held, ok = s.deferred(c.id, p.Queue, p.Ref, o, now)
			}
			if ok {
				o.Result, o.Status = mail.Deferred, StatusHeld
				fates[n].Held = held
			}
		}
	}
}

// noteRefusal raises the alarm if a connection failed because of our account. A provider that
// refuses the greeting has seen no message, so its verdict is turned into a failed connection.
func (s *Scheduler) noteRefusal(c *conn, end *Ending, now int64) {
	provider := s.Limited(c.id)
	shutOut := end.Verdict != nil && provider && c.link.toSmartHost() && mayBeTheHost(end.Verdict)
	if shutOut {
		*end = Ending{Err: end.Verdict.Text, Refusal: end.Verdict}
	}
	o := end.Refusal
	if o == nil {
		s.shutOut(c.id, nil, now)
		return
	}
	r, ok := c.link.refusal(o)
	permanent := c.link.toSmartHost() && o.Reply != nil && o.Reply.Code/100 == 5
	switch {
	case ok:
	case c.link.toSmartHost() && !c.link.hop.ByHand && o.Status == mail.StatusNoHost:
		r = Refusal{Cause: "no-host", Text: "the smart host cannot be found", All: true,
			Cure: "correct its name, or add it to DNS or /etc/hosts, as `postroadctl doctor` says under smart-host-name"}
	case (provider || c.link.toSmartHost()) && o.Status == statusCredentials: // a refused token or an unreadable password has no reply
		r = Refusal{Cause: "sign-in", Text: "this server cannot sign in", All: true,
			Cure: cmp.Or(end.Cure, "follow what `postroadctl doctor` says under smart-host-login")}
	case permanent:
		r = Refusal{Cause: "connection", Text: "the smart host refuses the connection", All: true,
			Cure: "look up the last error in the documentation of the smart host, and remove its cause"}
	case c.link.toSmartHost() && defersForTheHost(o):
		s.shutOut(c.id, o, now)
		return
	default:
		s.shutOut(c.id, nil, now)
		return
	}
	s.refused(c.id, "", mail.ID{}, r, o, now)
}
