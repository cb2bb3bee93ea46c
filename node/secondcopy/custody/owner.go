package custody

import (
	"slices"

	"github.com/postroad/postroad/node/mail"
)

// Owner tracks which of this node's messages need a second copy, and which keeper holds each copy. A keeper is another
// node. It stores the copy, and takes it over (delivers it) if this node loses the message or is gone.
//
// The normal life of a message is Add, NextCopy, Kept, any number of Changed, and Finished. The Owner does no I/O. It
// queues news for each keeper, such as "drop this copy", which the caller fetches with [Owner.News] and sends.
//
// The Owner lives in memory only. Each keeper begins its stream (connection) with a list of its copies and takeovers,
// from which [Owner.Holds] and [Owner.Relinquished] rebuild the state after a restart or a broken stream.
//
// Each copy carries a [Mark], which is a position in the write history of this node's spool. When a keeper lists a copy
// whose message is gone, the mark tells a finished message from a message that was lost with the disk.
type Owner struct {
	messages  map[mail.ID]*message
	partners  []*partner // These are the records of the keepers. The wanted keepers are in order of preference.
	unclaimed int        // This many messages were found at startup, and no keeper has listed or stored them yet.

	urgent  fifo // These messages are copied first, because an SMTP client or a parent waits for their copies.
	backlog fifo // These messages need a copy too.

	// A child is a message, such as a bounce, that was created by delivering another message, its parent. News of the
	// parent waits until the child has a copy (see children.go).
	parentOf         map[mail.ID]mail.ID // Each child that still holds back its parent's news has an entry.
	uncopiedChildren map[mail.ID]int     // This counts those children for each parent.

	receipts map[mail.GUID]*Receipts // An entry outlives Forget, because the keeper may come back.
}

// message is the owner's record of one message that should have a copy. Its progress is its delivery state, which the
// keeper stores too, so that a takeover does not serve the same recipients again.
type message struct {
	source  Source
	damaged bool // This node cannot read the message.
	handing bool // The keeper is asked to take the message over (see handover.go).

	// needsUpdate says that the keeper's version of the progress may be out of date.
	needsUpdate bool
	// resentBeforeDrop says that the message was sent to a keeper again before that keeper was told to drop its old copy.
	// The keeper then retains the old copy with its old progress and mark.
	resentBeforeDrop bool

	keeper            *partner // This keeper holds the copy. It is nil if no keeper does.
	confirmedInStream int      // The keeper last listed or stored the copy in the stream with this number.
	keeperDigest      uint64   // This is the hash of the progress that the keeper has or was last sent.
}

// needsCopy reports whether the message should be sent to a keeper: it is readable, and it has no copy on a keeper that
// still counts. A keeper counts while the settings name it (wanted) and it has not been away for [Grace]. The result is
// false for a nil message.
func (m *message) needsCopy() bool {
	if m == nil || m.damaged || m.handing {
		return false
	}
	return m.keeper == nil || !m.keeper.wanted || m.keeper.graceExpired
}

// isKeptBy reports whether p is the keeper of the message. It is false for a nil message.
func (m *message) isKeptBy(p *partner) bool { return m != nil && m.keeper == p }

// Source says how a message came to need a copy.
type Source uint8

const (
	// Late is the ordinary state, in which no client waits for the copy. A message starts in it if it was generated here
	// or taken over, or if the setting changed. Messages of the other sources become Late when their special case ends.
	Late Source = iota
	// Awaited means that an SMTP client waits for the copy.
	Awaited
	// Found means that the message was in the spool at startup, so a keeper may have a copy already.
	Found
	// FoundChild is like Found, for a message that was generated here and may be the child of an unknown parent.
	FoundChild
)

// foundAtStartup reports whether the source is Found or FoundChild.
func (s Source) foundAtStartup() bool { return s == Found || s == FoundChild }

// NewOwner returns an Owner that has no messages and no keepers.
func NewOwner() *Owner {
	return &Owner{
		messages:         map[mail.ID]*message{},
		parentOf:         map[mail.ID]mail.ID{},
		uncopiedChildren: map[mail.ID]int{},
		receipts:         map[mail.GUID]*Receipts{},
	}
}

// Add registers a spooled message that needs a copy, unless it is registered already. A message that was found at startup
// is not queued for copying yet, because a keeper's list may show that it has a copy.
func (o *Owner) Add(id mail.ID, source Source) {
	if o.messages[id] != nil {
		return
	}
	o.messages[id] = &message{source: source}
	if source == FoundChild {
		o.Expect(unknownParent(), id)
	}
	if source.foundAtStartup() {
		o.unclaimed++
	} else {
		o.queueForCopy(id)
	}
}

// Unclaimed reports whether a message found at startup is still unaccounted for, so that a keeper may have taken it over.
// While that is so, the caller delays delivery for a short time for keepers that may still be starting.
func (o *Owner) Unclaimed() bool { return o.unclaimed > 0 }

