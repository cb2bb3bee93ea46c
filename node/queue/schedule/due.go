package schedule

import (
	"cmp"
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/fair"
)

// dueMail is the mail of a link that is due, and the order in which it leaves.
type dueMail struct {
	// rings hold the queues that have mail due, one ring for each priority. The queues of a ring take turns. backlog is the
	// number of waiting entries in these queues.
	rings   [3]ring
	backlog int
	clients [3]fair.RoundRobin[*lane] // on a limited link they decide in place of the rings
	// dueSince is since when no schedule, retry or limit of a site or connector has held it back (Unix ms), or 0.
	dueSince int64
	tookAt   int64 // when a connection last took a message (Unix ms)

	turn         int      // in priorityTurns
	problemTurns int      // how often the next entry was one that had failed before; see problemShare
	resuming     []*entry // entries that wait for a second try; see [link.resumeDue]
	favoured     *entry   // goes next, because its client has been given a turn; see turns.go
}

func rank(p mail.Priority) int {
	switch {
	case p > 0:
		return 0
	case p < 0:
		return 2
	}
	return 1
}

func (q *queue) enterRing() {
	if q.inRing {
		return
	}
	q.inRing = true
	q.link.rings[rank(q.key.Class.Priority)].add(q)
	q.link.backlog += q.window.len()
}

func (cs *connections) leaveRing(q *queue) {
	if !q.inRing {
		return
	}
	q.inRing = false
	q.link.rings[rank(q.key.Class.Priority)].remove(q)
	q.link.backlog -= q.window.len()
	if q.link.backlog == 0 {
		q.link.dueSince = 0
		cs.leaveWaitList(q.link)
	}
}

// noteFlowing records whether anything but its next hop holds the mail back.
func (d *dueMail) noteFlowing(flowing bool, now int64) {
	if !flowing {
		d.dueSince = 0
	} else if d.dueSince == 0 {
		d.dueSince = now
	}
}

// took records that a connection has taken an entry out of its window. Its queue moves to the end of the ring.
func (d *dueMail) took(e *entry, now int64) {
	d.backlog--
	d.favoured, d.tookAt = nil, now
	r := &d.rings[e.priorityRank()]
	r.remove(e.queue)
	r.add(e.queue)
}

// priorityTurns is the order in which a link serves priorities: of sixteen messages, ten are high, five normal and one low. An
// unused turn goes to the highest priority that has mail. Low priority therefore waits but does not starve.
var priorityTurns = [16]int{0, 0, 1, 0, 0, 1, 0, 0, 1, 0, 2, 0, 1, 0, 0, 1}

// nextPriority returns the rank of the priority whose turn it is.
func (d *dueMail) nextPriority() int {
	d.turn++
	return priorityTurns[(d.turn-1)%len(priorityTurns)]
}

// head returns an entry that is likely to be sent next, or nil.
func (d *dueMail) head() *entry {
	for _, r := range d.rings {
		if r.first != nil && r.first.window.len() > 0 {
			return r.first.window.front()
		}
	}
	return nil
}

// hasNewMail reports whether a message is due for its first attempt.
func (d *dueMail) hasNewMail(now int64) bool {
	e := d.head()
	return e != nil && (e.isNew() || slices.ContainsFunc(d.rings[:], func(r ring) bool { return r.first != nil && r.fresh(now) != nil }))
}

// newestUntried returns the due entry that has come last among those of the highest priority that have not failed here, or nil.
func (d *dueMail) newestUntried(now int64) (newest *entry) {
	for priority := 0; priority < len(d.rings) && newest == nil; priority++ {
		for q := range d.rings[priority].queues {
			for _, e := range q.window.all() {
				if e.at <= now && e.isUntried() && (newest == nil || cmp.Or(cmp.Compare(e.Created, newest.Created), e.ID.Compare(newest.ID)) > 0) {
					newest = e
				}
			}
		}
	}
	return newest
}

// Entries that failed before must not hold up fresh ones. When such an entry is next, it is
// sent once in problemShare times; otherwise a fresh one is sent first. The search for that
// covers the first problemSearch entries of each queue, problemLooks in all.
const (
	problemShare  = 4
	problemSearch = 64
	problemLooks  = 256
)

// freshFirst returns the entry that is next, or a fresh one in its place; see problemShare.
func (d *dueMail) freshFirst(next *entry, among interface{ fresh(now int64) *entry }, now int64) *entry {
	if !next.tried() {
		return next
	}
	if d.problemTurns++; d.problemTurns%problemShare == 0 {
		return next
	}
	return cmp.Or(among.fresh(now), next)
}

// fresh finds an entry that is due and has not failed yet: in the first queue, or
// else in those behind it.
func (r *ring) fresh(now int64) *entry {
	looks := problemLooks
	for q := r.first; ; q = q.next {
		for _, e := range q.window.all()[:min(problemSearch, q.window.len())] {
			if looks--; looks < 0 || e.at > now {
				break
			}
			if !e.tried() {
				return e
			}
		}
		if q.next == r.first || looks < 0 {
			return nil
		}
	}
}

// fresh returns the oldest entry of the lane's client that is due and has not failed yet, or nil.
func (ln *lane) fresh(now int64) (found *entry) {
	looks := problemLooks
	for own := range ln.place.Lanes {
		for _, e := range own.waiting.all()[:min(problemSearch, own.waiting.len())] {
			if looks--; looks < 0 {
				return found
			}
			if e.at > now || found != nil && older(found, e) {
				break
			}
			if !e.tried() {
				found = e
			}
		}
	}
	return found
}

// ring is a circular list of the queues that have mail due, served round-robin. All operations take constant time, because a
// link may have thousands of queues.
type ring struct{ first *queue }

// queues yields the queues in their order.
func (r *ring) queues(yield func(*queue) bool) {
	for q := r.first; q != nil && yield(q) && q.next != r.first; {
		q = q.next
	}
}

// add puts a queue at the end.
func (r *ring) add(q *queue) {
	if r.first == nil {
		q.prev, q.next = q, q
		r.first = q
		return
	}
	q.prev = r.first.prev
	q.next = r.first
	q.prev.next, q.next.prev = q, q
}

func (r *ring) remove(q *queue) {
	if q.next == q {
		r.first = nil
	} else {
		q.prev.next, q.next.prev = q.next, q.prev
		if r.first == q {
			r.first = q.next
		}
	}
	q.prev, q.next = nil, nil
}
