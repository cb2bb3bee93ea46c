package custody

import (
	"maps"
	"slices"
	"time"

	"github.com/postroad/postroad/node/mail"
)

// Remember is how long a keeper remembers takeovers that the owner has not confirmed.
const Remember = 30 * 24 * time.Hour

// Spool is the identity of a spool. A node that starts on a new disk has a new identity.
type Spool [16]byte

// Mark is a position in the write history of the owner's spool (see spool.Mark). Only the owner can interpret it.
type Mark struct{ Run, Number uint64 }

// Copy is a keeper's in-memory record of one copy.
type Copy struct {
	Spool         Spool     // The copy came from this spool of the owner.
	Mark          Mark      // The owner sent this mark with the copy or with its latest update.
	Digest        uint64    // This is the hash of the stored progress, which is the message's delivery state.
	VirtualServer mail.GUID // This virtual server accepted the message, and its takeOverAfter setting applies.
	Updated       bool      // A progress record is stored with the copy.
	Blocked       bool      // That record says that the message's client is blocked.
}

// Taken sums up the takeovers from one spool that the owner has not confirmed yet.
type Taken struct {
	Spool    Spool
	Messages int
	Last     time.Time // This is the time of the latest takeover.
	Replaced bool      // The owner is known to run on another spool now.
}

// Keeper tracks the second copies that this node stores for one other node, the owner of the messages.
//
// The keeper does not deliver a copy unless the owner has lost the message or is gone. Then it takes the copy over, which
// makes it a message of this node. A takeover is first scheduled, then fetched with [Keeper.Due], and then recorded with
// [Keeper.Took]. The keeper remembers the takeover until the owner confirms that it has deleted the original, so that an
// owner that returns does not deliver the message again.
//
// The owner connects by opening a stream, and the keeper begins each stream by listing its copies and takeovers.
type Keeper struct {
	copies                map[mail.ID]Copy
	copiesByVirtualServer map[mail.GUID]int    // These counts save Tick from looking at every copy.
	blocked               int                  // This many copies are Blocked.
	takeovers             map[Spool]*takeovers // The owner has not confirmed these takeovers yet.

	scheduled fifo               // These copies are to be taken over.
	reasons   map[mail.ID]string // Each scheduled takeover has a reason, which administrators see.

	connected  bool
	ownerSpool Spool         // The owner named this spool in its latest stream. It is zero before the first stream.
	unreported fifo          // The current stream has yet to report these takeovers.
	silence    time.Duration // The owner has been both disconnected and down for this long.
}

// takeovers are the unconfirmed takeovers from one spool of the owner.
type takeovers struct {
	ids    map[mail.ID]bool
	latest time.Time
}

// NewKeeper returns a Keeper that has no copies and whose owner is not connected.
func NewKeeper() *Keeper {
	return &Keeper{
		copies:                map[mail.ID]Copy{},
		copiesByVirtualServer: map[mail.GUID]int{},
		takeovers:             map[Spool]*takeovers{},
		reasons:               map[mail.ID]string{},
	}
}

// Copy looks up the copy of a message.
func (k *Keeper) Copy(id mail.ID) (Copy, bool) {
	c, ok := k.copies[id]
	return c, ok
}

// Stored records that a new or updated copy is on disk.
func (k *Keeper) Stored(id mail.ID, c Copy) {
	old, known := k.copies[id]
	if !known {
		k.copiesByVirtualServer[c.VirtualServer]++
	}
	if old.Blocked {
		k.blocked--
	}
	if c.Blocked {
		k.blocked++
	}
	k.copies[id] = c
}

// Blocked counts the copies of messages whose client is blocked.
func (k *Keeper) Blocked() int { return k.blocked }

// Dropped records that a copy is gone, and cancels its takeover if that was scheduled.
func (k *Keeper) Dropped(id mail.ID) {
	c, ok := k.copies[id]
	if !ok {
		return
	}
	if c.Blocked {
		k.blocked--
	}
	delete(k.copies, id)
	delete(k.reasons, id)
	k.scheduled.remove(id)
	k.copiesByVirtualServer[c.VirtualServer]--
	if k.copiesByVirtualServer[c.VirtualServer] == 0 {
		delete(k.copiesByVirtualServer, c.VirtualServer)
	}
}

