package spool

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"hash/fnv"
	"maps"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/postroad/postroad/store/spool/salvage"
)

// A lost block held the newest versions of some keys. Without it, older versions show through: deleted keys
// reappear and new keys are missing. But almost every fact is stored under two distant keys. An entry is
// stored with its message and in its queue, a body has its own key and is named in the envelope, and a message
// without a plan is also in the submitted list. So each lost key is restored from its counterpart:
//
//	lost key             restored from
//	entry of a queue     the message's own key of it, and the other way round
//	submitted            the message: it is submitted if it has no plan
//	reference            the envelopes that share the body
//	quarantine record    the queues: entries that they do not have are in quarantine
//	envelope             the message is gone if it has no entry, is not submitted, and its
//	                     body is gone; else an empty envelope marks it as unreadable
//	plan                 nothing: a message with entries and no plan is unreadable
//	outcome              nothing: the older outcome stays, and delivery does not depend on it
//	chunk of a body      nothing: it is written once, so it is there or cannot be read
//	metadata             nothing (reconciler.meta): the epoch jumps ahead, the ledger is
//	                     restarted, and the control record is flagged as lost
//
// If both keys were lost, the older state applies, and the repair record lists the message as
// doubtful: it may be delivered twice, which is better than losing it.

// foundKeys describes the keys that were found for one message.
type foundKeys struct {
	envelope    state
	body        stored
	plan        bool
	outcomes    []uint32
	submitted   bool
	quarantined *quarantineRecord
	pairs       []pair
	references  []bodyID
}

// state says whether an envelope was found, and can be read.
type state byte

const (
	noEnvelope state = iota
	goodEnvelope
	badEnvelope
)

// pair records where an entry was found: under the message's own key, in its queue, and in the quarantine record.
type pair struct {
	entryKey
	own, queued, quarantined bool
	ownHash, queueHash       uint64
}

func (m *foundKeys) pair(e entryKey) *pair {
	i := slices.IndexFunc(m.pairs, func(p pair) bool { return p.entryKey == e })
	if i < 0 {
		i = len(m.pairs)
		m.pairs = append(m.pairs, pair{entryKey: e})
	}
	return &m.pairs[i]
}

// reconciler restores lost keys from their counterparts.
type reconciler struct {
	store             *store
	lost              []salvage.Span // sorted, joined
	messages          map[ID]*foundKeys
	open              []bodyID
	files             map[uint64]bodyID // the newest body that claims each file
	bodyUnknown       bool              // some envelope is lost or corrupt, so its body is unknown
	batch             *pebble.Batch
	ready             []*pebble.Batch
	damaged, doubtful idSet
}

// reconcile restores the keys of lost blocks. It is safe to run again after a crash has interrupted it.
func (rp *repairer) reconcile(h *repairRecord) error {
	r := &reconciler{store: rp.store, lost: join(h.Lost), messages: map[ID]*foundKeys{}, files: map[uint64]bodyID{}, damaged: idSet{}, doubtful: idSet{}}
	if err := r.gather(); err != nil {
		return err
	}
	r.batch = rp.store.db.NewBatch()
	if err := r.meta(h); err != nil {
		return err
	}
	ids := slices.SortedFunc(maps.Keys(r.messages), func(a, b ID) int { return bytes.Compare(a[:], b[:]) })
	for _, id := range ids {
		if err := r.message(id, r.messages[id]); err != nil {
			return err
		}
		if r.batch.Len() >= repairBatch {
			r.ready = append(r.ready, r.batch)
			r.batch = rp.store.db.NewBatch()
		}
	}
	if err := r.bodies(); err != nil {
		return err
	}
	// The record comes first: a second run after a crash would find fewer doubtful messages.
	h.Damaged, h.Doubtful = r.damaged.names(h.Damaged), r.doubtful.names(h.Doubtful)
	if err := rp.writeRecord(h); err != nil {
		return err
	}
	for _, b := range append(r.ready, r.batch) {
		if err := r.write(b); err != nil {
			return err
		}
	}
	if err := r.renew(); err != nil || h.Ledger {
		return err
	}
	return rp.ledger.rebalance()
}

