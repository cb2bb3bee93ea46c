package schedule

import (
	"cmp"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codes"
	"github.com/postroad/postroad/node/queue/health"
)

// Each outcome is classified once, and the retries, the connection window, the judge, the slowdown and the holds all read that value.
//
//	culprit            early retries  failover                            holds mail
//	TheHost            any number     next exit                           after DefersFor
//	Unexplained, 4yz   one            next exit                           after DefersFor
//	Unexplained, 5yz   none           no                                  after SameInARow messages
//	AnAddress          none           next exit, unless it is a mailbox   after DefersFor, if the host is blamed
//	OurRate            none           no                                  after DefersFor
//	TheAccount         none           next host if [Refusal.LocksOut]     at once
//	TheRecipient       none           no                                  never
//	TheSize            none           no                                  never
//
// Only smart hosts cause holds (package hold), and only they get early retries beyond the first row.

// failoverStep says where failover takes a message next.
type failoverStep uint8

const (
	stays failoverStep = iota
	sameAddress
	nextExit
	nextHost // which skips the other addresses of the name
)

// fault says whose fault an outcome is. It is zero for a delivery, and for a failure that this node or its filters have decided.
type fault struct {
	culprit  codes.Culprit
	refusal  Refusal // is set if the fault raises an alarm at once
	pushback pushback
	setback  setback
	early    int // how many retries may come before the first interval is over
	step     failoverStep
	declined bool // a backup has answered on the merits, so a second try would be in vain
	// overruledOfMessage marks the reply of a later host that was about the message. It decides nothing, but is no reason for an alert.
	overruledOfMessage bool
	// ofMailbox is set if the outcome [link.concernsMailbox], and stopsMailbox if that mailbox can send no message at all.
	ofMailbox, stopsMailbox bool
}

// faultOf classifies a failed connection or the outcome of a recipient. o may be nil.
func (l *link) faultOf(o *mail.Outcome) (f fault) {
	if o == nil || o.Result == mail.Delivered {
		return f
	}
	f.culprit, f.pushback = l.culpritOf(o), pushbackOf(o.Reply)
	limited := l.site != nil || l.account != nil
	if f.pushback == complaint && f.culprit == codes.TheHost && limited { // a provider's 421 may be throttling
		f.culprit = codes.Unexplained
	}
	switch {
	case f.culprit == codes.TheHost:
		f.setback, f.early = ownTrouble, anyNumber
	case f.culprit == codes.TheAccount:
		r, _ := codes.AboutAccount(*o.Reply)
		f.refusal = Refusal{Cause: r.Cause, Text: r.Text, Cure: r.Cure, All: r.All, NeedsBackoff: r.NeedsBackoff, Drainable: r.IsQuota()}
	case f.culprit == codes.Unexplained && l.toSmartHost() && isTemporary(o) && !o.Unanswered:
		f.early = 1
	}
	if f.pushback == complaint && f.culprit != codes.TheHost {
		f.setback = askedForLess
	}
	f.step = l.stepOf(o, f)
	if l.concernsMailbox(o) {
		return f.ofOneMailbox(o.OfMailbox)
	}
	return f
}

func (l *link) stepOf(o *mail.Outcome, f fault) failoverStep {
	const subjectMailbox = 2 // RFC 3463 section 3.3
	switch {
	case f.refusal.LocksOut():
		return nextHost
	case o.Quarantine:
	case o.Reply == nil && o.Status == mail.StatusNoAnswer && !o.TimedOut: // this node has ended the transaction
	case o.Unanswered && Broken(*o):
		return nextHost
	case o.Unanswered, l.throttled(o, f), f.culprit == codes.TheAccount, f.culprit == codes.TheSize:
	case f.culprit == codes.AnAddress && o.Status.Subject == subjectMailbox:
	case isTemporary(o) || Broken(*o) || o.Stalled:
		return nextExit
	}
	return stays
}

// throttled reports whether the host asks us to wait, so that another exit would only evade its limits.
func (l *link) throttled(o *mail.Outcome, f fault) bool {
	bySiteRule := !l.configured() && l.site != nil && f.pushback == complaint
	ofAccount := f.culprit == codes.TheAccount && !f.refusal.OfServer()
	greylisted := o.Reply != nil && f.culprit == codes.TheRecipient
	return f.culprit == codes.OurRate || greylisted || bySiteRule || ofAccount
}

