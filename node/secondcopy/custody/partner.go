package custody

import (
	"slices"
	"time"

	"github.com/postroad/postroad/node/mail"
)

// These are the owner's time limits for its keepers. Slow and Stall measure silence while a response is due, not the age
// of a request: each response restarts the clock.
const (
	// Slow is the silence after which a keeper is ranked behind the other keepers.
	Slow = 500 * time.Millisecond
	// Penalty is how long a slow keeper stays ranked behind the others.
	Penalty = 30 * time.Second
	// Stall is how long a keeper may be silent before the copies in flight go to another keeper.
	Stall = 2 * time.Second
	// Grace is how long a keeper may be disconnected before its messages are copied to another. A restart takes less.
	Grace = 20 * time.Second
)

// partner is the owner's record of one keeper. The owner is this node, which delivers the messages. A keeper is another
// node, which stores second copies of them and takes them over (delivers them itself) if the owner loses them or is gone.
// The type [Keeper] is the state on the keeper's own node.
//
// The owner opens a stream to the keeper, and the keeper begins it with a list of its copies and takeovers. After the
// list, the owner sends requests with new copies and with news of the existing copies, and the keeper answers each request.
type partner struct {
	server mail.GUID
	wanted bool // The settings name this server as a keeper.
	copies int  // This many messages are assigned to the keeper.

	awaitingList bool      // Delivery waits for the keeper's list, because the keeper may have taken mail over.
	everListed   bool      // The keeper has sent a complete list, in this stream or an earlier stream.
	awaySince    time.Time // At this time the record was created, or the last stream with a complete list ended.
	graceExpired bool      // The keeper has been away for Grace or longer, so its copies no longer count.
	slowUntil    time.Time // The keeper's Penalty ends at this time. It is zero if there is no penalty.

	streamNumber int // This number rises with each stream.
	streamState
}

// streamState is the part of a partner that is reset when its stream ends. Unsent news may be discarded then, because
// the next list shows the same differences again.
type streamState struct {
	connected    bool
	listComplete bool // The keeper has sent its whole list.
	full         bool // The keeper has said that it takes no new copies.
	stalled      bool // The keeper has been silent for Stall.

	unanswered  int       // This many requests wait for their responses.
	silentSince time.Time // The wait for the next response began at this time.
	movingUntil time.Time // The line explains the keeper's silence until this time.

	inFlight fifo // These copies were handed out for sending, and the keeper has not confirmed them yet.

	// The remaining fields queue the unsent news. A gate is a fifo that holds a message back until its children, such as
	// its bounces, have copies.
	lost         fifo // The owner's spool has lost the message, so the keeper must take it over.
	relinquished fifo // The keeper has taken the message over, and the owner has deleted the original.
	changed      gate // The message's progress (delivery state) has changed.
	maybeStale   gate // The keeper's version of the progress may be out of date. This news follows changed.
	drop         gate // The copy is no longer needed.
	damaged      gate // The original is unreadable, so the keeper must take it over.
	handed       gate // The owner leaves, so the keeper must take the message over.
}

// takesCopies reports whether new copies may be sent to the keeper now.
func (p *partner) takesCopies() bool {
	responsive := p.listComplete && !p.stalled
	return p.wanted && responsive && !p.full
}

// unsentNews returns the number of entries in all the keeper's queues of news.
func (p *partner) unsentNews() int {
	return p.lost.len() + p.relinquished.len() + p.changed.len() + p.maybeStale.len() + p.drop.len() + p.damaged.len() + p.handed.len()
}

// partner returns the record of a keeper, or nil if there is none.
func (o *Owner) partner(server mail.GUID) *partner {
	for _, p := range o.partners {
		if p.server == server {
			return p
		}
	}
	return nil
}

