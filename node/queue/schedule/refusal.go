package schedule

import (
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codes"
)

// StatusHeld replaces the provider's status in delay notices and at expiry. That status would
// blame the recipient, for example for the full mailbox of our account.
var StatusHeld = mail.Status{Class: 4, Subject: 7}

// toSmartHost reports whether the link leads to a smart host outside the organisation.
func (l *link) toSmartHost() bool { return l.hop.Kind == mail.HopSmartHost && !l.hop.Options.Joins }

// statusCredentials is the status of a failed login (RFC 4954 section 6).
var statusCredentials = mail.Status{Class: 4, Subject: 7, Detail: 8}

const causeSignIn = "sign-in"

// locksOut reports whether authentication has failed or a permission is missing. Only these refusals of the account cause a
// failover. Mail that has met a spam block or a quota would do the same harm at the backup.
func (r Refusal) locksOut() bool { return r.Cause == causeSignIn || r.Cause == "permission" }

// holdRefused defers the recipients that a smart host has refused because of our account, or because it refuses or defers everything.
func (s *Scheduler) holdRefused(c *conn, a *Attempt, faults []fault, fates []Fate, now int64) {
	if !c.link.toSmartHost() {
		return
	}
	from := clientKindOf(a.Envelope)
	accepted := firstDelivered(a.Outcomes)
	if accepted >= 0 && slices.ContainsFunc(a.Outcomes, func(o mail.Outcome) bool { return isTemporary(&o) }) {
		s.streakOf(c.link.hop, now) // so that the message is marked as passed
	}
	for n, p := range a.Parts {
		if firstDelivered(a.Outcomes[p.From:p.To]) >= 0 {
			s.accepted(c.id, a.Serial, p.Queue, p.Ref.ID, from, &a.Outcomes[accepted], now)
		}
		// Mail that goes on to another exit is not held, unless all its exits have failed before.
		leaves := fates[n].follows || fates[n].MovesTo != nil && !fates[n].onlyMarked && (ToBackup(&c.link.hop) || p.Ref.Failed == 0)
		for i := p.From; i < p.To; i++ {
			o, f := &a.Outcomes[i], faults[i]
			var held Held
			ok := false
			switch {
			case leaves && o.Result != mail.Failed:
			case f.culprit == codes.TheAccount:
				held, ok = s.refused(c.id, p.Queue, p.Ref.ID, f.refusal, o, now), true
			case accepted >= 0 || !f.mayBeTheHost(o):
			case o.Result == mail.Failed:
				o.MayBeSpam = mayBeSpam(a.Envelope, o)
				held, ok = s.rejected(c.id, a.Serial, p.Queue, p.Ref, from, o, now)
			default:
				held, ok = s.deferred(c, p.Queue, p.Ref, o, f, now)
			}
			if ok {
				o.Result, o.Status = mail.Deferred, StatusHeld
				fates[n].Held, fates[n].Troubled = held, false
			}
		}
	}
}

// mayBeTheHost reports whether a host would give this reply if it refused all mail. If a reply about the message is missed here,
// the message bounces later, once the host has accepted other mail.
func (f fault) mayBeTheHost(o *mail.Outcome) bool {
	judged := f.culprit == codes.Nobody || f.culprit == codes.TheSize || f.culprit == codes.TheRecipient
	return !judged && o.Reply != nil && o.Remote != ""
}

// connectionFault classifies the end of a connection or a probe. Some failures concern our account although no table knows their
// reply.
func (l *link) connectionFault(o *mail.Outcome) fault {
	f := l.faultOf(o)
	if o == nil {
		return f
	}
	// A temporary error at AUTH gets its early retry first. A refused token or an unreadable password has no reply.
	retriesFirst := f.early > 0 && l.failures == 0 && l.retriesEarly()
	switch {
	case f.culprit == codes.TheAccount:
	case (l.account != nil || l.toSmartHost()) && o.Status == statusCredentials && !retriesFirst:
		f.refusal = Refusal{Cause: causeSignIn, Text: "this server cannot authenticate", All: true,
			Cure: "follow what `postroadctl doctor` says under smart-host-login"}
	case !l.toSmartHost():
	case !l.hop.ByHand && o.Status == mail.StatusNoHost:
		f.refusal = Refusal{Cause: "no-host", Text: "the smart host cannot be found", All: true,
			Cure: "correct its name, or add it to DNS or /etc/hosts, as `postroadctl doctor` says under smart-host-name"}
	case o.Reply != nil && o.Reply.Code/100 == 5:
		f.refusal = Refusal{Cause: "connection", Text: "the smart host refuses the connection", All: true,
			Cure: "look up the last error in the documentation of the smart host, and remove its cause"}
	}
	switch {
	case l.throttled(o, f):
		f.step = stays
	case f.refusal.locksOut():
		f.step = nextHost
	default:
		f.step = nextExit
	}
	return f
}

// noteRefusal classifies the end of a connection, and raises the alarm if our account is the cause. A provider that refuses the
// greeting has seen no message, so its verdict is turned into a failed connection.
func (s *Scheduler) noteRefusal(c *conn, end *Ending, now int64) fault {
	l := c.link
	if s.Limited(c.id) && l.toSmartHost() && l.faultOf(end.Verdict).mayBeTheHost(end.Verdict) {
		*end = Ending{Err: end.Verdict.Text, Refusal: end.Verdict}
	}
	f := l.connectionFault(end.Refusal)
	if f.refusal.Cause == causeSignIn && end.Cure != "" { // The agent knows the credentials, and doctor's own test gets the same fix from it.
		f.refusal.Login, f.refusal.Cure, f.refusal.Command = true, end.Cure, end.Command
	}
	switch {
	case f.refusal.Cause != "":
		s.refused(c.id, "", mail.ID{}, f.refusal, end.Refusal, now)
	case l.toSmartHost() && f.mayBeTheHost(end.Refusal) && len(l.conns) == 1:
		s.shutOut(c.id, end.Refusal, now)
	default:
		s.shutOut(c.id, nil, now)
	}
	return f
}
