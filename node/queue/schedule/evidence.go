package schedule

import (
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/health"
)

// judge tells the judge of a connection's connector how a transaction has ended.
func (s *Scheduler) judge(c *conn, a *Attempt, faults []fault, fates []Fate, now int64) {
	l, j := c.link, c.link.judged
	if j == nil {
		return
	}
	defer s.publish(j)
	j.Outside = l.outside()
	j.Measured(a.Transfer.Line, now)
	if i := firstDelivered(a.Outcomes); i >= 0 {
		s.took(c, a, i, now)
		return
	}
	e := s.queues.inFlight(a.Parts[0].Queue, a.Parts[0].Ref.ID)
	if e == nil {
		return
	}
	cameBack := a.Envelope.Returns > 0 && !a.Envelope.FromNode.IsZero()
	retry := j.Outside && (e.tried() || cameBack)
	passed := retry && j.Verdict().Cause == mail.Sound && j.TookSince(e.Created) // by other mail
	for i := range a.Outcomes {
		o := &a.Outcomes[i]
		kind, counts := l.evidence(faults[i])
		d := health.Deferral{Message: e.ID, From: a.Envelope.From, To: a.Targets[i].Address, Reason: reasonOf(o), Kind: kind, OfMailbox: !l.toSmartHost()}
		switch {
		case o.Unanswered && o.Status == mail.StatusDropped && !c.worked:
			c.lostEnd = true // this one message may break the host, so the failed connection proves nothing
			d.Reason, d.Late = "breaks off after a message", true
		case o.Reply == nil:
			continue
		case kind == health.OfCredentials:
			sessionExpired := o.Reply.Code == 530 && c.worked // the next connection authenticates again
			if !sessionExpired && !passed && !e.queue.hop.HasTaker && !fates[0].GoesBack {
				j.Forbidden(d.Reason, now)
			}
			return
		case !counts || !j.Outside && o.Status == mail.StatusDirectory:
			j.Answered(now)
			return
		default:
			d.Late = l.hop.Kind == mail.HopNode || !isTemporary(o) || o.Command == 0
			if j.Outside && o.Reply.Code == 421 && o.Command != mail.CommandMail {
				c.lostEnd, c.replaced = true, passed && j.TookSince(now-minute)
			}
		}
		// Mail that another exit has deferred is new to a backup, and may ask for a probe there.
		if !retry || !d.Late && ToBackup(&l.hop) {
			j.Deferred(d, now)
		}
		if o.Command != mail.CommandRcpt { // one reply stands for all recipients
			return
		}
	}
}

// took records that the host has accepted the message for a target. That also overrules the failed probes of link state.
func (s *Scheduler) took(c *conn, a *Attempt, target int, now int64) {
	l, j := c.link, c.link.judged
	began := now
	if t := c.transactionOf(a.Envelope.ID); t != nil {
		began = t.takenAt
	}
	j.Took(a.Envelope.From, a.Targets[target].Address, began, now)
	j.blamed = false
	if second := now / 1000; j.Outside && second != j.confirmedAt && second != c.began/1000 {
		j.confirmedAt = second
		s.report(l, true, "", now)
	}
}

// hostIsHealthy reports whether there is evidence that a smart host is not to blame for the deferred mail of a queue. Its judge
// probes after a reply to RCPT. After any other reply, only accepted mail can tell.
func (q *queue) hostIsHealthy() bool {
	j := q.link.judged
	if j == nil || !q.link.toSmartHost() || j.blamed || j.Avoided() {
		return false
	}
	return q.atRecipient || j.TookSince(q.window.back().Created)
}
