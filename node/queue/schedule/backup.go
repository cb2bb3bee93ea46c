package schedule

import (
	"slices"

	"github.com/postroad/postroad/node/mail"
)

// A backup exit is seldom used, and may refuse our address, the sender or the size. A failover must not turn a delay into a bounce, so
// mail that the backup refuses goes back to its own exit, which alone may bounce it. Mail that the backup defers, or for which it
// accepts no connection, goes back when that exit has recovered.

// FailsOver reports whether a hop leads towards a backup exit in place of the mail's own.
func FailsOver(h *mail.Hop) bool { return !h.Around.IsZero() && h.Around != mail.NoDetour() }

// ToBackup reports whether a hop hands mail to such an exit.
func ToBackup(h *mail.Hop) bool { return FailsOver(h) && h.Kind != mail.HopNode }

// BackTo returns the queue that leads to an exit even while that is degraded.
func (k Key) BackTo(exit mail.GUID) Key {
	k.Destination.Connector = exit
	if !slices.Contains(k.Visited, mail.NoDetour()) {
		k.Visited = KeyOf(k.Destination, k.Class, append(slices.Clip(k.Visited), mail.NoDetour())).Visited
	}
	return k
}

// turnBack marks the parts that go back to their own exit, and defers their failed recipients.
func (s *Scheduler) turnBack(l *link, a *Attempt, fates []Fate) {
	if !ToBackup(&l.hop) {
		return
	}
	for n, p := range a.Parts {
		for i := p.From; i < p.To; i++ {
			switch o := &a.Outcomes[i]; {
			case o.Quarantine || o.Discarded || o.Result == mail.Delivered:
			case o.Result == mail.Failed:
				if !blamesTheRecipient(o) {
					fates[n].BackupRefused = append(fates[n].BackupRefused, i)
				}
				o.Result, o.Status = mail.Deferred, StatusHeld
				fates[n].GoesBack = true
			case o.Reply != nil && s.queues[p.Queue] != nil && s.queues[p.Queue].hop.AroundIsWell:
				fates[n].GoesBack = true
			}
		}
	}
}
