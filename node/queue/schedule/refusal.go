package schedule

import (
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codes"
	"github.com/postroad/postroad/node/queue/hold"
)

// StatusHeld replaces the provider's status in delay notices and at expiry. That status would
// blame the recipient, for example for the full mailbox of our account.
var StatusHeld = mail.Status{Class: 4, Subject: 7}

// toSmartHost reports whether the link leads to a smart host outside the organisation.
func (l *link) toSmartHost() bool { return l.hop.Kind == mail.HopSmartHost && !l.hop.Options.Joins }

// statusCredentials is the status of a failed login (RFC 4954 section 6).
var statusCredentials = mail.Status{Class: 4, Subject: 7, Detail: 8}

// holdRefused tells the holds what a smart host has answered, and defers the recipients that they keep.
func (s *Scheduler) holdRefused(c *conn, a *Attempt, faults []fault, fates []Fate, now int64) {
	l := c.link
	if !l.toSmartHost() {
		return
	}
	accepted := firstDelivered(a.Outcomes)
	if accepted >= 0 && slices.ContainsFunc(a.Outcomes, func(o mail.Outcome) bool { return isTemporary(&o) }) {
		s.holds.PartlyDeferred(&l.hop, now)
	}
	for n, p := range a.Parts {
		if firstDelivered(a.Outcomes[p.From:p.To]) >= 0 {
			s.releaseHeld(new(s.answerFor(l, a, p, &a.Outcomes[accepted])), now)
		}
		// Mail that goes on to another exit is not held, unless all its exits have failed before.
		leaves := fates[n].follows || fates[n].MovesTo != nil && !fates[n].onlyMarked && (ToBackup(&l.hop) || p.Ref.Failed == 0)
		for i := p.From; i < p.To; i++ {
			o, f := &a.Outcomes[i], faults[i]
			concernsHolds := f.culprit == codes.TheAccount || accepted < 0 && f.mayBeTheHost(o)
			if !concernsHolds || leaves && o.Result != mail.Failed {
				continue
			}
			if held, ok := s.holdRecipient(l, a, p, o, f, now); ok {
				o.Result, o.Status = mail.Deferred, StatusHeld
				fates[n].Held, fates[n].Troubled = held, false
			}
		}
	}
}

// answerFor describes an outcome of one part of an attempt to package hold.
func (s *Scheduler) answerFor(l *link, a *Attempt, p Part, o *mail.Outcome) hold.Attempt {
	answer := hold.Attempt{
		Entry: hold.Entry{Queue: p.Queue, Message: p.Ref.ID}, Host: s.smartHost(&l.hop, l.judged), Serial: a.Serial,
		From: hold.KindOf(a.Envelope), Outcome: o, Created: p.Ref.Created, Failed: p.Ref.Failed, Attempts: p.Ref.Attempts,
		HeldBefore: s.Has(p.Queue) && s.queues[p.Queue].hop.HeldBefore,
	}
	if e := s.queues.inFlight(p.Queue, p.Ref.ID); e != nil {
		answer.Interval = l.by.Retry.Interval(e.Attempts + 1)
	}
	return answer
}

// releaseHeld retries a connector's mail for each hold whose cause an accepted message disproves.
func (s *Scheduler) releaseHeld(accepted *hold.Attempt, now int64) {
	connector := accepted.Host.ConnectorName
	if s.holds.EndStreak(accepted, now) {
		s.retryHeld(connector, now)
	}
	if s.holds.EndDeferrals(accepted.Host.Hop, now) {
		s.retryHeld(connector, now)
	}
	for s.holds.EndBackoff(accepted, now) {
		s.retryHeld(connector, now)
	}
}

// holdRecipient reports a refusal to the holds, and says whether they keep the recipient.
func (s *Scheduler) holdRecipient(l *link, a *Attempt, p Part, o *mail.Outcome, f fault, now int64) (held Held, ok bool) {
	answer := s.answerFor(l, a, p, o)
	answer.Culprit, answer.Reply = f.culprit, replyText(o)
	switch {
	case f.culprit == codes.TheAccount:
		held, ok = s.holds.Refused(&answer, f.refusal, now), true
		if f.refusal.All { // a few attempts are enough to notice that the cause is gone
			for st := range l.sites {
				s.slowDown(st, o, now)
			}
		}
	case o.Result == mail.Failed:
		o.MayBeSpam = hold.MayBeSpam(a.Envelope, o)
		held, ok = s.holds.Rejected(&answer, now)
	default:
		held, ok = s.holds.Deferred(&answer, now)
	}
	if ok {
		s.noteEarlierReroute(l)
	}
	if q := s.queues[p.Queue]; q != nil && held.ReleasedAt != 0 {
		q.retriedAt = max(q.retriedAt, held.ReleasedAt)
	}
	return held, ok
}

// noteEarlierReroute must follow a refusal. Routing may have moved the link's mail already, because a probe has met the refusal first.
func (p *policies) noteEarlierReroute(l *link) {
	if l.departure.to != nil && len(l.queues) == 0 {
		p.holds.Rerouted(l.departure.to, FailsOver(l.departure.to))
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
		f.refusal = Refusal{Cause: hold.CauseSignIn, Text: "this server cannot authenticate", All: true,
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
	case f.refusal.LocksOut():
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
	if f.refusal.Cause == hold.CauseSignIn && end.Cure != "" { // The agent knows the credentials, and doctor's own test gets the same fix from it.
		f.refusal.Login, f.refusal.Cure, f.refusal.Command = true, end.Cure, end.Command
	}
	deferred := l.toSmartHost() && f.mayBeTheHost(end.Refusal) && len(l.conns) == 1
	switch {
	case f.refusal.Cause != "":
		s.holds.ConnectionRefused(s.smartHost(&l.hop, l.judged), f.refusal, replyText(end.Refusal), now)
		s.noteEarlierReroute(l)
	case deferred && !c.worked:
		s.holds.ConnectionDeferred(queuedMail{s}, s.smartHost(&l.hop, l.judged), replyText(end.Refusal), now)
	default:
		s.holds.ConnectionEnded(&l.hop)
	}
	return f
}