// recovery returns what ends the suspension for a failed connection.
func (f fault) recovery(o *mail.Outcome) health.Recovery {
	if o.Status == statusCredentials || f.culprit == codes.TheAccount {
		return health.ByLogin
	}
	return health.ByConnection
}

func (l *link) culpritOf(o *mail.Outcome) codes.Culprit {
	unreached := o.Status == mail.StatusNoAnswer || o.Status == mail.StatusDropped || o.Status == mail.StatusDirectory
	switch {
	case o.Quarantine || o.Discarded || o.Stalled:
		return codes.Nobody
	case o.Reply == nil && unreached, l.hop.Kind == mail.HopNode && o.Status == mail.StatusDirectory:
		return codes.TheHost
	case o.Reply == nil && o.Status.Subject == 1: // DNS does not know the domain
		return codes.TheRecipient
	case o.Reply == nil:
		return codes.Nobody
	}
	culprit := codes.Read(*o.Reply, o.Command).Culprit(l.toSmartHost(), l.configured())
	if culprit == codes.TheHost && o.Status.Subject == mail.StatusNoPermission.Subject { // the reply was to AUTH or STARTTLS
		return codes.Unexplained
	}
	return culprit
}

// faultsOf completes and classifies the outcomes of a transaction. Recipients often share one reply, which is then read once.
func (c *conn) faultsOf(outcomes []mail.Outcome) []fault {
	faults, backup := make([]fault, len(outcomes)), c.backup()
	for i := range outcomes {
		o, f := &outcomes[i], &faults[i]
		o.Backup, o.TimedOut = cmp.Or(backup, o.Backup), o.TimedOut || c.timedOut
		if i > 0 && *o == outcomes[i-1] {
			*f = faults[i-1]
			continue
		}
		*f = c.link.faultOf(o)
		switch {
		case !c.session.used || f.step == stays:
		case o.Reply != nil && o.Reply.Code == 530: // the session has expired, and the next connection authenticates again
			f.step = stays
		case Broken(*o) && o.Command == mail.CommandMail && !o.TimedOut:
			f.step = sameAddress
		}
	}
	return faults
}

// ofMessage reports whether the reply names the message or one of its addresses. Fewer connections would not help then.
func (f fault) ofMessage() bool {
	return f.culprit == codes.TheSize || f.culprit == codes.TheRecipient || f.culprit == codes.AnAddress
}

func isTemporary(o *mail.Outcome) bool { return o.Reply != nil && o.Reply.Code/100 == 4 }

// Broken reports whether an outcome is about the connection rather than the message: the peer did not answer, dropped the
// connection, violated the protocol, or replied 421 (RFC 5321 section 3.8).
func Broken(o mail.Outcome) bool {
	if o.Result != mail.Deferred || o.Quarantine || o.Stalled {
		return false
	}
	if o.Reply != nil {
		return o.Reply.Code == 421
	}
	return o.Status == mail.StatusNoAnswer || o.Status == mail.StatusDropped || o.Status == mail.Status{Class: 4, Subject: 5}
}

// allDeferred reports whether the peer answered 4yz for every recipient.
func allDeferred(outcomes []mail.Outcome) bool {
	for _, o := range outcomes {
		if o.Result != mail.Deferred || o.Reply == nil || o.Quarantine {
			return false
		}
	}
	return true
}

// Overflows reports whether a host had no room for a recipient in the transaction (RFC 5321 section 4.5.3.1.10). A 452 without
// an enhanced status may also mean a full mailbox, which then costs one transaction in vain.
func Overflows(o mail.Outcome) bool {
	if o.Result != mail.Deferred || o.Command != mail.CommandRcpt || o.Reply == nil {
		return false
	}
	unexplained := o.Reply.Code == 452 && o.Status == mail.Status{Class: 4}
	return o.Status == mail.StatusOverflow || unexplained
}

// mayHurry reports whether new mail may cost the host another connection soon after this failed one. o may be nil.
func (f fault) mayHurry(o *mail.Outcome) bool {
	return f.step == nextExit && f.recovery(o) == health.ByConnection
}
