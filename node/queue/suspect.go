package queue

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/node/queue/schedule"
	"github.com/postroad/postroad/store/spool"
)

// Suspect mail is mail that a filter or an inbound check has quarantined. (Damaged messages are in quarantine.go.) It is stored
// as if frozen by hand, and only its note shows the difference. A new kind of hold would be unsafe, because an older version
// treats every other hold as the hold of a rule. It would find no such rule, and release the mail.

// byQuarantine is the author in the note of suspect mail.
const byQuarantine = ondisk.ByQuarantine

var errSuspect = errors.New("it is in quarantine: thaw it by its ID, or add `hold = quarantine` to the filter")

func suspect(n *ondisk.Note) bool { return n != nil && n.By == byQuarantine }

// waived reports what a thaw of the entry overrules: the verdict of a connector's filter, or the failure of that filter. Both
// are false if no such filter froze the entry.
func waived(t ondisk.Tag) (verdict, failure bool) {
	if !suspect(t.Note) || t.Attempts == 0 { // no filter of a connector has seen it yet
		return false, false
	}
	return !t.Unfiltered, t.Unfiltered
}

// holdWords are the values of filter.Hold. "block" means that nothing else keeps the mail, so that a purge spares a frozen queue.
func holdWords(hold string, n *ondisk.Note, queueFrozen bool) []string {
	switch blocked := ondisk.BlockOf(hold) != ""; {
	case hold == "":
		return []string{"none"}
	case blocked && queueFrozen:
		return []string{ondisk.HoldByHand}
	case blocked:
		return []string{"block"}
	case hold != ondisk.HoldByHand:
		return []string{"rule"}
	case !suspect(n):
		return []string{hold}
	case onlyAboveRate(n.Reason):
		return []string{byQuarantine, "limit"}
	}
	return []string{byQuarantine}
}

// onlyAboveRate reports whether rate limits have given all the reasons for a quarantine, so that no scanner or check objects.
func onlyAboveRate(reasons string) bool {
	return !slices.ContainsFunc(strings.Split(reasons, "; "), func(r string) bool { return !strings.HasPrefix(r, string(phrase.OfRateLimit)) })
}

// HoldsNamed returns the holds that a filter asks for by name.
func HoldsNamed(f *filter.Filter) (holds []string) {
	for _, c := range f.Comparisons() {
		if c.Field == filter.Hold && c.Op == filter.Equal {
			holds = append(holds, c.Text)
		}
	}
	return holds
}

// releases reports whether a selection names a hold of the suspect mail with this note.
func (s *Selection) releases(n *ondisk.Note) bool {
	return slices.ContainsFunc(holdWords(ondisk.HoldByHand, n, false), func(hold string) bool { return slices.Contains(s.Holds, hold) })
}

// withQuarantine returns the envelope with this reason for quarantine, copying it if necessary. A report about a quarantined
// message includes none of its content.
func withQuarantine(env *mail.Envelope, reason string) *mail.Envelope {
	if env.Quarantine == reason {
		return env
	}
	e := *env
	e.Quarantine = reason
	return &e
}

func quarantineEvent(env *mail.Envelope, recipients []string, at time.Time) mail.Event {
	e := eventOf(env, mail.EventFreeze, "QUEUE", at)
	e.Recipients = recipients
	e.Detail = join(byQuarantine, env.Quarantine)
	return e
}

// pickSuspects leaves Outcome.Quarantine set only for the recipients to freeze: those deferred, unless their entry was released
// (one transaction may carry both kinds). It puts the filter's reason into the envelope for them, and also for failed
// recipients of a stranger's message, so that the bounce does not carry the content to a sender who may be forged. Our own
// senders get an ordinary bounce.
func (d *delivery) pickSuspects(outcomes []mail.Outcome) {
	for _, p := range d.parts {
		for i := p.from; i < p.to; i++ {
			o := &outcomes[i]
			refused := o.Quarantine && o.Result == mail.Failed && !d.Envelope.Ours()
			if o.Quarantine = o.Quarantine && o.Result == mail.Deferred && !p.ref.Released; o.Quarantine || refused {
				d.Envelope = withQuarantine(d.Envelope, cmp.Or(o.Text, "no reason given"))
			}
		}
	}
}

// freezeSuspects extends the result of an attempt so that suspect recipients move to a frozen queue. It returns nil if the
// entry was set aside as damaged instead.
func (se *settler) freezeSuspects(s *settled, d *delivery, p part, outcomes []mail.Outcome, now time.Time) *settled {
	var targets []int
	var recipients []string
	unfiltered := false
	for i := p.from; i < p.to; i++ {
		if outcomes[i].Quarantine {
			targets = append(targets, p.plan[i-p.from])
			recipients = append(recipients, addressOf(d.Targets[i]))
			unfiltered = unfiltered || outcomes[i].Unfiltered
		}
	}
	if targets == nil {
		return s
	}
	key, err := ondisk.ParseName(p.queue)
	if err != nil {
		se.quarantine.unreadable([]schedule.Taken{{Queue: p.queue, Ref: p.ref}}, nil, err)
		return nil
	}
	key.Hold = ondisk.HoldByHand
	note := NoteOf(byQuarantine, d.Envelope.Quarantine, now)
	t := p.ref.Again(p.ref.Attempts+1, targets)
	t.Note = &note
	t.Unfiltered = unfiltered
	t.Failed = 0
	t.Multi = t.Multi || s.next != nil
	moved := se.move(p.queue, p.ref, key, t, note.At)
	if moved == nil {
		return nil
	}
	// The frozen entry becomes s.next. The entry for other deferred recipients, if any, stays in the old queue as s.rest.
	if s.rest = s.next; s.rest != nil {
		s.commit.Also = []spool.Entry{*s.commit.Requeue}
	}
	s.to = moved.to
	s.next = moved.next
	s.commit.Requeue = moved.commit.Requeue
	s.events = append(s.events, quarantineEvent(d.Envelope, recipients, now))
	return s
}
