package schedule

import (
	"cmp"
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codes"
	"github.com/postroad/postroad/node/queue/ondisk"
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
	// Unfinished says that further targets of the entry follow in another transaction.
	Unfinished bool
}

// Fate says what becomes of a part. Unless it is Returned, the caller stores its outcomes, and then calls Gone, Requeued or Moved.
type Fate struct {
	// Returned says that the connection has broken, and the entry is back in its queue unchanged.
	Returned bool
	// Held is set if the smart host has refused the entry, and it waits under an alarm.
	Held Held
	// Troubled is the new value of [Ref].Troubled.
	Troubled bool
	// MovesTo is the queue of the entry's next exit, or nil. AtOnce says that it does not wait for a retry there.
	MovesTo *ondisk.Key
	AtOnce  bool
	Remark  string // explains the move in tracking
	// LeavesHost is the failure after which the entry goes to another address of its connector, or nil.
	LeavesHost *mail.Outcome
	// BackupRefused has the indexes of the outcomes by which a backup has refused mail that another exit may accept.
	BackupRefused []int

	unanswered bool // the host may have it
	decided    bool // by failover
	follows    bool // its next transaction belongs to this attempt, so nobody hears of a deferral
	refused    bool // by a backup connector
	rejected   bool // by a backup, for its content
	onlyMarked bool // MovesTo leads to the same exit
	bound      bool // a recipient waits for a filter or a limit of this connector, which a backup would evade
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
		if fate := &fates[n]; fate.Returned || lost && !fate.decided {
			fate.Returned = s.Return(p.Queue, p.Ref.ID, broke && !fate.decided, now)
		}
	}
	return fates
}

// learnFrom passes an attempt to each part of the scheduler. The end of the transaction comes last, because the connection then
// takes its next message under the new limits.
func (s *Scheduler) learnFrom(c *conn, a *Attempt, fates []Fate, lost bool, now int64) {
	faults := c.faultsOf(a.Outcomes)
	mayDouble := a.Outcomes[0].Unanswered && c.link.outside()
	bystander := lost && c.hasAddress() && c.replaced // an earlier message has ended the connection
	if !bystander {
		s.judge(c, a, faults, now)
		s.settleTokens(c, a, now)
	}
	for n, p := range a.Parts {
		e := s.queues.inFlight(p.Queue, p.Ref.ID)
		if bystander && !mayDouble {
			fates[n] = Fate{Returned: true, decided: true}
		} else if e != nil {
			s.decide(c, a, p, e, faults, &fates[n], lost, now)
		} else {
			keepFailed(a.Outcomes[p.From:p.To])
		}
	}
	s.holdRefused(c, a, faults, fates, now)
	s.pauseMailbox(c, a, faults, fates, now)
	c.session.used = true
	if lost {
		return
	}
	if !fates[0].follows {
		c.leaveIfWasteful(now)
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

// decide finds the fate of one part.
func (s *Scheduler) decide(c *conn, a *Attempt, p Part, e *entry, faults []fault, fate *Fate, lost bool, now int64) {
	l, outcomes := c.link, a.Outcomes[p.From:p.To]
	l.noteRead(e, a.Outcomes, faults)
	furthest := -1
	for i := p.From; i < p.To; i++ {
		o := &a.Outcomes[i]
		fate.weighBackup(l, e.queue, i, o, &faults[i])
		if faults[i].culprit == codes.TheAccount { // a later exit or its hold keeps the mail
			o.Result, o.Status = mail.Deferred, StatusHeld
		}
		fate.bound = fate.bound || o.Result == mail.Deferred && faults[i].step == stays && !faults[i].ofMessage()
		if o.Result == mail.Delivered && e.failover != nil && !e.failover.hasOnlyTried(c.at) {
			o.Text += e.failover.remark
		}
		if pending := o.Result == mail.Deferred && !o.Quarantine; pending && (furthest < 0 || faults[i].step > faults[furthest].step || o.Unanswered) {
			furthest = i
		}
	}
	fate.Troubled = l.troubled(p.Ref, outcomes, faults[p.From:p.To])
	e.queue.noteDeferrals(e.ID, outcomes, faults[p.From:p.To], now)
	goesOn := p.Unfinished || firstDelivered(a.Outcomes) >= 0 && slices.ContainsFunc(outcomes, Overflows)
	switch {
	case furthest < 0:
		if !goesOn {
			e.failover = nil
		}
		return
	case !c.hasAddress() && !ToBackup(&l.hop), lost && faults[furthest].step == stays:
		return
	case goesOn && firstDelivered(a.Outcomes) >= 0: // this host is to get the other recipients too
		return
	}
	o, f := &a.Outcomes[furthest], faults[furthest]
	c.replaced = c.replaced || Broken(*o) && !f.declined && f.step != stays
	s.failOver(c, e, o, f, a.Envelope.Returns, fate, now)
	if fate.LeavesHost != nil && Broken(*o) {
		l.budget().noteFailover(e)
	}
	fate.decided = true
	if stored := fate.unanswered && fate.MovesTo != nil; lost && e.failover.resumeAt != 0 && !stored {
		fate.Returned, e.queue.lastErr = true, o.Text
		e.broken++
	}
	for i := range outcomes {
		outcomes[i].Follows = fate.follows && outcomes[i].Result == mail.Deferred && !outcomes[i].Quarantine
	}
}

// noteDeferrals records why mail stays in the queue.
func (q *queue) noteDeferrals(id mail.ID, outcomes []mail.Outcome, faults []fault, now int64) {
	q.deferring = allDeferred(outcomes)
	for i := range outcomes {
		o := &outcomes[i]
		if o.Result != mail.Deferred {
			continue
		}
		q.noteFailure(o.Text, now)
		q.atRecipient = o.Command == mail.CommandRcpt && (faults[i].ofMessage() || faults[i].overruledOfMessage)
		if !q.atRecipient {
			q.suspect = id
		} else if q.suspect == id {
			q.suspect = mail.ID{}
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
