package checkpoint

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"hash"
	"io"
	"strings"
	"time"

	"github.com/postroad/postroad/node/mail"
)

// heardEvery is the pause between two calls of a Store's function heard for one transfer.
const heardEvery = time.Second

// Transfer is one transaction from another node. It belongs to the goroutine of its connection.
type Transfer struct {
	store      *Store
	node       mail.GUID
	by         Sender
	key        key
	recipients []key
	missing    []int   // the indexes of the recipients that were not taken before
	storedAs   mail.ID // of the others
	// ended is made by a later transfer that waits for this one. It is guarded by Store.mu.
	ended chan struct{}

	part    *part // nil if nothing is kept
	size    int64 // as the sender has declared it
	at      int64 // the offset of the next octet
	heardAt time.Time
	// sum and digest are set if the transfer has been resumed.
	sum    hash.Hash
	digest []byte
}

// Missing returns the recipients for which the message has not been stored yet. all is the list that Begin got.
func (t *Transfer) Missing(all []mail.Recipient) []mail.Recipient {
	if len(t.missing) == len(all) {
		return all
	}
	missing := make([]mail.Recipient, len(t.missing))
	for n, i := range t.missing {
		missing[n] = all[i]
	}
	return missing
}

// StoredAs returns the ID under which the message was stored for the other recipients. It is zero if there are none.
func (t *Transfer) StoredAs() mail.ID { return t.storedAs }

// Keep has the content kept while it arrives, if there is room. It returns how many of its octets need not be sent again.
func (t *Transfer) Keep(size int64) (offset int64) {
	t.size = size
	if len(t.missing) == 0 {
		return size
	}
	s := t.store
	s.mu.Lock()
	if s.open[t.key] == t {
		t.part = s.parts.take(t.key, size)
	}
	s.mu.Unlock()
	if t.part == nil {
		return 0
	}
	return t.part.length
}

var errNoPart = errors.New("this node does not have so much of the message")

// Resume returns the octets before an offset. digest is the SHA-256 of the whole content.
func (t *Transfer) Resume(offset int64, digest []byte) (io.Reader, error) {
	switch {
	case len(t.missing) == 0: // the content is not needed
		return strings.NewReader(""), nil
	case t.part == nil || offset < 0 || offset > t.part.length:
		return nil, errNoPart
	}
	t.at, t.sum, t.digest = offset, sha256.New(), digest
	return io.TeeReader(io.NewSectionReader(t.part.file, 0, offset), t.sum), nil
}

// Add takes the next octets that have arrived. If they cannot be kept, the transfer goes on without its part.
func (t *Transfer) Add(block []byte) {
	if now := time.Now(); now.Sub(t.heardAt) >= heardEvery {
		t.heardAt = now
		t.store.heard(t.node)
	}
	if t.sum != nil {
		t.sum.Write(block)
	}
	if t.part != nil && !t.part.write(block, t.at) {
		t.dropPart()
	}
	t.at += int64(len(block))
}

// Whole reports whether content that was put together is what the sender has. If not, the next attempt begins anew.
func (t *Transfer) Whole() bool {
	whole := t.sum == nil || t.at == t.size && bytes.Equal(t.sum.Sum(nil), t.digest)
	if !whole {
		t.dropPart()
	}
	return whole
}

func (t *Transfer) dropPart() {
	if t.part == nil {
		return
	}
	t.store.mu.Lock()
	defer t.store.mu.Unlock()
	t.store.parts.drop(t.part)
	t.part = nil
}

// Stored ends a transfer whose message this node has accepted under an ID.
func (t *Transfer) Stored(id mail.ID) {
	t.dropPart()
	s := t.store
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, i := range t.missing {
		s.remember(t.recipients[i], id)
	}
	t.release()
}

// End ends a transfer whose message was not accepted. What has arrived of it waits for the next attempt.
func (t *Transfer) End() {
	s := t.store
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := t.part; p != nil {
		t.part = nil
		s.parts.wait(p, &s.mu)
	}
	t.release()
}

// release lets a later transfer with the same key begin. Store.mu is held.
func (t *Transfer) release() {
	if t.store.open[t.key] != t {
		return
	}
	delete(t.store.open, t.key)
	if t.ended != nil {
		close(t.ended)
	}
}
