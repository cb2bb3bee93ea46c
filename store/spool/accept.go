package spool

import (
	"fmt"

	"github.com/cockroachdb/pebble/v2"
)

// Accept stores messages, all or none, in the state "submitted" (without a plan). Once it returns nil they
// survive a crash, and the client may be sent its 250. After ErrFull nothing was accepted, and the bodies may
// be passed again or discarded. After ErrFailed the messages may or may not be there when the spool is next
// opened. Other errors: ErrInvalid, ErrClosed.
func (w *writer) Accept(msgs ...Incoming) error { return w.accept(msgs, w.store.commitSynced) }

func (w *writer) accept(msgs []Incoming, commit func(*pebble.Batch) error) error {
	size, err := checkIncoming(w.bodies, msgs)
	if err != nil {
		return err
	}
	if err := w.space.admit(size); err != nil {
		return err
	}
	if err := w.store.fault(faultAcceptBegin); err != nil {
		return err
	}
	if err := w.bodies.syncFiles(msgs); err != nil {
		return err
	}
	batch := w.store.db.NewBatchWithSize(int(size))
	if err := addIncoming(batch, msgs); err != nil {
		return err
	}
	var buf [2]posted // saves an allocation
	posts := postings(buf[:0])
	posts.incoming(Accepted, msgs)
	if len(msgs) > 0 {
		if err := posts.write(batch, msgs[0].ID); err != nil {
			return err
		}
	}
	set := shardsOf(msgs)
	w.messages.lockAll(set)
	err = w.messages.learn(msgs)
	w.messages.unlockAll(set)
	if err != nil {
		return err
	}
	if err := w.store.shared.accept(batch, commit); err != nil {
		w.messages.lockAll(set)
		w.messages.forget(msgs)
		w.messages.unlockAll(set)
		return err
	}
	w.ledger.totals.add(posts)
	w.accepted(msgs)
	return w.store.fault(faultAcceptSynced)
}

// checkIncoming validates new messages and estimates the size of their batch in bytes.
func checkIncoming(bs *bodies, msgs []Incoming) (size int64, err error) {
	for i := range msgs {
		m := &msgs[i]
		switch {
		case m.ID == ID{}:
			return 0, fmt.Errorf("%w: a message without an ID", ErrInvalid)
		case m.Body == nil || m.Body.of != bs:
			return 0, fmt.Errorf("%w: message %x has no body of this spool", ErrInvalid, m.ID)
		case m.Body.err != nil:
			return 0, m.Body.err
		}
		for j := range i {
			if msgs[j].ID == m.ID {
				return 0, fmt.Errorf("%w: message %x is there twice", ErrInvalid, m.ID)
			}
		}
		size += int64(len(m.Envelope)) + 256 // an allowance for the message's keys and headers
		if firstUse(msgs, i) {
			size += int64(len(m.Body.last))
		}
	}
	return size, nil
}

func firstUse(msgs []Incoming, i int) bool {
	for j := range i {
		if msgs[j].Body == msgs[i].Body {
			return false
		}
	}
	return true
}

func isShared(msgs []Incoming, i int) bool {
	for j := range msgs {
		if j != i && msgs[j].Body == msgs[i].Body {
			return true
		}
	}
	return false
}

// addIncoming adds messages to a batch, each body before its first envelope.
func addIncoming(batch *pebble.Batch, msgs []Incoming) error {
	var buf [64]byte
	for i := range msgs {
		m := &msgs[i]
		if firstUse(msgs, i) {
			if err := addBody(batch, m.Body); err != nil {
				return err
			}
		}
		body := m.Body.stored(isShared(msgs, i))
		if body.shared {
			if err := batch.Set(appendReferenceKey(buf[:0], body.id, m.ID), nil, nil); err != nil {
				return err
			}
		}
		d := batch.SetDeferred(len(appendMessageKey(buf[:0], m.ID, kindEnvelope)), body.head()+len(m.Envelope))
		copy(d.Key, appendMessageKey(buf[:0], m.ID, kindEnvelope))
		appendEnvelope(d.Value[:0], body, m.Envelope)
		if err := d.Finish(); err != nil {
			return err
		}
		if err := batch.Set(appendSubmittedKey(buf[:0], m.ID), nil, nil); err != nil {
			return err
		}
		if err := addNotes(batch, m.Notes); err != nil {
			return err
		}
	}
	return nil
}

func addBody(batch *pebble.Batch, b *Body) error {
	if b.file != nil || len(b.last) == 0 {
		return nil
	}
	return batch.Set(appendChunkKey(nil, b.id, 0), b.last, nil)
}

func shardsOf(msgs []Incoming) (set uint64) {
	for i := range msgs {
		set |= 1 << shardOf(msgs[i].ID)
	}
	return set
}

// learn caches new messages, and rejects an ID that is in the cache already; it does not look on disk. It runs
// before the commit, while no other caller knows their IDs; after the commit it could overwrite a newer state.
// The shards must be locked.
func (ms *messages) learn(msgs []Incoming) error {
	for i := range msgs {
		h := &ms.shards[shardOf(msgs[i].ID)]
		if h.known[msgs[i].ID] != nil {
			ms.forget(msgs[:i])
			return fmt.Errorf("%w: message %x was accepted before; give each message an ID of its own", ErrInvalid, msgs[i].ID)
		}
		h.remember(msgs[i].ID, &message{body: msgs[i].Body.stored(isShared(msgs, i))})
	}
	return nil
}

// forget undoes learn. The shards must be locked.
func (ms *messages) forget(msgs []Incoming) {
	for i := range msgs {
		delete(ms.shards[shardOf(msgs[i].ID)].known, msgs[i].ID)
	}
}

var errAccepted = fmt.Errorf("%w: the body was accepted before", ErrInvalid)

// accepted counts committed messages and closes their bodies.
func (w *writer) accepted(msgs []Incoming) {
	for i := range msgs {
		w.counts.message(1, msgs[i].Body.size)
	}
	for i := range msgs {
		if b := msgs[i].Body; b.err == nil {
			if b.file != nil {
				w.bodies.files.countUsed(b.stored(false).length(), b.file.length)
			}
			b.end(errAccepted)
		}
	}
}
