package schedule

import (
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codes"
	"github.com/postroad/postroad/node/queue/health"
)

// judge records what the end of a transaction says about its address, or about its link to a node.
func (s *Scheduler) judge(c *conn, a *Attempt, faults []fault, now int64) {
	l, j := c.link, c.link.judged
	defer s.publish(j)
	c.measure(a.Transfer.Line, false, now)
	accepted, e := firstDelivered(a.Outcomes) >= 0, s.queues.inFlight(a.Parts[0].Queue, a.Parts[0].Ref.ID)
	if accepted {
		s.took(c, now)
	}
	switch {
	case e == nil:
	case c.hasAddress():
		suspended := c.at.Cause != mail.Sound
		c.judgeAddress(a, e, faults, now)
		if suspended && c.at.Cause == mail.Sound && j != nil {
			s.restored(l.hop.Connector, now)
		}
	case j == nil || j.outside():
	case accepted:
		j.Took(now)
	default:
		c.judgeNode(a, faults, now)
	}
}

// measure records what TCP has seen on a connection, and whether its mail has moved.
func (c *conn) measure(line mail.Line, moved bool, now int64) {
	switch j := c.link.judged; {
	case c.hasAddress():
		if moved {
			c.at.MovedAt = now
		}
		if j != nil {
			c.at.Measured(line, now)
		}
	case j != nil:
		if moved {
			j.Moved(now)
		}
		j.Measured(line, now)
	}
}

func (c *conn) judgeNode(a *Attempt, faults []fault, now int64) {
	for i := range a.Outcomes {
		o := &a.Outcomes[i]
		d := health.Deferral{Message: a.Envelope.ID, To: a.Targets[i].Address, Reason: reasonOf(o)}
		switch {
		case o.Unanswered && o.Status == mail.StatusDropped && !c.worked:
			c.lostEnd = true // this one message may break the node, so the failed connection proves nothing
			d.Reason = "breaks off after a message"
		case o.Reply == nil:
			continue
		case faults[i].culprit != codes.TheHost || o.Status == mail.StatusDirectory:
			c.link.judged.Answered(now)
			return
		}
		c.link.judged.Deferred(d, now)
		if o.Command != mail.CommandRcpt { // one reply stands for all recipients
			return
		}
	}
}

func (c *conn) judgeAddress(a *Attempt, e *entry, faults []fault, now int64) {
	l, began, accepted := c.link, now, firstDelivered(a.Outcomes) >= 0
	if t := c.transactionOf(e.ID); t != nil {
		began = t.takenAt
	}
	i := slices.IndexFunc(faults, func(f fault) bool { return f.step >= nextExit })
	if accepted || i < 0 {
		if o := a.Outcomes[0]; accepted || o.Reply != nil && !Broken(o) && !o.Unanswered {
			c.at.Answered(accepted, began, now)
			l.addresses.muteAt, l.addresses.timeouts, l.addresses.failures = 0, 0, 0
		}
		return
	}
	o, f, domain := &a.Outcomes[i], faults[i], ""
	if o.Command == mail.CommandRcpt && !Broken(*o) {
		domain = mail.DomainKey(a.Targets[i].Address.Domain)
	}
	again := e.failover != nil && slices.ContainsFunc(e.failover.tried, func(t address) bool { return t.Record == c.at.Record })
	c.at.FailedAt = now
	if e.isNew() && (e.failover == nil || len(e.failover.tried) == 0) {
		l.addresses.failures++
		l.judged.noteFailure(c, o, f, domain, now)
	}
	switch {
	case f.refusal.LocksOut():
		passed := !e.isNew() && c.at.Cause == mail.Sound && c.at.TookAt > e.Created // by other mail
		goesBack := ToBackup(&l.hop) && !e.queue.hop.AroundIsDown
		if !passed && !goesBack && (!e.queue.hop.HasTaker || c.hasLaterHost()) {
			l.addresses.suspendHost(c.at, health.Verdict{Cause: mail.Forbidden, Reason: reasonOf(o)}, health.ByMessage, now, now)
		}
	case !e.isNew() || again || f.culprit == codes.AnAddress:
	case !l.hop.Options.Joins:
		c.at.Deferred(reasonOf(o), domain, health.FailuresToSuspend, began, now)
	case f.culprit == codes.TheHost && o.Status != mail.StatusDirectory: // as between nodes, only link state moves this mail
		c.at.Deferred(reasonOf(o), "", 2, began, now)
	}
}

// took records that a host has accepted a message. That also overrules the failed probes of link state.
func (s *Scheduler) took(c *conn, now int64) {
	l, j := c.link, c.link.judged
	l.deliveredAt = now
	if own := s.judges[l.hop.Around]; own != nil {
		own.deferring.Backup = l.hop.Exit
	}
	if j == nil {
		return
	}
	j.Connected(true, now)
	j.tookAt, j.deferring.LaterHost = now, c.at.Listed
	if c.at.rank == 0 {
		j.deferring = DeferringHost{}
	}
	if second := now / 1000; l.outside() && second != j.confirmedAt && second != c.began/1000 {
		j.confirmedAt = second
		s.report(l, true, "", now)
	}
}
