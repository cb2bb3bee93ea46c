package spool

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2"
	"go.uber.org/zap"
)

// Quarantining a message removes it from its queues or from the list of submitted messages, and stores
// a record of where it was and why it was removed. The message's own keys stay, including those of its
// entries. This works even if the message is unreadable.

// quarantineRecord is the value of a message's key in quarantine.
type quarantineRecord struct {
	submitted bool
	entries   []Entry
	note      []byte
}

// quarantine tracks the quarantined messages and their quarantined entries in memory.
type quarantine struct {
	store *store

	mu sync.Mutex
	of map[ID]map[entryKey]struct{}
}

func (q *quarantine) has(id ID, e entryKey) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	_, ok := q.of[id][e]
	return ok
}

// entries returns the quarantined entries of a message (none for a submitted message), and whether it is quarantined.
func (q *quarantine) entries(id ID) (entries map[entryKey]struct{}, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	entries, ok = q.of[id]
	return entries, ok
}

// set updates the in-memory state of a message. A nil record means that the message has left quarantine.
func (q *quarantine) set(id ID, rec *quarantineRecord) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if rec == nil {
		delete(q.of, id)
		return
	}
	m := make(map[entryKey]struct{}, len(rec.entries))
	for _, e := range rec.entries {
		m[entryKey{e.Queue, e.Due}] = struct{}{}
	}
	q.of[id] = m
}

// Aside lists the messages that were quarantined, in the order of their IDs.
func (q *quarantine) Aside() []ID {
	q.mu.Lock()
	defer q.mu.Unlock()
	return slices.SortedFunc(maps.Keys(q.of), func(a, b ID) int { return slices.Compare(a[:], b[:]) })
}

func appendQuarantineKey(k []byte, id ID) []byte { return append(append(k, tagQuarantine), id[:]...) }

func (rec *quarantineRecord) encode() []byte {
	var v []byte
	if rec.submitted {
		v = append(v, 1)
	} else {
		v = append(v, 0)
	}
	v = binary.AppendUvarint(v, uint64(len(rec.entries)))
	text := func(b []byte) { v = append(binary.AppendUvarint(v, uint64(len(b))), b...) }
	for _, e := range rec.entries {
		v = binary.AppendUvarint(v, uint64(e.Due))
		text([]byte(e.Queue))
		text(e.Tag)
	}
	return append(v, rec.note...)
}

func decodeQuarantineRecord(v []byte) (*quarantineRecord, error) {
	bad := fmt.Errorf("%w: a record of a message that was set aside", ErrCorrupt)
	if len(v) == 0 || v[0] > 1 {
		return nil, bad
	}
	rec := &quarantineRecord{submitted: v[0] == 1}
	v = v[1:]
	number := func() uint64 {
		n, k := binary.Uvarint(v)
		if k <= 0 {
			n = 1 << 62
			k = 0
		}
		v = v[k:]
		return n
	}
	text := func() []byte {
		n := number()
		if n > uint64(len(v)) {
			v, rec = nil, nil
			return nil
		}
		b := v[:n:n]
		v = v[n:]
		return slices.Clone(b)
	}
	for n := number(); n > 0; n-- {
		e := Entry{Due: int64(number())}
		e.Queue = string(text())
		e.Tag = text()
		if rec == nil || n > 1<<20 {
			return nil, bad
		}
		rec.entries = append(rec.entries, e)
	}
	rec.note = slices.Clone(v)
	return rec, nil
}

// SetAside durably quarantines a message, which need not be readable. It removes the given entries from their queues
// or, without entries, removes the message from the submitted list. note is opaque, and replaces any earlier note.
// Errors: ErrFull, ErrFailed, ErrClosed, ErrCorrupt if an earlier quarantine record is unreadable.
func (w *writer) SetAside(id ID, note []byte, entries ...Entry) error {
	return w.changeQuarantine(id, func(rec *quarantineRecord, batch *pebble.Batch, t *tally, size int64) (*quarantineRecord, error) {
		if rec == nil {
			rec = &quarantineRecord{}
		}
		rec.note = note
		if len(entries) == 0 && !rec.submitted {
			rec.submitted = true
			if err := batch.SingleDelete(appendSubmittedKey(nil, id), nil); err != nil {
				return nil, err
			}
		}
		for _, e := range entries {
			if w.quarantine.has(id, entryKey{e.Queue, e.Due}) {
				continue
			}
			rec.entries = append(rec.entries, e)
			t.entry(e.Queue, times(-1, size))
			if err := batch.SingleDelete(appendQueueKey(nil, e.Queue, e.Due, id), nil); err != nil {
				return nil, err
			}
		}
		return rec, nil
	})
}

