package schedule

import (
	"cmp"
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codes"
)

// Attempt is a transaction that has ended. Outcomes[i] belongs to Targets[i].
type Attempt struct {
	Serial   uint64 // see [policies.Serial]
	Envelope *mail.Envelope
	Targets  []mail.Target
	Outcomes []mail.Outcome
	Parts    []Part
	Transfer *mail.Transfer
}

// Part is one entry of an attempt. Its targets are Targets[From:To].
type Part struct {
	Queue    string
	Ref      Ref
	From, To int
}

// Fate says what becomes of a part. Unless it is Returned, the caller stores its outcomes, and then calls Gone, Requeued or Moved.
type Fate struct {
	// Returned says that the connection has broken, and the entry is back in its queue unchanged.
	Returned bool
	// Held is set if the smart host has refused the entry, and it waits under an alarm.
	Held Held
	// Troubled is the new value of [Ref].Troubled.
	Troubled bool
	// GoesBack says that the entry returns from a backup to its own exit; see [ondisk.Key.BackTo].
	GoesBack bool
	// BackupRefused has the indexes of the outcomes by which a backup has refused mail that another exit may accept.
	BackupRefused []int
}

// Finished records how a transaction has ended, and returns the fate of each part. It changes the failures that must not
// bounce into deferrals.
func (s *Scheduler) Finished(id ConnID, a *Attempt, now int64) []Fate {
	fates := make([]Fate, len(a.Parts))
	lost := !slices.ContainsFunc(a.Outcomes, func(o mail.Outcome) bool { return !Broken(o) })
	if c := s.conns[id]; c != nil {
		s.learnFrom(c, a, fates, lost, now)
	} else {
		keepFailed(a.Outcomes)
	}
	for n, p := range a.Parts {
		broke := a.Outcomes[p.From].Status != mail.StatusNoAnswer // if the host never answered, the message is not to blame
		fates[n].Returned = lost && s.Return(p.Queue, p.Ref.ID, broke, now)
	}
	return fates
}

// learnFrom passes an attempt to each part of the scheduler. The end of the transaction comes last, because the connection then
// takes its next message under the new limits.
func (s *Scheduler) learnFrom(c *conn, a *Attempt, fates []Fate, lost bool, now int64) {
	faults := c.link.faultsOf(a.Outcomes)
	if !lost {
		s.turnBack(c.link, a, faults, fates)
	}
	s.judge(c, a, faults, fates, now)
	s.holdRefused(c, a, faults, fates, now)
	for n, p := range a.Parts {
		fates[n].Troubled = fates[n].Held.Why == "" && c.link.troubled(p.Ref, a.Outcomes[p.From:p.To], faults[p.From:p.To])
		if q := s.queues[p.Queue]; q != nil {
			q.noteDeferrals(c.link, a.Outcomes[p.From:p.To], faults[p.From:p.To])
		}
	}
	if lost {
		return
	}
	if allDeferred(a.Outcomes) {
		c.slowed(faults[0], now)
	} else {
		s.worked(c.id, now)
	}
	c.link.lastHost = cmp.Or(a.Outcomes[0].Remote, c.link.lastHost)
	s.replied(c, a, faults, now)
	var measured *mail.Transfer
	if firstDelivered(a.Outcomes) >= 0 { // a refusal is quicker than the work on a message
		measured = a.Transfer
	}
	s.ended(a.Parts[0].Queue, a.Parts[0].Ref.ID, measured, now)
}

// noteDeferrals records why mail stays in the queue, and whether a backup may have it already.
func (q *queue) noteDeferrals(l *link, outcomes []mail.Outcome, faults []fault) {
	q.deferring = allDeferred(outcomes)
	for i := range outcomes {
		if o := &outcomes[i]; o.Result == mail.Deferred {
			q.atRecipient = o.Command == mail.CommandRcpt && faults[i].culprit != codes.OurRate
			q.unanswered = q.unanswered || o.Unanswered && l.fromBackup(o)
		}
	}
}

// keepFailed defers the failures of a connection that was abandoned meanwhile. Its host may have been a backup, or have refused our account.
func keepFailed(outcomes []mail.Outcome) {
	for i := range outcomes {
		if o := &outcomes[i]; o.Result == mail.Failed && o.Reply != nil {
			o.Result, o.Status = mail.Deferred, StatusHeld
		}
	}
}

// firstDelivered returns the index of the first delivered recipient, or -1.
func firstDelivered(outcomes []mail.Outcome) int {
	for i := range outcomes {
		if outcomes[i].Result == mail.Delivered {
			return i
		}
	}
	return -1
}
