package schedule

import (
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codes"
	"github.com/postroad/postroad/node/queue/health"
)

// Each outcome is classified once, and the retries, the connection window, the judge, the slowdown and the holds all read that value.
//
//	culprit            early retries  counts against the host                 holds mail
//	TheHost            earlyAttempts  yes                                     after defersFor
//	Unexplained, 4yz   one            yes                                     after defersFor
//	Unexplained, 5yz   none           no                                      after sameInARow messages
//	AnAddress          none           if a probe with a good address gets it  after defersFor, if it counts
//	OurRate            none           no                                      after defersFor
//	TheAccount         none           if [Refusal.locksOut]                   at once
//	TheRecipient       none           no                                      never
//	TheSize            none           no                                      never
//
// Only the first row applies to a host that is no smart host.

// fault says whose fault an outcome is. It is zero for a delivery, and for a failure that this node or its filters have decided.
type fault struct {
	culprit  codes.Culprit
	refusal  Refusal // is set if the fault raises an alarm at once
	pushback pushback
	setback  setback
	early    int // how many retries may come before the first interval is over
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
		f.setback, f.early = ownTrouble, earlyAttempts
		return f
	case f.culprit == codes.TheAccount:
		r, _ := codes.AboutAccount(*o.Reply)
		f.refusal = Refusal(r)
	case f.culprit == codes.Unexplained && l.toSmartHost() && isTemporary(o) && !o.Unanswered:
		f.early = 1
	}
	if f.pushback == complaint {
		f.setback = askedForLess
	}
	return f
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

// faultsOf classifies the outcomes of a transaction. Recipients often share one reply, which is then read once.
func (l *link) faultsOf(outcomes []mail.Outcome) []fault {
	faults := make([]fault, len(outcomes))
	for i := range outcomes {
		if i > 0 && outcomes[i] == outcomes[i-1] {
			faults[i] = faults[i-1]
		} else {
			faults[i] = l.faultOf(&outcomes[i])
		}
	}
	return faults
}

// ofMessage reports whether the reply names the message or one of its addresses. Fewer connections would not help then.
func (f fault) ofMessage() bool {
	return f.culprit == codes.TheSize || f.culprit == codes.TheRecipient || f.culprit == codes.AnAddress
}

// evidence returns what a fault tells the judge. counts is false if it says nothing against the host.
func (l *link) evidence(f fault) (kind health.Kind, counts bool) {
	switch {
	case f.culprit == codes.TheHost:
		return health.OfHost, true
	case f.culprit == codes.AnAddress:
		return health.OfAddress, l.toSmartHost()
	case f.refusal.locksOut():
		return health.OfCredentials, f.culprit != codes.OurRate
	}
	return health.Unexplained, f.culprit == codes.Unexplained && f.early > 0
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
