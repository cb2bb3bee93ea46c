package schedule

import (
	"math"
	"slices"

	"github.com/postroad/postroad/node/mail"
)

// Mail in a frozen queue does not expire, but its senders get their delay notices. A queue that is not frozen reaches its mail on
// disk as the window is sent or expires. The window of a frozen queue never moves, so a sweep reads the rest from time to time.

const (
	// never is a time that does not come. Waits can be added to it without an overflow.
	never = math.MaxInt64 / 2
	// sweepsPerNotice bounds how late a sweep finds an entry: an hour, if the delay notice is due after 12 hours.
	sweepsPerNotice = 12
)

// reprieve keeps the mail of a queue from expiring during a freeze and after it. It is not stored, so a restart after the thaw
// leaves only the startGrace.
type reprieve struct {
	frozenAt int64 // when the present freeze began (Unix ms), or 0
	thawedTo int64 // no mail expires by age before this time (Unix ms)
}

func (r reprieve) until() int64 {
	if r.frozenAt != 0 {
		return never
	}
	return r.thawedTo
}

// followFreeze must follow each change of a queue's link. After a thaw, mail lives as long as the freeze has lasted, up to one
// lifetime. Otherwise a short outage of the next hop would bounce all that the freeze has kept.
func (s *Scheduler) followFreeze(q *queue, now int64) {
	note, stopped := s.stopOf(q)
	r := &q.reprieve
	switch {
	case q.key.Hold != "": // the clock of a frozen message stands by itself
	case stopped && r.frozenAt == 0:
		r.frozenAt = min(max(note.At, 1), now)
	case !stopped && r.frozenAt != 0:
		c := s.policyOf(q)
		lasted := min(max(now-r.frozenAt, c.Grace()), c.Expiration.Milliseconds())
		*r = reprieve{thawedTo: max(r.thawedTo, q.nextChance(now)+lasted)}
		q.deadline = 0
		for _, e := range q.window.all() {
			s.watch(e)
		}
	}
}

// sweep is the state of the search for overdue entries beyond the cursor.
type sweep struct {
	due    int64    // when the next page may be read (Unix ms)
	after  Position // where that page begins, unless the cursor is further
	fillNo uint64   // the EffectFill that reads it
}

// sweepFrozen reads the next page of a frozen queue if that is due. Otherwise it returns when to ask again, or 0 if a refresh will follow anyway.
func (s *Scheduler) sweepFrozen(q *queue, now int64) (alarm int64) {
	if q.reprieve.frozenAt == 0 || q.key.Held || s.closed {
		return 0
	}
	busy := len(q.refs) - q.window.len() - q.collected
	if !q.more || q.filling || busy >= s.room() {
		return 0
	}
	if due := max(q.sweep.due, s.began+startGrace); due > now {
		return due
	}
	if q.sweep.after.Compare(q.cursor) < 0 {
		q.sweep.after = q.cursor
	}
	q.filling = true
	q.fillNo++
	q.sweep.fillNo = q.fillNo
	s.effect(Effect{Kind: EffectFill, Queue: q.name, After: q.sweep.after, Limit: s.room(), Fill: q.fillNo})
	return 0
}

// swept reports the overdue entries of a page, and leaves the others on disk. An entry that was written or removed during
// the read may be outdated, and waits for the next sweep.
func (s *Scheduler) swept(q *queue, refs []Ref, end bool, added []Ref, gone map[mail.ID]int64, now int64) {
	for _, r := range refs {
		q.sweep.after = r.Position()
		e := &entry{Ref: r, queue: q, state: inFlight}
		if q.reprieve.frozenAt == 0 || s.overdue(e) > now || q.refs[r.ID] != nil {
			continue
		}
		_, removed := gone[r.ID]
		if !removed && !slices.ContainsFunc(added, func(a Ref) bool { return a.ID == r.ID }) {
			s.keep(e)
			s.join(e)
			s.reportEntry(e, false, now)
		}
	}
	if end {
		pause := max(s.policyOf(q).DelayNotice.Milliseconds()/sweepsPerNotice, minute)
		q.sweep = sweep{due: now + pause}
	}
}
