package queue

import (
	"slices"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codes"
	"github.com/postroad/postroad/node/queue/schedule"
)

// A spare exit is seldom used, and may refuse our address, the sender or the size. A detour must not turn a delay into a bounce, so
// mail that the spare refuses goes back to the degraded exit, which alone may bounce it. Mail that the spare defers, or for which it
// takes no connection, goes back when that exit is well again.

// onDetour reports whether a connection hands mail to a spare exit in place of a degraded one.
func (f *connection) onDetour() bool { return goesRound(&f.hop) && f.hop.Kind != mail.HopNode }

// goesRound reports whether a hop leads to a spare exit.
func goesRound(h *mail.Hop) bool { return !h.Around.IsZero() && h.Around != mail.NoDetour() }

// turnBack marks the entries of a transaction that go back to their own exit, and defers their failed recipients.
func (se *settler) turnBack(d *delivery, outcomes []mail.Outcome, hop mail.Hop) {
	for n := range d.parts {
		p := &d.parts[n]
		for i := p.from; i < p.to; i++ {
			o := &outcomes[i]
			switch {
			case o.Quarantine || o.Discarded || o.Result == mail.Delivered:
			case o.Result == mail.Failed:
				if !blamesTheRecipient(o) {
					se.c.spares.refused(hop, o, se.log)
				}
				o.Result, o.Status = mail.Deferred, statusHeld
				p.goesBack = true
			case o.Reply != nil && !p.goesBack:
				key, err := schedule.ParseName(p.queue)
				p.goesBack = err == nil && se.c.hop(key).AroundIsWell
			}
		}
	}
	if reached(outcomes) {
		se.c.spares.took(hop, outcomes[0].At)
	}
}

// blamesTheRecipient reports whether any exit would have met this refusal, so that it says nothing about the spare.
func blamesTheRecipient(o *mail.Outcome) bool {
	if o.Reply == nil {
		return o.Status.Subject == 1 // DNS does not know the domain
	}
	return blamesTheMessage(o) && !codes.Read(*o.Reply, o.Command).Is(codes.TooLarge)
}

// goBack moves an entry to a queue that leads to the exit which it was to go round, and that takes no detour. The result is nil
// if the entry was quarantined instead.
func (se *settler) goBack(s *settled, p part, hop mail.Hop, now time.Time) *settled {
	if s == nil || s.next == nil || s.to != "" {
		return s
	}
	key, err := schedule.ParseName(p.queue)
	t, tagErr := schedule.DecodeTag(s.next.Tag, true)
	if err != nil || tagErr != nil {
		return s
	}
	t.Failed = 0 // the wait was meant for the spare
	return se.moveInstead(s, p, backTo(key, hop.Around), t, now.UnixMilli())
}

// backTo returns the queue that leads to an exit without a detour.
func backTo(k schedule.Key, exit mail.GUID) schedule.Key {
	k.Destination.Connector = exit
	if !slices.Contains(k.Visited, mail.NoDetour()) {
		k.Visited = schedule.KeyOf(k.Destination, k.Class, append(slices.Clip(k.Visited), mail.NoDetour())).Visited
	}
	return k
}