// SetAsideNote replaces the note of a quarantined message. Errors: ErrNotFound, and those of SetAside.
func (w *writer) SetAsideNote(id ID, note []byte) error {
	return w.changeQuarantine(id, func(rec *quarantineRecord, _ *pebble.Batch, _ *tally, _ int64) (*quarantineRecord, error) {
		if rec == nil {
			return nil, ErrNotFound
		}
		rec.note = note
		return rec, nil
	})
}

// Release durably returns a quarantined message to its queues or to the submitted list, and reports
// which. Errors: ErrNotFound, and those of SetAside.
func (w *writer) Release(id ID) (entries []Entry, submitted bool, err error) {
	err = w.changeQuarantine(id, func(rec *quarantineRecord, batch *pebble.Batch, t *tally, size int64) (*quarantineRecord, error) {
		if rec == nil {
			return nil, ErrNotFound
		}
		entries, submitted = rec.entries, rec.submitted
		if submitted {
			if err := batch.Set(appendSubmittedKey(nil, id), nil, nil); err != nil {
				return nil, err
			}
		}
		for _, e := range entries {
			t.entry(e.Queue, times(1, size))
			if err := batch.Set(appendQueueKey(nil, e.Queue, e.Due, id), e.Tag, nil); err != nil {
				return nil, err
			}
		}
		return nil, nil
	})
	return entries, submitted, err
}

// changeQuarantine calls f with the record of a message, nil if there is none, and writes the
// record that f returns, in one batch with what f adds to it.
func (w *writer) changeQuarantine(id ID, f func(*quarantineRecord, *pebble.Batch, *tally, int64) (*quarantineRecord, error)) error {
	if err := w.space.admitChange(); err != nil {
		return err
	}
	if err := w.store.fault(faultQuarantineBegin); err != nil {
		return err
	}
	c := w.newChange(256)
	c.lock = 1 << shardOf(id)
	err := c.run(func() error {
		old, err := w.quarantine.read(id)
		if err != nil && !errors.Is(err, ErrNotFound) {
			return err
		}
		size := int64(0) // a message that cannot be read is counted with no size
		if m, err := w.messages.find(id); err == nil {
			size = m.body.size
		} else if !isUnreadable(err) {
			return err
		}
		rec, err := f(old, c.batch, &c.tally, size)
		if err != nil {
			return err
		}
		c.touched = append(c.touched, id)
		c.setRecord(id, rec)
		key := appendQuarantineKey(nil, id)
		if rec == nil {
			return c.batch.Delete(key, nil)
		}
		return c.batch.Set(key, rec.encode(), nil)
	})
	if err != nil {
		return err
	}
	if err := c.wait(); err != nil {
		return err
	}
	return w.store.fault(faultQuarantineSynced)
}

func (q *quarantine) read(id ID) (*quarantineRecord, error) {
	v, err := q.store.get(appendQuarantineKey(nil, id))
	if err != nil {
		return nil, err
	}
	return decodeQuarantineRecord(v)
}

// AsideNote returns the note of a quarantined message. Errors: ErrNotFound, ErrCorrupt.
func (q *quarantine) AsideNote(id ID) ([]byte, error) {
	rec, err := q.read(id)
	if err != nil {
		return nil, err
	}
	return rec.note, nil
}

// isUnreadable says whether an error means that something exists and cannot be read.
func isUnreadable(err error) bool { return errors.Is(err, ErrCorrupt) || errors.Is(err, ErrUnreadable) }

// load reads which messages are in quarantine.
func (q *quarantine) load() error {
	q.of = map[ID]map[entryKey]struct{}{}
	err := q.store.scanRange(q.store.db, []byte{tagQuarantine}, []byte{tagQuarantine + 1}, func(k, v []byte) error {
		rec, err := decodeQuarantineRecord(v)
		if err != nil || len(k) != 1+len(ID{}) {
			return fmt.Errorf("key %x: %w", k, errors.Join(err, ErrCorrupt))
		}
		q.set(ID(k[1:]), rec)
		return nil
	})
	if isUnreadable(err) {
		q.store.log.Error("spool_asides_unread", zap.Int("read", len(q.of)), zap.Error(err),
			zap.String("cure", "messages that were set aside are in no queue, and not listed: carry the mail over with postroad spool export and import"))
		return nil
	}
	return err
}
