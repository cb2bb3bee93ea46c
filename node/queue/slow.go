package queue

import (
	"errors"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/mail"
)

// A message is slow if the mail rules need more than a few milliseconds for it.
const (
	quickSteps   = 4_000_000 // steps of header search, as filter.Compare.Steps counts them
	quickMatches = 10_000    // its recipients times the number of rules
)

// errSlow ends the first attempt to plan a slow message.
var errSlow = errors.New("the mail rules need long for this message")

// slowLane queues the slow messages. Only one worker at a time plans such a message, so the other workers stay free for ordinary mail.
type slowLane struct {
	items []item
	last  mail.ID // the message taken last; the lane is busy while a worker has it
}

// demote moves an item from its worker to the slow lane.
func (in *intake) demote(it item) {
	in.mu.Lock()
	defer in.mu.Unlock()
	defer pace.Wake(in.work)
	in.atRest(it.id)
	it.slow = true
	in.slow.items = append(in.slow.items, it)
}

// takeSlow returns the next slow message, unless a worker is planning one.
func (in *intake) takeSlow() (it item, ok bool) {
	for len(in.slow.items) > 0 {
		if _, occupied := in.working[in.slow.last]; occupied {
			break
		}
		it = in.slow.items[0]
		in.slow.items[0] = item{}
		in.slow.items = in.slow.items[1:]
		if in.current(it) {
			in.working[it.id] = struct{}{}
			in.slow.last = it.id
			return it, true
		}
		in.stale--
	}
	return item{}, false
}
