package custody

import "github.com/postroad/postroad/node/mail"

// News is a batch of changes that the owner (this node, which delivers the messages) sends to a keeper (a node that stores
// second copies of them). To take a message over means that the keeper delivers its copy.
type News struct {
	// Changed lists messages whose progress (delivery state) may differ from the keeper's version. The caller reads the
	// progress of each from the spool, and then asks [Owner.ShouldUpdate] whether to send it.
	Changed []mail.ID
	// Drop lists copies that are no longer needed.
	Drop []mail.ID
	// Lost lists messages that the owner's spool has lost. The keeper takes them over.
	Lost []mail.ID
	// Damaged lists messages that the owner cannot read. The keeper takes them over.
	Damaged []mail.ID
	// HandedOver lists messages of an owner that leaves. The keeper takes them over.
	HandedOver []mail.ID
	// Relinquished lists takeovers whose originals the owner has deleted. The keeper may forget them.
	Relinquished []mail.ID
}

// News dequeues the pending news for a keeper, at most limit IDs of each kind. Changed, Drop and Damaged leave out a
// message until its children, such as its bounces, have copies. Otherwise the loss of this node would lose the children.
func (o *Owner) News(keeper mail.GUID, limit int) News {
	p := o.partner(keeper)
	news := News{
		Lost:         p.lost.popUpTo(limit),
		Relinquished: p.relinquished.popUpTo(limit),
	}
	if o.mustAwaitFoundChildren(p) {
		return news
	}
	news.Drop = p.drop.popUpTo(limit, o.uncopiedChildren)
	news.HandedOver = o.popHanded(p, limit) // This comes before popChanged, whose updates the caller may still put off.
	news.Changed = o.popChanged(p, limit)
	news.Damaged = o.popDamaged(p, limit)
	return news
}

// mustAwaitFoundChildren reports whether p's news must wait for children that were found in the spool at startup and have
// no copy yet. Their parents are unknown, so any message may be one of the parents. The exception is a full keeper when no
// other keeper is available: only drops can make room on it for those children.
func (o *Owner) mustAwaitFoundChildren(p *partner) bool {
	if o.uncopiedChildren[unknownParent()] == 0 {
		return false
	}
	return !p.full || o.Available()
}

// popChanged dequeues at most limit messages whose progress p may lack, and clears their needsUpdate flags. Known changes
// come before mere doubts. It skips entries that have become obsolete while they were queued.
func (o *Owner) popChanged(p *partner, limit int) []mail.ID {
	queued := p.changed.popUpTo(limit, o.uncopiedChildren)
	queued = append(queued, p.maybeStale.popUpTo(limit-len(queued), o.uncopiedChildren)...)
	current := queued[:0]
	for _, id := range queued {
		if m := o.messages[id]; m.isKeptBy(p) && m.needsUpdate {
			m.needsUpdate = false
			current = append(current, id)
		}
	}
	return current
}

// popDamaged dequeues at most limit messages that p is to take over because they are unreadable here. It skips entries
// that have become obsolete while they were queued.
func (o *Owner) popDamaged(p *partner, limit int) []mail.ID {
	queued := p.damaged.popUpTo(limit, o.uncopiedChildren)
	current := queued[:0]
	for _, id := range queued {
		if m := o.messages[id]; m.isKeptBy(p) && m.damaged {
			current = append(current, id)
		}
	}
	return current
}

// ShouldUpdate reports whether the progress that the caller has just read must be sent to the keeper, and if so records
// it as sent. digest is the hash of that progress. If the message has moved to another keeper or has got uncopied children
// since [Owner.News] named it, the update is put off and the message is marked as changed again.
func (o *Owner) ShouldUpdate(keeper mail.GUID, id mail.ID, digest uint64) bool {
	m := o.messages[id]
	if !m.isKeptBy(o.partner(keeper)) || o.uncopiedChildren[id] > 0 {
		o.Changed(id)
		return false
	}
	differs := m.keeperDigest != digest
	m.keeperDigest = digest
	return differs
}
