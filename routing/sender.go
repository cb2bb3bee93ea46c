package routing

import (
	"cmp"
	"encoding/binary"
	"slices"
)

// SenderID stands for one entry of the connectors' sender lists. What it means
// (an address, a domain, a group with its members) is the caller's business:
// routing only compares.
type SenderID uint64

// NullSender is the entry for the null reverse path. Lists treat it like any other
// sender, with one exception: a report cannot be returned, so where it would have no
// route it passes every Accept list. A Reject list that has it always stops it.
const NullSender SenderID = 0

// UntrustedSender is no entry of a list. A set that has it is the word of an untrusted client, so no
// [Reservation] applies to it. Accept and Reject lists judge it as usual.
const UntrustedSender SenderID = 1<<64 - 2

// SenderSet is what connectors may know of a message's sender: the entries that
// name it, sorted. It is comparable, and the empty set is a sender whom no list
// names.
type SenderSet string

const senderIDSize = 8

// NewSenderSet makes a set; ids may be in any order and repeat.
func NewSenderSet(ids ...SenderID) SenderSet {
	ids = slices.Clone(ids)
	slices.Sort(ids)
	var b []byte
	for _, id := range slices.Compact(ids) {
		b = binary.BigEndian.AppendUint64(b, uint64(id))
	}
	return SenderSet(b)
}

// Len counts the entries.
func (s SenderSet) Len() int { return len(s) / senderIDSize }

// ID gives entry i.
func (s SenderSet) ID(i int) SenderID {
	at := s[i*senderIDSize:]
	var id SenderID
	for j := range senderIDSize {
		id = id<<8 | SenderID(at[j])
	}
	return id
}

// null says whether the sender is the null reverse path.
func (s SenderSet) null() bool { return s.Len() > 0 && s.ID(0) == NullSender }

// reserving is the set by which reservations are looked up.
func (s SenderSet) reserving() SenderSet {
	for i := range s.Len() {
		if s.ID(i) == UntrustedSender {
			return ""
		}
	}
	return s
}

// reservedSender is the sender as the connectors with a reservation see it.
func (m *Message) reservedSender() SenderSet { return cmp.Or(m.ReservedSender, m.Sender) }

// asLastResort is the message for a second try of the null reverse path, which then passes Accept lists.
func (m *Message) asLastResort() *Message {
	again := *m
	again.lastResort = true
	return &again
}

// takes says whether the connector takes mail of a message's sender: one whom Reject
// does not name, and whom Accept names if it names anybody.
func (c *Connector) takes(m *Message) bool {
	if m.anyone || len(c.Accept)+len(c.Reject) == 0 {
		return true
	}
	named := len(c.Accept) == 0 || m.lastResort
	sender := m.Sender
	if len(c.Senders) > 0 {
		sender = m.reservedSender()
	}
	for i := range sender.Len() {
		id := sender.ID(i)
		if _, no := slices.BinarySearch(c.Reject, id); no {
			return false
		}
		if !named {
			_, named = slices.BinarySearch(c.Accept, id)
		}
	}
	return named
}