// repairBatch is the approximate size of one batch of repairs, in bytes.
const repairBatch = 1 << 20

type idSet map[ID]struct{}

// names returns the IDs in hexadecimal, merged with an earlier list.
func (ids idSet) names(earlier []string) []string {
	all := slices.Clone(earlier)
	for id := range ids {
		all = append(all, hex.EncodeToString(id[:]))
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// join sorts spans and merges those that overlap.
func join(spans []salvage.Span) (out []salvage.Span) {
	spans = slices.Clone(spans)
	slices.SortFunc(spans, func(a, b salvage.Span) int { return bytes.Compare(a.Low, b.Low) })
	for _, s := range spans {
		if n := len(out); n > 0 && bytes.Compare(s.Low, out[n-1].High) <= 0 {
			if bytes.Compare(s.High, out[n-1].High) > 0 {
				out[n-1].High = s.High
			}
			continue
		}
		out = append(out, s)
	}
	return out
}

// in says whether a key may have been in a lost block.
func (r *reconciler) in(k []byte) bool {
	_, found := slices.BinarySearchFunc(r.lost, k, func(s salvage.Span, k []byte) int {
		switch {
		case bytes.Compare(s.High, k) < 0:
			return -1
		case bytes.Compare(s.Low, k) > 0:
			return 1
		}
		return 0
	})
	return found
}

// among reports whether any key in [low, high) may have been in a lost block.
func (r *reconciler) among(low, high []byte) bool {
	return slices.ContainsFunc(r.lost, func(s salvage.Span) bool {
		return bytes.Compare(s.Low, high) < 0 && bytes.Compare(s.High, low) >= 0
	})
}

// gather reads all keys except body chunks and metadata.
func (r *reconciler) gather() error {
	for _, tag := range []byte{tagMessage, tagQueue, tagSubmitted, tagQuarantine, tagReference, tagOpenBody} {
		err := r.store.scanRange(r.store.db, []byte{tag}, []byte{tag + 1}, func(k, v []byte) error {
			if err := r.take(tag, k, v); err != nil && !errors.Is(err, ErrCorrupt) {
				return err
			} // malformed keys are left for Check to report
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func hashOf(tag []byte) uint64 {
	h := fnv.New64a()
	_, _ = h.Write(tag)
	return h.Sum64()
}

func (r *reconciler) take(tag byte, k, v []byte) error {
	switch tag {
	case tagMessage:
		key, err := parseMessageKey(k)
		if err != nil {
			return err
		}
		r.takeMessage(ensure(r.messages, key.id), key, v)
	case tagQueue:
		queue, p, err := parseQueueKey(k)
		if err != nil {
			return err
		}
		e := ensure(r.messages, p.ID).pair(entryKey{queue, p.Due})
		e.queued = true
		e.queueHash = hashOf(v)
	case tagSubmitted:
		id, err := parseSubmittedKey(k)
		if err != nil {
			return err
		}
		ensure(r.messages, id).submitted = true
	case tagQuarantine:
		rec, err := decodeQuarantineRecord(v)
		if err != nil || len(k) != 1+len(ID{}) {
			return errors.Join(err, badKey(k))
		}
		m := ensure(r.messages, ID(k[1:]))
		m.quarantined = rec
		for _, e := range rec.entries {
			m.pair(entryKey{e.Queue, e.Due}).quarantined = true
		}
	case tagReference:
		if len(k) != len(appendReferenceKey(nil, bodyID{}, ID{})) {
			return badKey(k)
		}
		m := ensure(r.messages, owner(k))
		m.references = append(m.references, bodyID(k[1:]))
	case tagOpenBody:
		b, err := parseOpenBodyKey(k)
		if err != nil {
			return err
		}
		r.open = append(r.open, b)
	}
	return nil
}

func (r *reconciler) takeMessage(m *foundKeys, key messageKey, v []byte) {
	switch key.kind {
	case kindEnvelope:
		m.envelope = goodEnvelope
		var err error
		if m.body, _, err = parseEnvelope(v); err != nil {
			m.envelope = badEnvelope
		} else if young := r.files[m.body.file]; m.body.file != 0 && bytes.Compare(m.body.id[:], young[:]) > 0 {
			r.files[m.body.file] = m.body.id
		}
	case kindPlan:
		m.plan = true
	case kindOutcome:
		m.outcomes = append(m.outcomes, key.target)
	case kindEntry:
		e := m.pair(key.entry)
		e.own = true
		e.ownHash = hashOf(v)
	}
}

func (r *reconciler) write(b *pebble.Batch) error {
	if b.Empty() {
		return nil
	}
	if err := r.store.commitSynced(b); err != nil {
		return err
	}
	return r.store.fault(faultRepairReconciled)
}

// meta replaces the metadata that was lost, and deletes all marks.
func (r *reconciler) meta(h *repairRecord) error {
	if h.Control {
		if err := r.batch.Set([]byte(keyControlLost), nil, nil); err != nil {
			return err
		}
	}
	if h.Epoch {
		last, err := r.store.epochBeyond(errors.New("its block was lost"))
		if err != nil {
			return err
		}
		if err := r.batch.Set([]byte(keyEpoch), binary.BigEndian.AppendUint32(nil, last), nil); err != nil {
			return err
		}
	}
	if h.Ledger {
		// Clear the stripes, as ledger.renew does. The next epoch restarts the ledger.
		for n := range stripes {
			if err := r.batch.Set(appendLedgerKey(nil, n), nil, nil); err != nil {
				return err
			}
		}
		if err := r.batch.Delete([]byte(keySince), nil); err != nil {
			return err
		}
	}
	if err := r.batch.DeleteRange([]byte(keyMark), keyAfter(keyMark), nil); err != nil { // see Passed
		return err
	}
	// Request a search for orphans, because bodies may have lost their messages.
	return r.batch.Set(appendOrphansKey(nil, ID{}), nil, nil)
}

// bodies deletes open-body keys (format 1) that may have reappeared for accepted bodies, which Open
// would otherwise delete. If an envelope was lost, any open body may have been accepted.
func (r *reconciler) bodies() error {
	if !slices.ContainsFunc(r.open, func(b bodyID) bool { return r.in(appendOpenBodyKey(nil, b)) }) {
		return nil
	}
	owned := map[bodyID]struct{}{}
	for _, m := range r.messages {
		if m.envelope == goodEnvelope {
			owned[m.body.id] = struct{}{}
		}
	}
	for _, b := range r.open {
		k := appendOpenBodyKey(nil, b)
		if _, has := owned[b]; (has || r.bodyUnknown) && r.in(k) {
			if err := r.batch.Delete(k, nil); err != nil {
				return err
			}
		}
	}
	return nil
}

// renew deletes the lost key ranges and rewrites their current keys. Otherwise even older versions
// could reappear later, because SingleDelete removes only the newest version.
func (r *reconciler) renew() error {
	for _, tag := range []byte{tagMessage, tagOpenBody, tagQueue, tagReference, tagSubmitted, tagQuarantine} {
		for _, l := range r.lost {
			low := slices.Clone(l.Low)
			high := append(slices.Clone(l.High), 0)
			if bytes.Compare(low, []byte{tag}) < 0 {
				low = []byte{tag}
			}
			if bytes.Compare(high, []byte{tag + 1}) > 0 {
				high = []byte{tag + 1}
			}
			if bytes.Compare(low, high) >= 0 {
				continue
			}
			if err := r.renewRange(low, high); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *reconciler) renewRange(low, high []byte) error {
	sets := r.store.db.NewBatch()
	piece := func(until []byte) error {
		b := r.store.db.NewBatch()
		if err := errors.Join(b.DeleteRange(low, until, nil), b.Apply(sets, nil)); err != nil {
			return err
		}
		sets.Reset()
		low = slices.Clone(until)
		return r.write(b)
	}
	err := r.store.scanRange(r.store.db, low, high, func(k, v []byte) error {
		if sets.Len() >= repairBatch {
			if err := piece(k); err != nil {
				return err
			}
		}
		return sets.Set(k, v, nil)
	})
	if err != nil {
		return err
	}
	return piece(high)
}
