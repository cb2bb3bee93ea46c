package secondcopy

import (
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/spool"
)

// Orphan is a message whose owner is disconnected, and which this node holds as a copy or has taken over.
type Orphan struct {
	ID       mail.ID
	Owner    mail.GUID
	Silent   time.Duration  // how long the owner has been down
	Envelope *mail.Envelope // nil if the message was taken over; it then has a new ID
}

// absent returns the disconnected owners that have copies or takeovers here, each with its downtime.
func (k *keeper) absent() map[*ownerState]time.Duration {
	k.mu.Lock()
	defer k.mu.Unlock()
	silent := map[*ownerState]time.Duration{}
	for _, w := range k.owners {
		if h := w.core.Holding(); !h.Connected && h.Copies+len(h.Taken) > 0 {
			silent[w] = h.Silent
		}
	}
	return silent
}

// Orphan finds a message by the ID that its owner gave it.
func (k *keeper) Orphan(id mail.ID) (found []Orphan) {
	for w, silent := range k.absent() {
		var kept, taken bool
		k.locked(func() { _, kept = w.core.Copy(id); taken = w.core.HasTaken(id) })
		o := Orphan{ID: id, Owner: w.server, Silent: silent}
		if copySpool := k.copySpool.Load(); kept && !taken && copySpool != nil {
			st, _ := copySpool.Load(spool.ID(id)) // an unreadable copy is still reported
			c, _ := copyOf(st.Envelope)
			o.Envelope = envelopeOf(c.GetEnvelope())
		}
		if kept || taken {
			found = append(found, o)
		}
	}
	return found
}

// FindOrphans returns up to limit copies of disconnected owners whose envelopes match, searching no
// longer than within. It reads nothing while all owners are connected.
func (k *keeper) FindOrphans(match func(*mail.Envelope) bool, limit int, within time.Duration) (found []Orphan) {
	owners := map[mail.GUID]time.Duration{}
	for w, silent := range k.absent() {
		owners[w.server] = silent
	}
	copySpool := k.copySpool.Load()
	end := time.Now().Add(within)
	if copySpool == nil || len(owners) == 0 {
		return nil
	}
	// An error only makes the result incomplete.
	_ = copySpool.Walk(spool.ID{}, func(id spool.ID, st *spool.Stored) (bool, error) {
		c, _ := copyOf(st.Envelope)
		owner := mail.GUID(sixteen(c.GetOwner()))
		if silent, absent := owners[owner]; absent {
			if e := envelopeOf(c.GetEnvelope()); match(e) {
				found = append(found, Orphan{ID: mail.ID(id), Owner: owner, Silent: silent, Envelope: e})
			}
		}
		return len(found) < limit && time.Now().Before(end), nil
	})
	return found
}