// makeOrdinary ends the special treatment of a message that a client awaited or that was found at startup.
func (o *Owner) makeOrdinary(m *message) {
	if m.source.foundAtStartup() {
		o.unclaimed--
	}
	m.source = Late
}

// Changed records that the progress of a message may have changed, and queues an update for its keeper.
func (o *Owner) Changed(id mail.ID) {
	m := o.messages[id]
	if m == nil {
		return
	}
	m.needsUpdate = true
	if m.keeper != nil {
		m.keeper.changed.add(id)
	}
}

// Damaged records that this node cannot read a message. Its keeper is told to take it over. The message cannot be copied
// any more, so its parent stops waiting for that.
func (o *Owner) Damaged(id mail.ID) {
	m := o.messages[id]
	if m == nil {
		return
	}
	m.damaged = true
	if m.keeper != nil {
		m.keeper.damaged.add(id)
	}
	o.releaseParent(id)
}

// Readable undoes [Owner.Damaged], and queues the message for copying if it needs a copy. [Owner.News] skips a request
// for a takeover that is still queued. A parent that Damaged has released does not wait for the message again.
func (o *Owner) Readable(id mail.ID) {
	m := o.messages[id]
	if m == nil {
		return
	}
	m.damaged = false
	o.releaseParent(id) // A parent that still waits is released only if the message has a copy.
	o.queueForCopy(id)
}

// Finished records that a message has left the spool or no longer needs a copy. Its keeper is told to drop the copy.
func (o *Owner) Finished(id mail.ID) {
	if m := o.messages[id]; m != nil {
		o.unassignKeeper(id, m)
		o.makeOrdinary(m)
		delete(o.messages, id)
		o.urgent.remove(id)
		o.backlog.remove(id)
	}
	o.releaseParent(id)
}

// unassignKeeper takes a message away from its keeper, if it has one, and has that keeper drop the copy.
func (o *Owner) unassignKeeper(id mail.ID, m *message) {
	p := m.keeper
	if p == nil {
		return
	}
	p.copies--
	if p.connected { // For a disconnected keeper, its next list leads to the drop.
		p.drop.add(id)
	}
	p.changed.remove(id)
	m.keeper = nil
}

// ClientStoppedWaiting records that the SMTP client no longer waits for the copy, which moves the message to the backlog.
func (o *Owner) ClientStoppedWaiting(id mail.ID) {
	if m := o.messages[id]; m != nil {
		o.makeOrdinary(m)
		o.urgent.remove(id)
		o.queueForCopy(id)
	}
}

// queueForCopy puts a message into the urgent queue or the backlog, if it needs a copy.
func (o *Owner) queueForCopy(id mail.ID) {
	m := o.messages[id]
	if !m.needsCopy() {
		return
	}
	_, isChild := o.parentOf[id]
	knownParentWaits := isChild && m.source == Late
	if m.source == Awaited || knownParentWaits {
		o.urgent.add(id)
	} else {
		o.backlog.add(id)
	}
}

// queueAllForCopy queues every message that needs a copy, in the order of the IDs.
//
// Messages that were found at startup wait for the keepers' lists, which may show that they have copies. A Found message
// waits until each keeper has sent a list or has been away for Grace. A FoundChild holds back the news of all messages,
// so it waits only until each keeper has sent a list or has proved unreachable (see [Owner.Paused]).
func (o *Owner) queueAllForCopy() {
	listsMissing := slices.ContainsFunc(o.partners, func(p *partner) bool { return !p.everListed && !p.graceExpired })
	paused := o.Paused()
	var ids []mail.ID
	for id, m := range o.messages {
		var waitsForLists bool
		switch m.source {
		case Found:
			waitsForLists = listsMissing
		case FoundChild:
			waitsForLists = paused
		}
		if m.needsCopy() && !waitsForLists && !o.backlog.contains(id) {
			ids = append(ids, id)
		}
	}
	slices.SortFunc(ids, mail.ID.Compare)
	for _, id := range ids {
		o.queueForCopy(id)
	}
}

// Queued reports whether NextCopy may have a message to return.
func (o *Owner) Queued() bool { return o.urgent.len()+o.backlog.len() > 0 }

// NextCopy returns the next message to copy to a keeper. ok is false if there is none, or if new copies currently go to
// another keeper. Kept, NotKept or Disconnected must follow for each returned message.
//
// awaited says that an SMTP client waits for the copy. Such a message got a [Mark] when it was accepted. For any other
// message, the caller must set a new mark in the spool before sending.
func (o *Owner) NextCopy(keeper mail.GUID) (id mail.ID, awaited, ok bool) {
	p := o.partner(keeper)
	if p != o.chosenPartner() {
		return id, false, false
	}
	for {
		id, ok = o.popQueued()
		if !ok {
			return id, false, false
		}
		m := o.messages[id]
		if !m.needsCopy() || p.inFlight.contains(id) {
			continue
		}
		p.inFlight.add(id)
		if p.drop.contains(id) { // The keeper has an old copy, and dropping that later would delete the new copy.
			m.resentBeforeDrop = true
			p.drop.remove(id)
		}
		return id, m.source == Awaited, true
	}
}