// chosenPartner returns the keeper for new copies, or nil if no keeper takes copies. Using one keeper at a time lets many
// copies share a disk sync. The choice is the most preferred keeper without a penalty. If all keepers have been slow, it
// is the keeper whose penalty ends first.
func (o *Owner) chosenPartner() (best *partner) {
	for _, p := range o.partners {
		if !p.takesCopies() {
			continue
		}
		if best == nil || p.slowUntil.Before(best.slowUntil) {
			best = p
		}
	}
	return best
}

// Chosen returns the keeper for new copies, or zero if no keeper takes copies.
func (o *Owner) Chosen() (keeper mail.GUID) {
	if p := o.chosenPartner(); p != nil {
		keeper = p.server
	}
	return keeper
}

// Available reports whether a copy is worth waiting for: a keeper takes copies, or a wanted keeper has been asked for its
// list and has neither sent it nor proved unreachable.
func (o *Owner) Available() bool {
	return slices.ContainsFunc(o.partners, func(p *partner) bool {
		mayBeReadySoon := p.wanted && p.awaitingList
		return p.takesCopies() || mayBeReadySoon
	})
}

// Paused reports whether delivery must wait until the keepers have said which messages they took over.
func (o *Owner) Paused() bool {
	return slices.ContainsFunc(o.partners, func(p *partner) bool { return p.awaitingList })
}

// Ask pauses delivery until a keeper has sent its list or has proved unreachable. It creates the record of an unknown
// keeper, and does not pause for a keeper whose current stream already has a complete list.
func (o *Owner) Ask(keeper mail.GUID, now time.Time) {
	if p := o.partner(keeper); p != nil {
		p.awaitingList = !p.listComplete
		return
	}
	o.partners = append(o.partners, &partner{server: keeper, awaySince: now, awaitingList: true})
}

// SetKeepers sets the wanted keepers in order of preference. Copies on any other keeper are moved to these.
func (o *Owner) SetKeepers(wanted []mail.GUID, now time.Time) {
	for _, keeper := range wanted {
		if o.partner(keeper) == nil {
			o.Ask(keeper, now)
		}
	}
	for _, p := range o.partners {
		p.wanted = slices.Contains(wanted, p.server)
	}
	slices.SortStableFunc(o.partners, func(a, b *partner) int {
		return slices.Index(wanted, a.server) - slices.Index(wanted, b.server)
	})
	o.queueAllForCopy()
}

// Forget removes the record of a disconnected keeper, and queues all its messages to be copied to another keeper.
func (o *Owner) Forget(keeper mail.GUID) {
	p := o.partner(keeper)
	o.partners = slices.DeleteFunc(o.partners, func(other *partner) bool { return other == p })
	p.streamNumber++ // No copy is confirmed in a stream with the new number.
	o.recopyUnconfirmed(p)
}

// recopyUnconfirmed gives up the copies that p has neither listed nor stored in its current stream, and queues their
// messages for copying.
func (o *Owner) recopyUnconfirmed(p *partner) {
	for _, m := range o.messages {
		if m.keeper == p && m.confirmedInStream != p.streamNumber {
			m.keeper, m.handing = nil, false
			p.copies--
		}
	}
	o.queueAllForCopy()
}

// Connected records the start of a stream. The caller then goes through the keeper's list: it calls [Owner.Holds] for each
// copy, and [Owner.Relinquished] for each takeover once the original is deleted. Then it calls [Owner.Listed].
func (o *Owner) Connected(keeper mail.GUID) {
	p := o.partner(keeper)
	p.streamNumber++
	p.streamState = streamState{connected: true}
}

// Listed records the end of a keeper's list. full says that the keeper takes no new copies. Messages that the keeper
// should have listed and did not are copied again. NextCopy and News must not be called for the keeper before Listed.
func (o *Owner) Listed(keeper mail.GUID, full bool) {
	p := o.partner(keeper)
	p.listComplete = true
	p.everListed = true
	p.awaitingList = false
	p.graceExpired = false
	p.full = full
	o.recopyUnconfirmed(p)
}

