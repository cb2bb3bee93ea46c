package custody

import "github.com/postroad/postroad/node/mail"

// In a handover, an owner that leaves asks the keeper to take a message over. From then on the keeper may deliver it at
// any moment. The owner must therefore leave the message alone, and does not copy it elsewhere, until it has
// relinquished the message or the keeper's list has shown that there is no copy.

// mayHandOver reports whether the message has a copy on a keeper that can take it over now.
func (m *message) mayHandOver() bool {
	if m == nil || m.keeper == nil {
		return false
	}
	return !m.handing && !m.damaged && m.source != Awaited && m.keeper.takesCopies()
}

// ToHandOver returns at most limit messages for which [Owner.HandOver] would succeed, in no order.
func (o *Owner) ToHandOver(limit int) (ids []mail.ID) {
	for id, m := range o.messages {
		if len(ids) == limit {
			break
		}
		if m.mayHandOver() {
			ids = append(ids, id)
		}
	}
	return ids
}

// HandOver begins a handover, and reports whether it has. The message must not change while [Owner.Handing] is true.
func (o *Owner) HandOver(id mail.ID) bool {
	m := o.messages[id]
	if !m.mayHandOver() {
		return false
	}
	m.handing = true
	m.keeper.handed.add(id)
	o.Changed(id) // The keeper must have the latest progress first.
	return true
}

// Handing reports whether a handover of the message has begun, and its result is still open.
func (o *Owner) Handing(id mail.ID) bool {
	m := o.messages[id]
	return m != nil && m.handing
}

// GiveUpHandover ends the wait for a keeper that stays away. If it has taken the message over, that comes twice.
func (o *Owner) GiveUpHandover(id mail.ID) {
	if m := o.messages[id]; m != nil {
		m.handing = false
		o.queueForCopy(id)
	}
}

// popHanded dequeues at most limit messages that p is to take over. A message stays queued until an earlier request has
// carried its progress.
func (o *Owner) popHanded(p *partner, limit int) (ready []mail.ID) {
	for _, id := range p.handed.popUpTo(limit, o.uncopiedChildren) {
		switch m := o.messages[id]; {
		case !m.isKeptBy(p) || !m.handing:
		case m.needsUpdate:
			p.handed.add(id)
		default:
			ready = append(ready, id)
		}
	}
	return ready
}

// HandedOver schedules the takeover of a message whose owner leaves the organisation.
func (k *Keeper) HandedOver(id mail.ID) { k.scheduleTakeover(id, "it is being removed") }