// Connected records that the owner has opened a stream and runs on ownerSpool. It returns the copies to list, and
// [Keeper.Unreported] then returns the takeovers to list. Scheduled takeovers are cancelled, because the owner can now
// say which messages it has lost.
func (k *Keeper) Connected(ownerSpool Spool) []mail.ID {
	k.connected = true
	k.ownerSpool = ownerSpool
	k.silence = 0

	k.scheduled = fifo{}
	clear(k.reasons)

	k.unreported = fifo{}
	if taken := k.takeovers[ownerSpool]; taken != nil {
		for _, id := range sortedIDs(taken.ids) {
			k.unreported.add(id)
		}
	}
	return sortedIDs(k.copies)
}

// Disconnected records the end of the stream.
func (k *Keeper) Disconnected() { k.connected = false }

// Lost schedules the takeover of a message of which the owner's spool has no trace. The reason depends on whether the
// owner still runs on the spool from which the copy came.
func (k *Keeper) Lost(id mail.ID) {
	if k.copies[id].Spool == k.ownerSpool {
		k.scheduleTakeover(id, "its disk was set back or repaired")
	} else {
		k.scheduleTakeover(id, "its disk is lost")
	}
}

// Damaged schedules the takeover of a message that the owner cannot read.
func (k *Keeper) Damaged(id mail.ID) { k.scheduleTakeover(id, "damaged on its disk") }

// scheduleTakeover queues a copy for [Keeper.Due]. It does nothing if there is no such copy or if its takeover is already
// scheduled, so the first reason stays.
func (k *Keeper) scheduleTakeover(id mail.ID, reason string) {
	if _, ok := k.copies[id]; ok && k.reasons[id] == "" {
		k.reasons[id] = reason
		k.scheduled.add(id)
	}
}

// TakeAll schedules the takeover of all copies and returns true. If the owner is connected, it delivers its mail itself,
// so TakeAll does nothing and returns false.
func (k *Keeper) TakeAll(reason string) bool {
	if k.connected {
		return false
	}
	if k.scheduled.len() < len(k.copies) {
		for _, id := range sortedIDs(k.copies) {
			k.scheduleTakeover(id, reason)
		}
	}
	return true
}

// Tick measures how long the owner has been both disconnected and down according to link state. elapsed is the time since
// the previous call. Tick schedules the takeover of each copy whose virtual server's takeOverAfter has run out.
func (k *Keeper) Tick(elapsed time.Duration, ownerDown bool, takeOverAfter func(virtualServer mail.GUID) time.Duration) {
	if k.connected || !ownerDown {
		k.silence = 0
		return
	}
	k.silence += elapsed
	reasonByVirtualServer := map[mail.GUID]string{}
	for virtualServer := range k.copiesByVirtualServer {
		if limit := takeOverAfter(virtualServer); k.silence >= limit {
			reasonByVirtualServer[virtualServer] = "silent for " + limit.String()
		}
	}
	// Sorting all copies is expensive, so it waits until the takeovers that are already scheduled are done.
	if len(reasonByVirtualServer) == 0 || k.scheduled.len() > 0 {
		return
	}
	for _, id := range sortedIDs(k.copies) {
		if reason := reasonByVirtualServer[k.copies[id].VirtualServer]; reason != "" {
			k.scheduleTakeover(id, reason)
		}
	}
}

// Takeover is a copy that is to become a message of this node.
type Takeover struct {
	ID    mail.ID
	Spool Spool  // The copy came from this spool of the owner.
	Why   string // This is the reason in words for administrators.
}

// Due returns at most limit scheduled takeovers, and returns them again until Took or Dropped is called.
// The caller must not process a request of the owner between Due and that call.
func (k *Keeper) Due(limit int) (due []Takeover) {
	// The order of a fifo may contain removed IDs, which have no reason any more, and may contain an ID twice.
	for _, id := range k.scheduled.order {
		if len(due) == limit {
			break
		}
		takeover := Takeover{ID: id, Spool: k.copies[id].Spool, Why: k.reasons[id]}
		if takeover.Why != "" && !slices.Contains(due, takeover) {
			due = append(due, takeover)
		}
	}
	return due
}