// Disconnected records that a stream has ended or could not be opened. Delivery stops waiting for the keeper's list.
// The keeper's stored copies still count until Grace has passed.
func (o *Owner) Disconnected(keeper mail.GUID, now time.Time) {
	p := o.partner(keeper)
	if p.listComplete { // A failed attempt to connect does not restart Grace.
		p.awaySince = now
	}
	o.requeueInFlight(p)
	p.streamState = streamState{}
	if p.awaitingList {
		p.awaitingList = false
		o.queueAllForCopy()
	}
}

// requeueInFlight queues the copies that p has not confirmed once more, so that another keeper can get them.
func (o *Owner) requeueInFlight(p *partner) {
	for _, id := range p.inFlight.order {
		o.queueForCopy(id)
	}
}

// Sent records a request to a keeper. The clock for Slow and Stall starts unless it already runs for an earlier request.
func (o *Owner) Sent(keeper mail.GUID, now time.Time) {
	p := o.partner(keeper)
	p.unanswered++
	if p.unanswered == 1 {
		p.silentSince = now
	}
}

// Answered records a keeper's response, and gives the keeper a penalty if the response was slow. full says that the
// keeper takes no new copies.
func (o *Owner) Answered(keeper mail.GUID, full bool, now time.Time) {
	p := o.partner(keeper)
	if now.Sub(p.silentSince) >= Slow {
		p.slowUntil = now.Add(Penalty)
	}
	p.unanswered--
	p.silentSince = now
	p.stalled = false
	p.full = full
}

// Moving records that octets have crossed the line to a keeper, and that the next ones may take until the given time.
// Silence before that time does not count for Stall. It counts for Slow, so that a keeper on a better line is preferred.
func (o *Owner) Moving(keeper mail.GUID, until time.Time) {
	if p := o.partner(keeper); p != nil {
		p.movingUntil = until
	}
}

// Tick applies the time limits Penalty, Stall and Grace. The caller calls it regularly.
func (o *Owner) Tick(now time.Time) {
	for _, p := range o.partners {
		if now.After(p.slowUntil) {
			p.slowUntil = time.Time{}
		}
		silentTooLong := p.unanswered > 0 && now.Sub(p.silentSince) >= Stall && now.Sub(p.movingUntil) >= Stall
		if silentTooLong && !p.stalled {
			p.stalled = true
			p.slowUntil = now.Add(Penalty)
			o.requeueInFlight(p)
		}
		awayTooLong := !p.listComplete && now.Sub(p.awaySince) >= Grace
		if awayTooLong && !p.graceExpired {
			p.graceExpired = true
			o.queueAllForCopy()
		}
	}
}

// KeeperState is the owner's summary of one keeper.
type KeeperState struct {
	Wanted     bool // The settings name this server as a keeper.
	Listed     bool // The keeper is connected and has sent its whole list.
	Full       bool // The keeper has said that it takes no new copies.
	Stalled    bool // The keeper has been silent for Stall.
	Copies     int  // This many messages are assigned to the keeper.
	Unanswered int  // This many requests wait for their responses.
	Pending    int  // This is the number of copies in flight plus the number of unsent news.
}

// KeeperState returns the summary of a keeper, which must be known from Ask or SetKeepers.
func (o *Owner) KeeperState(keeper mail.GUID) KeeperState {
	p := o.partner(keeper)
	return KeeperState{
		Wanted:     p.wanted,
		Listed:     p.listComplete,
		Full:       p.full,
		Stalled:    p.stalled,
		Copies:     p.copies,
		Unanswered: p.unanswered,
		Pending:    p.inFlight.len() + p.unsentNews(),
	}
}

// Drained reports whether a keeper is no longer wanted and has no copies or work left, so that its stream can be closed.
func (s KeeperState) Drained() bool {
	nothingLeft := s.Copies+s.Unanswered+s.Pending == 0
	return !s.Wanted && s.Listed && nothingLeft
}
