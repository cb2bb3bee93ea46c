package custody

import "github.com/postroad/postroad/node/mail"

// gate is a queue of messages about which a keeper (the node that stores their second copies) has yet to be told.
//
// Delivering a message may create children, such as bounces. The keeper must not hear of that step before the children
// have copies too, or the loss of this node would lose them. The gate parks such a parent when it reaches the front, so
// that it does not block the messages behind it.
type gate struct {
	waiting fifo // These messages wait for their turn.
	parked  fifo // These messages have had their turn, and wait for unpark.
}

// add queues a message, unless it is already waiting or parked.
func (g *gate) add(id mail.ID) {
	if !g.parked.contains(id) {
		g.waiting.add(id)
	}
}

// remove takes a message out of the gate, whether it is waiting or parked.
func (g *gate) remove(id mail.ID) {
	g.waiting.remove(id)
	g.parked.remove(id)
}

// contains reports whether a message is waiting or parked.
func (g *gate) contains(id mail.ID) bool { return g.waiting.contains(id) || g.parked.contains(id) }

// len returns the number of messages, including the parked messages.
func (g *gate) len() int { return g.waiting.len() + g.parked.len() }

// popUpTo removes and returns at most limit messages. uncopiedChildren gives the number of children without a copy for
// each parent. A message that has such children is parked instead of being returned.
func (g *gate) popUpTo(limit int, uncopiedChildren map[mail.ID]int) (ids []mail.ID) {
	for len(ids) < limit && g.waiting.len() > 0 {
		id, _ := g.waiting.pop()
		if uncopiedChildren[id] > 0 {
			g.parked.add(id)
		} else {
			ids = append(ids, id)
		}
	}
	return ids
}

// unpark moves a parked message to the end of the queue. The owner calls it when no child holds the message back any more.
func (g *gate) unpark(id mail.ID) {
	if g.parked.contains(id) {
		g.parked.remove(id)
		g.waiting.add(id)
	}
}
