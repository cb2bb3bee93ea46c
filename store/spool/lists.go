package spool

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2"
	"go.uber.org/zap"
)

// lists reads the queues and the list of submitted messages. Both are indexes that repeat the messages' own keys. If a
// block of an index is unreadable, the result is computed from all messages, which is slow but complete.
type lists struct {
	store      *store
	quarantine *quarantine
	told       sync.Map // lists that were logged as unreadable
}

// Submitted lists messages that were accepted and not yet planned, in the order
// of their IDs, after the given one (zero: from the first), at most limit.
func (l *lists) Submitted(after ID, limit int) ([]ID, error) {
	var ids []ID
	err := l.store.scan(append(appendSubmittedKey(nil, after), 0), []byte{tagSubmitted + 1}, func(it *pebble.Iterator) (bool, error) {
		if len(ids) >= limit {
			return false, nil
		}
		id, err := parseSubmittedKey(it.Key())
		if err == nil {
			ids = append(ids, id)
		}
		return it.Next(), err
	})
	if isUnreadable(err) {
		l.fellBack("submitted", err)
		return l.submittedFromMessages(after, limit)
	}
	return ids, err
}

// Queues lists all queues that have entries, by name, each with its oldest due
// time. It costs one seek a queue, however long the queues are.
func (l *lists) Queues() ([]QueueHead, error) {
	var heads []QueueHead
	var next []byte
	err := l.store.scan([]byte{tagQueue}, []byte{tagQueue + 1}, func(it *pebble.Iterator) (bool, error) {
		queue, p, err := parseQueueKey(it.Key())
		if err != nil {
			return false, err
		}
		heads = append(heads, QueueHead{Queue: queue, Due: p.Due})
		next = appendQueueName(next[:0], queue, queueAfter)
		return it.SeekGE(next), nil
	})
	if isUnreadable(err) {
		l.fellBack("queues", err)
		return l.queuesFromMessages()
	}
	return heads, err
}

// Entries lists entries of one queue by due time and ID, after the given
// position, at most limit.
func (l *lists) Entries(queue string, after Position, limit int) ([]QueueEntry, error) {
	var entries []QueueEntry
	low := appendQueueName(nil, queue, queueEnd)
	if after != (Position{}) {
		low = append(appendQueueKey(nil, queue, after.Due, after.ID), 0)
	}
	err := l.store.scan(low, appendQueueName(nil, queue, queueAfter), func(it *pebble.Iterator) (bool, error) {
		if len(entries) >= limit {
			return false, nil
		}
		_, p, err := parseQueueKey(it.Key())
		if err != nil {
			return false, err
		}
		tag, err := it.ValueAndErr()
		if err != nil {
			return false, l.store.readError(err)
		}
		entries = append(entries, QueueEntry{ID: p.ID, Due: p.Due, Tag: bytes.Clone(tag)})
		return it.Next(), nil
	})
	if isUnreadable(err) {
		l.fellBack("queue "+queue, err)
		return l.entriesFromMessages(queue, after, limit)
	}
	return entries, err
}

// Messages calls f with the ID of every message in order, and stops at the first error from f. Other
// errors: ErrCorrupt, ErrClosed.
func (l *lists) Messages(f func(ID) error) error {
	var next []byte
	return l.store.scan([]byte{tagMessage}, []byte{tagMessage + 1}, func(it *pebble.Iterator) (bool, error) {
		k, err := parseMessageKey(it.Key())
		if err != nil {
			return false, err
		}
		if err := f(k.id); err != nil {
			return false, err
		}
		next = appendMessageKey(next[:0], k.id, 0xff)
		return it.SeekGE(next), nil
	})
}

// Walk calls f with every message from the given ID on, in order, until f returns false or an error. It reads
// one snapshot in a single pass, which is much cheaper than a Load for each message. st is valid only during
// the call, and st.Envelope is nil if the envelope is corrupt. Other errors: ErrCorrupt, ErrClosed.
func (l *lists) Walk(from ID, f func(id ID, st *Stored) (more bool, err error)) error {
	w := walker{f: f, names: map[string]string{}}
	err := l.store.scan(appendMessagePrefix(nil, from), []byte{tagMessage + 1}, func(it *pebble.Iterator) (bool, error) {
		v, err := it.ValueAndErr()
		if err != nil {
			return false, l.store.readError(err)
		}
		more, err := w.key(it.Key(), v)
		return more && it.Next(), err
	})
	if err == nil && !w.enough && w.begun {
		_, err = f(w.id, &w.st)
	}
	return err
}

// walker assembles a Stored from each message's keys, and passes it to f.
type walker struct {
	f      func(ID, *Stored) (bool, error)
	id     ID
	st     Stored
	begun  bool
	enough bool
	buf    []byte // backs the byte slices in st
	names  map[string]string
}

func (w *walker) key(k, v []byte) (more bool, err error) {
	const head = 1 + len(w.id)
	if len(k) <= head {
		return false, badKey(k)
	}
	if id := ID(k[1:head]); !w.begun || id != w.id {
		if w.begun {
			if more, err := w.f(w.id, &w.st); err != nil || !more {
				w.enough = true
				return false, err
			}
		}
		w.id = id
		w.begun = true
		w.buf = w.buf[:0]
		w.st = Stored{Outcomes: w.st.Outcomes[:0], Entries: w.st.Entries[:0]}
	}
	return true, w.take(k[head], k[head+1:], k, v)
}

