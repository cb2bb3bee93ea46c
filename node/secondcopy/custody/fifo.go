package custody

import "github.com/postroad/postroad/node/mail"

// fifo is a first-in, first-out queue of message IDs without duplicates. The zero value is an empty queue.
//
// Any ID can be removed in constant time, because removal deletes it from members only and leaves a stale entry in
// order. An ID that is removed and added again may therefore appear twice in order, and leaves at the earlier place.
type fifo struct {
	order    []mail.ID        // The first entry is always a member. Later entries may be stale.
	members  map[mail.ID]bool // These IDs are in the queue.
	removals int              // This counts the removals since the last compaction.
}

// add appends an ID, unless the queue already contains it.
func (q *fifo) add(id mail.ID) {
	if q.members == nil {
		q.members = map[mail.ID]bool{}
	}
	if !q.members[id] {
		q.members[id] = true
		q.order = append(q.order, id)
	}
}

// remove takes an ID out of the queue, wherever it stands. It does nothing if the ID is absent.
func (q *fifo) remove(id mail.ID) {
	if !q.members[id] {
		return
	}
	delete(q.members, id)
	q.removals++
	if q.removals > 1024+4*len(q.members) {
		q.compact()
	}
	for len(q.order) > 0 && !q.members[q.order[0]] {
		q.order = q.order[1:]
	}
}

// compact rebuilds the queue to free memory. Stale entries pile up when the first ID stays for days while other IDs
// come and go, and a Go map never shrinks.
func (q *fifo) compact() {
	old := *q
	*q = fifo{}
	for _, id := range old.order {
		if old.members[id] {
			q.add(id)
		}
	}
}

// contains reports whether an ID is in the queue.
func (q *fifo) contains(id mail.ID) bool { return q.members[id] }

// len returns the number of IDs in the queue.
func (q *fifo) len() int { return len(q.members) }

// pop removes and returns the first ID. ok is false if the queue is empty.
func (q *fifo) pop() (id mail.ID, ok bool) {
	if q.len() == 0 {
		return id, false
	}
	id = q.order[0]
	q.remove(id)
	return id, true
}

// popUpTo removes and returns the first IDs, at most limit of them.
func (q *fifo) popUpTo(limit int) (ids []mail.ID) {
	for range min(limit, q.len()) {
		id, _ := q.pop()
		ids = append(ids, id)
	}
	return ids
}