// popQueued removes and returns the first urgent message, or else the first message of the backlog.
func (o *Owner) popQueued() (id mail.ID, ok bool) {
	if o.urgent.len() > 0 {
		return o.urgent.pop()
	}
	return o.backlog.pop()
}

// Kept records that a keeper has stored a copy. digest is the hash of the progress that the keeper has.
func (o *Owner) Kept(keeper mail.GUID, id mail.ID, digest uint64) {
	p := o.partner(keeper)
	p.inFlight.remove(id)
	if m := o.messages[id]; m != nil && m.resentBeforeDrop {
		digest = spoilDigest(digest)
		m.needsUpdate = true
	}
	o.recordCopy(p, id, digest)
}

// NotKept records that a copy was refused or not sent, and queues the message again.
func (o *Owner) NotKept(keeper mail.GUID, id mail.ID) {
	p := o.partner(keeper)
	p.inFlight.remove(id)
	if !o.messages[id].isKeptBy(p) {
		p.drop.add(id) // NextCopy may have cancelled the drop of an old copy.
	}
	o.queueForCopy(id)
}

// Holds records a copy in a keeper's list. digest is the hash of the progress that the keeper has.
//
// markPassed says whether the owner's spool contains all writes up to the copy's [Mark], which proves that the spool once
// had the message. A message that is gone despite that proof was finished, and its copy is dropped. A message that is gone
// without that proof was lost, and the keeper is told to take it over. If the message is present without that proof, as
// after a rollback of the disk, the copy stays and is updated so that it gets a valid mark.
func (o *Owner) Holds(keeper mail.GUID, id mail.ID, digest uint64, markPassed bool) {
	p := o.partner(keeper)
	if !markPassed {
		if o.messages[id] == nil {
			p.lost.add(id)
			return
		}
		digest = spoilDigest(digest)
	}
	o.recordCopy(p, id, digest)
}

// spoilDigest returns a digest that differs from the keeper's. Recording it forces an update even if the progress is
// unchanged, and that update gives the copy a valid mark.
func spoilDigest(digest uint64) uint64 { return ^digest }

// recordCopy records that p has listed or stored a copy with the given digest. It makes p the keeper of the message, and
// queues the news that p has missed. If the message is gone or stays with another keeper, p's copy is dropped instead.
func (o *Owner) recordCopy(p *partner, id mail.ID, digest uint64) {
	m := o.messages[id]
	if m == nil || m.staysWithOtherKeeper(p) {
		p.drop.add(id)
		return
	}
	if m.keeper != p {
		o.unassignKeeper(id, m)
		m.keeper = p
		p.copies++
		// A drop is queued for p if another keeper's list took the message away between two pages of p's list.
		p.drop.remove(id)
	}
	// A known change goes into changed. A mere doubt about the keeper's progress goes into maybeStale, which is sent later.
	if m.needsUpdate {
		p.changed.add(id)
	} else if m.keeperDigest != digest || m.source.foundAtStartup() {
		m.needsUpdate = true
		p.maybeStale.add(id)
	}
	if m.damaged {
		p.damaged.add(id)
	}
	if m.handing {
		p.handed.add(id)
	}
	m.confirmedInStream = p.streamNumber
	m.keeperDigest = digest
	o.makeOrdinary(m)
	o.releaseParent(id)
}

// staysWithOtherKeeper decides between two copies of the message. It reports whether the message has a keeper other than
// candidate that is connected, has sent its whole list and keeps the message. That keeper loses the message only if the
// settings name the candidate, and the keeper is not named or is stalled (silent for [Stall] while a response is due).
func (m *message) staysWithOtherKeeper(candidate *partner) bool {
	current := m.keeper
	if m.handing {
		return current != candidate
	}
	if current == nil || current == candidate || !current.listComplete {
		return false
	}
	currentIsGood := current.wanted && !current.stalled
	return currentIsGood || !candidate.wanted
}

// Relinquished records that this node has deleted a message that a keeper took over, and queues the confirmation for
// that keeper.
func (o *Owner) Relinquished(keeper mail.GUID, id mail.ID) {
	o.Finished(id)
	o.partner(keeper).relinquished.add(id)
}

// KeeperOf returns the keeper of a message's copy, and whether the message should have a copy. The keeper is zero if there
// is no copy, or if its keeper has been away for Grace or longer. Callers use the results to decide whether an SMTP client
// must still wait for the copy, and whether the children of the message need copies too.
func (o *Owner) KeeperOf(id mail.ID) (keeper mail.GUID, wanted bool) {
	m := o.messages[id]
	if m != nil && m.keeper != nil && !m.keeper.graceExpired {
		keeper = m.keeper.server
	}
	return keeper, m != nil
}

// Count returns how many messages have a copy on a connected keeper that has sent its list, and how many do not.
func (o *Owner) Count() (copied, without int) {
	for _, p := range o.partners {
		if p.listComplete {
			copied += p.copies
		}
	}
	return copied, len(o.messages) - copied
}
