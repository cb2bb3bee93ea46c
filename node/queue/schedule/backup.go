package schedule

import (
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codes"
	"github.com/postroad/postroad/node/queue/ondisk"
)

// A backup exit is seldom used, and may refuse our address, the sender or the size. A failover must not turn a delay into a bounce, so
// mail that the backup refuses goes back to its own exit, which alone may bounce it. Mail that the backup defers, or for which it
// accepts no connection, goes back when that exit has recovered. While its own exit is down, refused mail waits at the
// backup, and only a refused recipient bounces. The later entries of a connector's smart hosts are backups of the first.

// FailsOver reports whether a hop leads towards a backup exit in place of the mail's own.
func FailsOver(h *mail.Hop) bool { return !h.Around.IsZero() && h.Around != mail.NoDetour() }

// ToBackup reports whether a hop hands mail to such an exit.
func ToBackup(h *mail.Hop) bool { return FailsOver(h) && h.Kind != mail.HopNode }

// nextHop asks routing for the hop of a queue.
func (q *queue) nextHop(route func(ondisk.Key) mail.Hop) mail.Hop {
	k := q.key
	if q.retriesBackup {
		k = k.Unpinned()
	}
	h := route(k)
	switch {
	case h.AroundIsDown: // it need not keep to a backup that is degraded too
		return route(k.Unpinned())
	case h.AroundIsWell && !q.unanswered && q.hasDeferred():
		return route(k.BackTo(h.Around))
	}
	return h
}

func (q *queue) hasDeferred() bool {
	for _, e := range q.refs {
		if e.Attempts > 0 {
			return true
		}
	}
	return false
}

func (l *link) fromBackup(o *mail.Outcome) bool { return ToBackup(&l.hop) || o.Backup != mail.NoBackup }

// turnBack defers the recipients that a backup has refused, and marks the parts that go back to their own exit.
func (s *Scheduler) turnBack(l *link, a *Attempt, faults []fault, fates []Fate) {
	for n, p := range a.Parts {
		q := s.queues[p.Queue]
		if q == nil {
			continue
		}
		mayGoBack := ToBackup(&l.hop) && !q.hop.AroundIsDown
		for i := p.From; i < p.To; i++ {
			o, f := &a.Outcomes[i], &faults[i]
			switch {
			case !l.fromBackup(o) || o.Quarantine || o.Discarded || o.Result == mail.Delivered:
			case o.Unanswered: // the backup may have it
			case o.Backup == mail.BackupOfFailing && (f.culprit == codes.TheAccount || f.ofMessage()): // the first host has the say
				if o.Result == mail.Failed {
					fates[n].keep(i, o, f)
				}
				*f = fault{early: earlyAttempts}
			case o.Result == mail.Deferred && !f.refusal.locksOut():
				fates[n].GoesBack = fates[n].GoesBack || mayGoBack && o.Reply != nil && q.hop.AroundIsWell
			case mayGoBack:
				fates[n].GoesBack, q.retriesBackup = true, false
				fates[n].keep(i, o, f)
			case f.culprit == codes.TheAccount: // its hold keeps the mail
			case f.culprit != codes.TheRecipient:
				fates[n].keep(i, o, f)
				if o.Backup != mail.NoBackup { // the first host may be back in a moment
					f.early = earlyAttempts
				}
			}
		}
	}
}

// keep turns a backup's refusal, which is outcome i of the attempt, into a deferral.
func (fate *Fate) keep(i int, o *mail.Outcome, f *fault) {
	if f.culprit != codes.TheRecipient {
		fate.BackupRefused = append(fate.BackupRefused, i)
	}
	o.Result, o.Status = mail.Deferred, StatusHeld
}
