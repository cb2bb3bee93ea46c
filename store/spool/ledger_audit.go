package spool

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"go.uber.org/zap"
)

// Audit compares the ledger with the messages in the spool, in one snapshot.
type Audit struct {
	At     time.Time
	Ledger Ledger
	Held   Tally // the mail that is actually in the spool
	// Unread counts the messages in Held whose recipients cannot be counted.
	Unread int64
	// Weighed is set if recipients were counted, which needs Options.Recipients.
	Weighed bool
}

// Off returns the mail in the spool minus the mail that the ledger expects. Recipients are not
// compared while a message is unreadable, or after an unreadable message was removed.
func (a Audit) Off() Tally {
	off := a.Held.minus(a.Ledger.Queued())
	if !a.Weighed || a.Unread > 0 || a.Ledger[Unknown].Messages > 0 {
		off.Recipients = 0
	}
	return off
}

// Balanced says whether the ledger is right.
func (a Audit) Balanced() bool {
	return a.Off() == Tally{} && a.Ledger[lineDamaged] == Tally{}
}

// String is the comparison in words.
func (a Audit) String() string {
	q := a.Ledger.Queued()
	text := fmt.Sprintf("%d messages must be in the spool and %d are", q.Messages, a.Held.Messages)
	switch {
	case !a.Weighed:
	case a.Unread > 0:
		text += fmt.Sprintf("; recipients are not compared while %d messages cannot be read", a.Unread)
	case a.Ledger[Unknown].Messages > 0:
		text += fmt.Sprintf("; recipients are not compared since %d messages that could not be read were removed", a.Ledger[Unknown].Messages)
	default:
		text += fmt.Sprintf("; %d recipients must be and %d are", q.Recipients, a.Held.Recipients)
	}
	if n := a.Ledger[lineDamaged].Messages; n > 0 {
		text += fmt.Sprintf("; %d entries of the ledger cannot be read", n)
	}
	return text
}

// Audit counts the messages in a snapshot, without reading bodies, for comparison with the ledger. It
// may run concurrently with other calls. Errors: ErrClosed, that of ctx, read errors.
func (l *ledger) Audit(ctx context.Context) (Audit, error) {
	snap, release, ok := l.store.snapshot()
	if !ok {
		return Audit{}, ErrClosed
	}
	defer release()
	return l.audit(ctx, snap)
}

func (l *ledger) audit(ctx context.Context, r pebble.Reader) (a Audit, err error) {
	a = Audit{At: time.Now(), Ledger: Ledger{}, Weighed: l.recipients != nil}
	if err := l.read(r, a.Ledger); err != nil {
		return a, err
	}
	w := mailCounter{recipients: l.recipients}
	err = l.store.scanRange(r, []byte{tagMessage}, []byte{tagMessage + 1}, func(k, v []byte) error {
		m, err := parseMessageKey(k)
		if err == nil {
			err = ctx.Err()
		}
		if err == nil {
			w.key(m, v)
		}
		return err
	})
	w.end()
	a.Held, a.Unread = w.held, w.unread
	return a, err
}

// read adds one stored value of the ledger to l.
func (l Ledger) read(v []byte) {
	var p postings
	if !p.parse(v) {
		p.add(lineDamaged, Tally{Messages: 1})
	}
	for _, e := range p {
		l[e.line] = l[e.line].plus(e.Tally)
	}
}

// mailCounter counts messages and their recipients from message keys, which must arrive grouped by message.
type mailCounter struct {
	recipients func(envelope, plan []byte, tags [][]byte) (int, error)
	held       Tally
	unread     int64

	id             ID
	enveloped      bool
	envelope, plan []byte
	tags           [][]byte
}

func (w *mailCounter) key(k messageKey, v []byte) {
	if k.id != w.id {
		w.end()
		w.id = k.id
	}
	switch k.kind {
	case kindEnvelope:
		w.enveloped = true
		_, envelope, err := parseEnvelope(v)
		if err == nil {
			w.envelope = append([]byte{}, envelope...)
		}
	case kindPlan:
		w.plan = append([]byte{}, v...)
	case kindEntry:
		w.tags = append(w.tags, append([]byte{}, v...))
	}
}

// end counts the message whose keys arrived last.
func (w *mailCounter) end() {
	if w.enveloped {
		w.held.Messages++
		if w.recipients != nil {
			n, err := w.recipients(w.envelope, w.plan, w.tags)
			planMissing := w.plan == nil && len(w.tags) > 0
			if err != nil || w.envelope == nil || planMissing {
				w.unread++
			} else {
				w.held.Recipients += int64(n)
			}
		}
	}
	w.enveloped = false
	w.envelope = nil
	w.plan = nil
	w.tags = w.tags[:0]
}

