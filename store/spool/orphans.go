package spool

import (
	"bytes"
	"errors"
	"sync"

	"github.com/cockroachdb/pebble/v2"
	"go.uber.org/zap"
)

// Only envelopes say which message a body belongs to. When a message with an unreadable envelope is removed,
// its body stays, and a flag (one key for each such message, under keyOrphans) records that there may be an
// orphan. Orphans can be identified once all remaining envelopes are readable. This file deletes only bodies in
// the store; body_file.go removes orphaned files after Open.

func appendOrphansKey(k []byte, id ID) []byte { return append(append(k, keyOrphans...), id[:]...) }

// orphans finds and deletes orphaned bodies, one search at a time. A request during a search
// starts another after it.
type orphans struct {
	store *store

	mu             sync.Mutex
	asked, running bool
}

// begin requests a search, and reports whether the caller must run it because none is running.
func (o *orphans) begin() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.asked = true
	was := o.running
	o.running = true
	return !was
}

// takeRequest takes the pending request, and reports whether there was one. If not, the caller must stop searching.
func (o *orphans) takeRequest() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.running = o.asked
	o.asked = false
	return o.running
}

// deleteInBackground deletes orphaned bodies.
func (o *orphans) deleteInBackground() {
	if o.store.readOnly || !o.begin() {
		return
	}
	if !o.store.pins.TryRLock() {
		return // it is being closed
	}
	go func() {
		defer o.store.pins.RUnlock()
		for o.takeRequest() {
			o.searchAndDelete()
		}
	}()
}

func (o *orphans) searchAndDelete() {
	snap, release, ok := o.store.snapshot()
	if !ok {
		return
	}
	defer release()
	r := orphanSearch{s: o.store, r: snap, owned: map[bodyID]struct{}{}, ids: map[ID]struct{}{}}
	switch err := r.run(); {
	case err == nil || errors.Is(err, ErrClosed) || errors.Is(err, ErrFailed):
	case isUnreadable(err):
		o.store.log.Info("spool_bodies_not_reclaimed", zap.NamedError("while", err))
	default:
		o.store.log.Error("spool_reclaim_failed", zap.Error(err))
	}
}

// orphanSearch is a search in one snapshot of the store.
type orphanSearch struct {
	s     *store
	r     pebble.Reader
	owned map[bodyID]struct{}
	ids   map[ID]struct{} // messages with an envelope
	batch *pebble.Batch
	count int
}

func (r *orphanSearch) run() error {
	var flags [][]byte
	err := r.s.scanRange(r.r, []byte(keyOrphans), append([]byte(keyOrphans), 0xff), func(k, _ []byte) error {
		flags = append(flags, bytes.Clone(k))
		return nil
	})
	if err != nil || len(flags) == 0 {
		return err
	}
	// An unreadable envelope ends the search, because any body could belong to it.
	err = r.s.scanRange(r.r, []byte{tagMessage}, []byte{tagMessage + 1}, func(k, v []byte) error {
		key, err := parseMessageKey(k)
		if err != nil || key.kind != kindEnvelope {
			return err
		}
		body, _, err := parseEnvelope(v)
		r.owned[body.id], r.ids[key.id] = struct{}{}, struct{}{}
		return err
	})
	if err != nil {
		return err
	}
	// Bodies with an 'o' key were still being received in format 1. They count as owned here, because
	// [orphans.sweep] deletes them.
	err = r.s.scanRange(r.r, []byte{tagOpenBody}, []byte{tagOpenBody + 1}, func(k, _ []byte) error {
		b, err := parseOpenBodyKey(k)
		r.owned[b] = struct{}{}
		return err
	})
	if err != nil {
		return err
	}
	r.batch = r.s.db.NewBatch()
	if err := errors.Join(r.deleteReferences(), r.deleteBodies()); err != nil {
		return err
	}
	for _, k := range flags { // flags set since the snapshot stay
		if err := r.batch.Delete(k, nil); err != nil {
			return err
		}
	}
	if err := r.s.commitSynced(r.batch); err != nil {
		return err
	}
	r.s.log.Info("spool_bodies_reclaimed", zap.Int("bodies", r.count))
	return nil
}

// deleteReferences deletes the body references of messages that do not exist.
func (r *orphanSearch) deleteReferences() error {
	return r.s.scanRange(r.r, []byte{tagReference}, []byte{tagReference + 1}, func(k, _ []byte) error {
		if _, there := r.ids[owner(k)]; there {
			return nil
		}
		return r.batch.Delete(k, nil)
	})
}

// deleteBodies deletes the chunks of every body that is not owned.
func (r *orphanSearch) deleteBodies() error {
	it, err := r.r.NewIter(&pebble.IterOptions{LowerBound: []byte{tagBody}, UpperBound: []byte{tagBody + 1}})
	if err != nil {
		return r.s.readError(err)
	}
	for ok := it.First(); ok && err == nil; {
		if err = r.s.usable(); err != nil {
			break
		}
		if _, err = parseChunkKey(it.Key()); err != nil {
			break
		}
		b := bodyID(it.Key()[1:])
		end := append(appendChunkKey(nil, b, ^uint32(0)), 0)
		if _, owned := r.owned[b]; !owned {
			r.count++
			if err = r.batch.DeleteRange(appendChunkKey(nil, b, 0), end, nil); err != nil {
				break
			}
		}
		ok = it.SeekGE(end)
	}
	if e := it.Close(); err == nil && e != nil {
		err = r.s.readError(e)
	}
	return err
}

// sweep deletes the open bodies of format 1, which never got an envelope. It runs before the first
// NewBody, so all are orphans. If part of their list is unreadable, the remaining bodies stay.
func (o *orphans) sweep() error {
	var orphans []bodyID
	err := o.store.scan([]byte{tagOpenBody}, []byte{tagOpenBody + 1}, func(it *pebble.Iterator) (bool, error) {
		b, err := parseOpenBodyKey(it.Key())
		if err == nil {
			orphans = append(orphans, b)
		}
		return it.Next(), err
	})
	if isUnreadable(err) {
		o.store.log.Error("spool_orphans_unread", zap.Error(err), zap.String("cure", "none is needed: content that nobody waits for stays on the disk"))
		err = nil
	}
	if err != nil || len(orphans) == 0 {
		return err
	}
	for _, b := range orphans {
		if err := o.sweepBody(b); err != nil {
			return err
		}
	}
	o.store.log.Info("spool_orphans_deleted", zap.Int("bodies", len(orphans)))
	return nil
}

func (o *orphans) sweepBody(b bodyID) error {
	if err := o.store.fault(faultSweepBegin); err != nil {
		return err
	}
	batch := o.store.db.NewBatch()
	low := appendChunkKey(nil, b, 0)
	err := o.store.scan(low, append(appendChunkKey(nil, b, ^uint32(0)), 0), func(it *pebble.Iterator) (bool, error) {
		err := batch.SingleDelete(it.Key(), nil)
		return it.Next(), err
	})
	if err != nil {
		return err
	}
	if err := batch.SingleDelete(appendOpenBodyKey(nil, b), nil); err != nil {
		return err
	}
	if err := o.store.commitUnsynced(batch); err != nil {
		return err
	}
	return o.store.fault(faultSweepDone)
}