func (w *walker) take(kind byte, rest, k, v []byte) error {
	switch {
	case kind == kindEnvelope && len(rest) == 0:
		if body, envelope, err := parseEnvelope(v); err == nil {
			w.st.BodySize = body.size
			w.st.Envelope = w.keep(envelope)
		}
	case kind == kindPlan && len(rest) == 0:
		w.st.Plan = w.keep(v)
	case kind == kindOutcome && len(rest) == 4:
		w.st.Outcomes = append(w.st.Outcomes, OutcomeRecord{Target: binary.BigEndian.Uint32(rest), Payload: w.keep(v)})
	case kind == kindEntry && len(rest) > 8:
		name, known := w.names[string(rest[8:])]
		if !known {
			name = string(rest[8:])
			w.names[name] = name // there are far fewer queues than entries
		}
		w.st.Entries = append(w.st.Entries, Entry{Queue: name, Due: int64(binary.BigEndian.Uint64(rest)), Tag: w.keep(v)})
	default:
		return badKey(k)
	}
	return nil
}

// keep copies a value into buf, where it stays valid until the next message. It never returns nil.
func (w *walker) keep(v []byte) []byte {
	if w.buf == nil {
		w.buf = make([]byte, 0, 4096)
	}
	if cap(w.buf)-len(w.buf) < len(v) {
		w.buf = make([]byte, 0, 2*cap(w.buf)+len(v)) // st keeps the old one alive
	}
	n := len(w.buf)
	w.buf = append(w.buf, v...)
	return w.buf[n:len(w.buf):len(w.buf)]
}

// fellBack logs, once for each list, that the list is unreadable and is computed from the messages.
func (l *lists) fellBack(list string, err error) {
	if _, told := l.told.LoadOrStore(list, true); !told {
		l.store.log.Error("spool_list_unreadable", zap.String("list", list), zap.Error(err),
			zap.String("cure", "nothing is lost: it is made from the messages, which is slow; look with postroad spool check, and carry the mail over"))
	}
}

// scanEntries calls f for each entry that is not in quarantine, message by message.
func (l *lists) scanEntries(f func(id ID, e entryKey, tag []byte)) error {
	if l.store.closed.Load() {
		return ErrClosed
	}
	return l.store.scanPastDamage(l.store.db, func(k messageKey, v []byte) error {
		if k.kind == kindEntry && !l.quarantine.has(k.id, k.entry) {
			f(k.id, k.entry, v)
		}
		return nil
	}, func() {})
}

// queuesFromMessages computes the result of Queues from the messages' own keys.
func (l *lists) queuesFromMessages() ([]QueueHead, error) {
	first := map[string]int64{}
	err := l.scanEntries(func(_ ID, e entryKey, _ []byte) {
		if due, known := first[e.queue]; !known || e.due < due {
			first[e.queue] = e.due
		}
	})
	var heads []QueueHead
	for queue, due := range first {
		heads = append(heads, QueueHead{queue, due})
	}
	slices.SortFunc(heads, func(a, b QueueHead) int { return cmp.Compare(a.Queue, b.Queue) })
	return heads, err
}

// entriesFromMessages computes the result of Entries from the messages' own keys.
func (l *lists) entriesFromMessages(queue string, after Position, limit int) ([]QueueEntry, error) {
	var list []QueueEntry
	order := func(a, b QueueEntry) int {
		return cmp.Or(cmp.Compare(a.Due, b.Due), slices.Compare(a.ID[:], b.ID[:]))
	}
	first := func() {
		slices.SortFunc(list, order)
		list = list[:min(len(list), limit)]
	}
	low := QueueEntry{Due: after.Due, ID: after.ID}
	err := l.scanEntries(func(id ID, e entryKey, tag []byte) {
		q := QueueEntry{ID: id, Due: e.due, Tag: slices.Clone(tag)}
		if e.queue != queue || after != (Position{}) && order(q, low) <= 0 {
			return
		}
		if list = append(list, q); len(list) >= 2*limit+1024 {
			first()
		}
	})
	first()
	return list, err
}

// submittedFromMessages computes the result of Submitted from the messages' own keys. It leaves out
// messages that may have a plan in an unreadable block.
func (l *lists) submittedFromMessages(after ID, limit int) ([]ID, error) {
	if l.store.closed.Load() {
		return nil, ErrClosed
	}
	var ids []ID
	var id ID
	var enveloped, planned, whole bool
	enough := errors.New("enough")
	end := func() error {
		if enveloped && !planned && whole && slices.Compare(id[:], after[:]) > 0 {
			if _, quarantined := l.quarantine.entries(id); !quarantined {
				ids = append(ids, id)
			}
		}
		if len(ids) >= limit {
			return enough
		}
		return nil
	}
	tornAt := false
	err := l.store.scanPastDamage(l.store.db, func(k messageKey, _ []byte) error {
		if k.id != id || tornAt {
			if err := end(); err != nil {
				return err
			}
			// The first message after a gap may lack its first keys. The envelope comes before
			// the plan, so a message with an envelope has all that matters here.
			id = k.id
			enveloped = false
			planned = false
			whole = true
			tornAt = false
		}
		enveloped = enveloped || k.kind == kindEnvelope
		planned = planned || k.kind != kindEnvelope
		return nil
	}, func() { whole, tornAt = false, true })
	if err == nil {
		err = end()
	}
	if errors.Is(err, enough) {
		err = nil
	}
	return ids, err
}