// begin adds the ledger's keys to the first batch of an epoch. Usually it only updates keySince. It also posts an
// opening balance if the ledger is missing or unreadable, or if a release without a ledger has used the spool since.
func (l *ledger) begin(batch *pebble.Batch, epoch uint32) error {
	since := time.Now()
	v, err := l.store.get([]byte(keySince))
	kept := err == nil && len(v) == 12 && binary.BigEndian.Uint32(v) == epoch-1
	if kept {
		// The node reads the whole ledger whenever it stops, so find out now whether a stripe is unreadable.
		err = l.read(l.store.db, Ledger{})
		kept = !isUnreadable(err)
	}
	switch {
	case kept:
		since = time.UnixMilli(int64(binary.BigEndian.Uint64(v[4:])))
	case err != nil && !errors.Is(err, ErrNotFound) && !isUnreadable(err):
		return err
	default:
		if err := l.open(batch); err != nil {
			return err
		}
	}
	mark := binary.BigEndian.AppendUint32(nil, epoch)
	return batch.Set([]byte(keySince), binary.BigEndian.AppendUint64(mark, uint64(since.UnixMilli())), nil)
}

func (l *ledger) open(batch *pebble.Batch) error {
	a, err := l.audit(context.Background(), l.store.db)
	if isUnreadable(err) {
		a, err = l.renew(batch, err)
	}
	if err != nil {
		return err
	}
	off := a.Held.minus(a.Ledger.Queued())
	if off != (Tally{}) {
		l.store.log.Info("ledger_opened", zap.Int64("messages", off.Messages), zap.Int64("recipients", off.Recipients), zap.Int64("unread", a.Unread))
	}
	var p postings
	p.add(Opening, off)
	return p.write(batch, ID{})
}

// rebalance corrects the ledger after a repair, for the messages that were lost with a damaged table or came back.
func (l *ledger) rebalance() error {
	if _, err := l.store.get([]byte(keySince)); errors.Is(err, ErrNotFound) {
		return nil // there is no ledger yet
	}
	a, err := l.audit(context.Background(), l.store.db)
	if err != nil {
		return err
	}
	off := a.Off()
	if off == (Tally{}) {
		return nil
	}
	var p postings
	if off.Messages < 0 {
		p.add(Unknown, Tally{}.minus(off))
	} else {
		p.add(Restored, off)
	}
	l.store.log.Error("ledger_squared", zap.Int64("messages", off.Messages), zap.Int64("recipients", off.Recipients),
		zap.String("cure", "none is needed: below zero, they were lost with a block; above, they came back and may be delivered twice"))
	batch := l.store.db.NewBatch()
	if err := p.write(batch, ID{}); err != nil {
		return err
	}
	return l.store.commitSynced(batch)
}

// renew restarts the ledger when it or a message is unreadable. It clears the stripes in the batch,
// and counts the readable messages.
func (l *ledger) renew(batch *pebble.Batch, cause error) (Audit, error) {
	l.store.log.Error("ledger_lost", zap.Error(cause), zap.String("cure", "none is needed: it begins anew with what the spool holds"))
	for n := range stripes {
		// Set, not Delete: Pebble would look below a deletion and read the damaged value.
		if err := batch.Set(appendLedgerKey(nil, n), nil, nil); err != nil {
			return Audit{}, err
		}
	}
	w := mailCounter{recipients: l.recipients}
	err := l.store.scanPastDamage(l.store.db, func(k messageKey, v []byte) error { w.key(k, v); return nil }, func() {})
	w.end()
	return Audit{Ledger: Ledger{}, Held: w.held, Unread: w.unread}, err
}

// load brings the ledger into memory.
func (l *ledger) load() error {
	v, err := l.store.get([]byte(keySince))
	switch {
	case err == nil && len(v) == 12:
		l.since = time.UnixMilli(int64(binary.BigEndian.Uint64(v[4:])))
	case err != nil && !errors.Is(err, ErrNotFound):
		return err
	}
	stored := Ledger{}
	if err := l.read(l.store.db, stored); err != nil {
		return err
	}
	for line, t := range stored {
		l.totals[line].messages.Add(t.Messages)
		l.totals[line].recipients.Add(t.Recipients)
	}
	return nil
}

// read adds all stripes to sum. It gets them one by one, because a scan would also read the damaged
// values that renew replaced.
func (l *ledger) read(r pebble.Reader, sum Ledger) error {
	for n := range stripes {
		v, closer, err := r.Get(appendLedgerKey(nil, n))
		if errors.Is(err, pebble.ErrNotFound) {
			continue
		}
		if err != nil {
			return l.store.readError(err)
		}
		sum.read(v)
		if err := l.store.closeRead(closer); err != nil {
			return err
		}
	}
	return nil
}

// LedgerSince returns when the ledger was started, or zero if there is no ledger.
func (l *ledger) LedgerSince() time.Time { return l.since }
