package mail

import (
	"encoding/binary"
	"slices"
)

// Sender is what connectors' sender lists say of a message's sender: the IDs of
// the entries that name it, in a form that can be compared and stored. Most
// senders are in no list: "".
type Sender string

const senderIDSize = 8

// NewSender makes one of IDs in any order.
func NewSender(ids []uint64) Sender {
	ids = slices.Clone(ids)
	slices.Sort(ids)
	var b []byte
	for _, id := range slices.Compact(ids) {
		b = binary.BigEndian.AppendUint64(b, id)
	}
	return Sender(b)
}

// IDs are the IDs, sorted.
func (s Sender) IDs() []uint64 {
	var ids []uint64
	for b := []byte(s); len(b) >= senderIDSize; b = b[senderIDSize:] {
		ids = append(ids, binary.BigEndian.Uint64(b))
	}
	return ids
}

// Valid says whether s is what NewSender makes.
func (s Sender) Valid() bool { return NewSender(s.IDs()) == s }

// UntrustedSender is routing.UntrustedSender. The IDs of entries are odd or zero.
const UntrustedSender uint64 = 1<<64 - 2

// RematchedSender is the Sender of queued mail that has matched more entries since its arrival. These later entries are
// stored with their lowest bit inverted. No entry has such an ID, so an older version reads the queue's name and ignores them.
func RematchedSender(arrival, later []uint64) Sender {
	ids := slices.Clone(arrival)
	for _, id := range later {
		ids = append(ids, id^1)
	}
	return NewSender(ids)
}

// Split is the inverse of [RematchedSender].
func (s Sender) Split() (arrival, later []uint64) {
	for _, id := range s.IDs() {
		if id == 0 || id == UntrustedSender || id != 1 && id%2 == 1 {
			arrival = append(arrival, id)
		} else {
			later = append(later, id^1)
		}
	}
	return arrival, later
}
