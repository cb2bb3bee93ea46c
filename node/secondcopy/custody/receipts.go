package custody

import (
	"maps"

	"github.com/postroad/postroad/node/mail"
)

// Receipts record which marks this process has sent to one keeper, the node that stores second copies of its mail.
//
// A [Mark] is a position in the write history of this node's spool. It consists of a run, which is new at each start,
// and a rising number. Each request carries a mark, and the keeper stores it with the copies. If the spool has passed a
// copy's mark and lacks the message, the message was normally finished, and the copy can be dropped.
//
// That reasoning fails for a virtual machine that was rolled back together with its memory. Its process stays in the
// same run and uses the numbers again for other mail, so it passes the marks of messages that it has lost. Such a process
// does not remember sending those marks, however, and Receipts detect that. They cover the current run only.
type Receipts struct {
	// lastAnswered is the mark number of the latest request that the keeper has answered.
	lastAnswered uint64
	// outstanding has the mark numbers of the current stream's unanswered requests, oldest first.
	outstanding []uint64
	// unconfirmed has the mark number with which each message was last copied or updated, as long as that number is
	// above lastAnswered. It outlives the stream, because the keeper may have stored a request without answering it.
	unconfirmed map[mail.ID]uint64
	// neverSent has the mark number of each copy for which NeverSent has returned true. The verdict is stored
	// because lastAnswered may overtake that number before the keeper has taken the copy over.
	neverSent map[mail.ID]uint64
}

// Receipts returns the receipts for a keeper, and creates them on first use.
func (o *Owner) Receipts(keeper mail.GUID) *Receipts {
	if o.receipts[keeper] == nil {
		o.receipts[keeper] = &Receipts{unconfirmed: map[mail.ID]uint64{}, neverSent: map[mail.ID]uint64{}}
	}
	return o.receipts[keeper]
}

// Connected records the start of a new stream. The requests of the previous stream will never be answered.
func (r *Receipts) Connected() { r.outstanding = nil }

// Sent records a request's mark number, and the messages that the request copies or updates.
func (r *Receipts) Sent(number uint64, ids []mail.ID) {
	r.outstanding = append(r.outstanding, number)
	for _, id := range ids {
		r.unconfirmed[id] = number
	}
}

// Answered records the response to the oldest outstanding request of this stream. There must be such a request.
func (r *Receipts) Answered() {
	r.lastAnswered = r.outstanding[0]
	r.outstanding = r.outstanding[1:]
	maps.DeleteFunc(r.unconfirmed, func(_ mail.ID, number uint64) bool { return number <= r.lastAnswered })
}

// NeverSent reports whether a copy that the keeper has listed carries a mark number that this process cannot have sent
// for it. Once it has returned true, it keeps doing so for the same message and number.
func (r *Receipts) NeverSent(id mail.ID, number uint64) bool {
	highestPossible := max(r.lastAnswered, r.unconfirmed[id])
	if number > highestPossible {
		r.neverSent[id] = number
	}
	recorded, ok := r.neverSent[id]
	return ok && recorded == number
}