// Took records that a takeover is on disk: the copy is gone, and the takeover is remembered. If the owner is connected
// and runs on the spool from which the copy came, the takeover is also queued for [Keeper.Unreported].
func (k *Keeper) Took(id mail.ID, from Spool, at time.Time) {
	k.Dropped(id)
	if len(k.copies) == 0 { // A Go map never shrinks, so only new maps free the memory.
		k.copies = map[mail.ID]Copy{}
		k.reasons = map[mail.ID]string{}
	}
	taken := k.takeovers[from]
	if taken == nil {
		taken = &takeovers{ids: map[mail.ID]bool{}}
		k.takeovers[from] = taken
	}
	taken.ids[id] = true
	if at.After(taken.latest) {
		taken.latest = at
	}
	if k.connected && from == k.ownerSpool {
		k.unreported.add(id)
	}
}

// Unreported dequeues at most limit takeovers that the current stream has yet to report to the owner.
func (k *Keeper) Unreported(limit int) []mail.ID { return k.unreported.popUpTo(limit) }

// HasTaken reports whether the keeper remembers having taken a message over.
func (k *Keeper) HasTaken(id mail.ID) bool {
	for _, taken := range k.takeovers {
		if taken.ids[id] {
			return true
		}
	}
	return false
}

// Expired returns the takeovers that are old enough to forget. All takeovers from one spool expire together, [Remember]
// after the latest of them. Takeovers from a replaced spool are kept for the full time too, because the old disk may
// merely have been unmounted.
func (k *Keeper) Expired(now time.Time) (ids []mail.ID) {
	for _, taken := range k.takeovers {
		if now.Sub(taken.latest) >= Remember {
			ids = slices.AppendSeq(ids, maps.Keys(taken.ids))
		}
	}
	return ids
}

// Forgot records that the stored note of a takeover was deleted, because the owner confirmed it or because it expired.
func (k *Keeper) Forgot(id mail.ID) {
	for spool, taken := range k.takeovers {
		delete(taken.ids, id)
		if len(taken.ids) == 0 {
			delete(k.takeovers, spool)
		}
	}
}

// Holding sums up a keeper's copies and takeovers for one owner.
type Holding struct {
	Connected bool
	Silent    time.Duration // The owner has been both disconnected and down for this long.
	Copies    int
	Due       int     // This many of the copies are scheduled for takeover.
	Taken     []Taken // There is one entry for each spool, in the order of their latest takeovers.
}

// Holding returns a summary of the keeper's state.
func (k *Keeper) Holding() Holding {
	h := Holding{Connected: k.connected, Silent: k.silence, Copies: len(k.copies), Due: k.scheduled.len()}
	ownerSpoolKnown := k.ownerSpool != Spool{}
	for spool, taken := range k.takeovers {
		h.Taken = append(h.Taken, Taken{
			Spool:    spool,
			Messages: len(taken.ids),
			Last:     taken.latest,
			Replaced: ownerSpoolKnown && spool != k.ownerSpool,
		})
	}
	slices.SortFunc(h.Taken, func(a, b Taken) int { return a.Last.Compare(b.Last) })
	return h
}

// NeedsReminder reports whether the keeper should ask the owner to connect, because copies or takeovers are unresolved.
// Takeovers from a replaced spool do not count, because the owner cannot confirm them.
func (h Holding) NeedsReminder() bool {
	if h.Connected {
		return false
	}
	return h.Copies > 0 || slices.ContainsFunc(h.Taken, func(t Taken) bool { return !t.Replaced })
}

// sortedIDs returns the keys of a map in ascending order, so that decisions do not depend on the map's random order.
func sortedIDs[V any](m map[mail.ID]V) []mail.ID {
	return slices.SortedFunc(maps.Keys(m), mail.ID.Compare)
}
