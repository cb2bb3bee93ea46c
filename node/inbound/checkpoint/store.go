// Package checkpoint remembers transfers from other nodes, after the idea of RFC 1845. A transfer that broke off goes on from the
// part that has arrived, and a message whose reply was lost is not stored a second time.
//
// The sending node names one stored copy of a message by an ID. A recipient counts as taken only under that node and ID, and only
// once the message is stored as safely as its virtual server demands. Nothing here is durable: a node that has restarted knows
// nothing, and gets the message again. Forgetting can double a message, but never lose one.
//
// Durability would cost all mail a sync. Only nodes may name transfers, because another client could fill the disk.
package checkpoint

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"sync"
	"time"

	"github.com/postroad/postroad/node/mail"
)

const (
	// keptRecipients is how many taken recipients are remembered at least. Twice as many are remembered at most.
	keptRecipients = 1 << 16
	// earlierWithin is how long a transfer waits for an earlier one of the same message. It covers the wait for a second copy.
	earlierWithin = 40 * time.Second
)

// key names a recipient of a message from one node, or a transfer with all its recipients.
type key [16]byte

// Store has the transfers that one node receives. Its methods may be called from many goroutines.
type Store struct {
	heard func(node mail.GUID)

	mu   sync.Mutex
	open map[key]*Transfer
	// recent and older have the ID under which each taken recipient's message was stored here.
	recent, older map[key]mail.ID
	parts         parts
}

// NewStore returns a Store that keeps parts in nameless files in a folder. heard is called about once a second while a long
// transfer from a node moves.
func NewStore(folder string, heard func(node mail.GUID)) *Store {
	s := &Store{heard: heard, open: map[key]*Transfer{}, recent: map[key]mail.ID{}}
	s.parts.folder = folder
	return s
}

// Sender is the connection over which a transfer comes.
type Sender interface {
	// Context ends with the connection.
	Context() context.Context
	// Abort ends the connection.
	Abort()
}

// Begin opens the transfer of a message to its accepted recipients. The caller must end it with [Transfer.Stored] or [Transfer.End].
//
// A node sends a transfer again only when it has given up the earlier connection. That one may still be open here, so it is ended,
// and Begin waits to learn whether it has stored the message.
func (s *Store) Begin(node mail.GUID, id string, to []mail.Recipient, by Sender) *Transfer {
	t := &Transfer{store: s, node: node, by: by, recipients: make([]key, len(to))}
	for i := range to {
		t.recipients[i] = keyOf(node, id, &to[i])
	}
	t.key = keyOfAll(t.recipients)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.awaitEarlier(t) {
		s.open[t.key] = t
	}
	for i, k := range t.recipients {
		if stored, taken := s.takenAs(k); taken {
			t.storedAs = stored
		} else {
			t.missing = append(t.missing, i)
		}
	}
	return t
}

// awaitEarlier reports whether no other transfer has the key of t. mu is held, but is released during the wait.
func (s *Store) awaitEarlier(t *Transfer) bool {
	for earlier := s.open[t.key]; earlier != nil; earlier = s.open[t.key] {
		if earlier.by == t.by || t.by.Context().Err() != nil { // a connection that was ended may still have mail in its buffer
			return false
		}
		if earlier.ended == nil {
			earlier.ended = make(chan struct{})
		}
		ended, over := earlier.ended, false
		s.mu.Unlock()
		earlier.by.Abort()
		select {
		case <-ended:
			over = true
		case <-t.by.Context().Done():
		case <-time.After(earlierWithin):
		}
		s.mu.Lock()
		if !over {
			return false
		}
	}
	return true
}

func (s *Store) takenAs(k key) (stored mail.ID, taken bool) {
	if stored, taken = s.recent[k]; !taken {
		stored, taken = s.older[k]
	}
	return stored, taken
}

func (s *Store) remember(k key, stored mail.ID) {
	if len(s.recent) >= keptRecipients {
		s.older, s.recent = s.recent, map[key]mail.ID{}
	}
	s.recent[k] = stored
}

// DropParts gives back the disk space of all transfers that have broken off.
func (s *Store) DropParts() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(s.parts.waiting) > 0 {
		s.parts.drop(s.parts.waiting[0])
	}
}

// keyOf covers all that RCPT says, so two recipients share a key only if this node could not tell them apart.
func keyOf(node mail.GUID, id string, r *mail.Recipient) key {
	b := append(make([]byte, 0, 256), node[:]...)
	for _, field := range [...]string{id, r.Address.Local, r.Address.Domain, r.Original, r.OriginalTo.Local, r.OriginalTo.Domain} {
		b = append(binary.AppendUvarint(b, uint64(len(field))), field...)
	}
	sum := sha256.Sum256(append(b, byte(r.Notify)))
	return key(sum[:len(key{})])
}

func keyOfAll(recipients []key) key {
	if len(recipients) == 1 {
		return recipients[0]
	}
	h := sha256.New()
	for i := range recipients {
		h.Write(recipients[i][:])
	}
	return key(h.Sum(nil)[:len(key{})])
}
