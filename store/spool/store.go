package spool

import (
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
)

// store wraps the Pebble database. It refuses writes after the storage has failed or the spool is closed.
type store struct {
	health
	db       *pebble.DB
	faults   func(point string) error
	readOnly bool
	closed   atomic.Bool
	// pins is read-locked by background jobs and snapshots, so that Close waits for them.
	pins   sync.RWMutex
	shared sharedSync
}

// commitSynced makes a batch durable. Concurrent calls share a sync.
func (s *store) commitSynced(batch *pebble.Batch) error {
	return s.commit(batch, func() error { return s.db.Apply(batch, pebble.Sync) })
}

// commitUnsynced makes a batch visible without a sync. The log is written in order, so any later sync makes it durable too.
func (s *store) commitUnsynced(batch *pebble.Batch) error {
	return s.commit(batch, func() error { return s.db.Apply(batch, pebble.NoSync) })
}

func (s *store) commit(batch *pebble.Batch, apply func() error) error {
	if err := s.usable(); err != nil {
		return err
	}
	if err := s.guardedWrite(apply); err != nil {
		return err
	}
	_ = batch.Close() // returns the batch to its pool; this cannot fail once it is applied
	return nil
}

// apply makes a batch visible and requests a sync, for which the caller must call wait. The order of
// batches is fixed when apply returns, so locks can be released before the sync.
func (s *store) apply(batch *pebble.Batch) error {
	if err := s.usable(); err != nil {
		return err
	}
	return s.guardedWrite(func() error { return s.db.ApplyNoSyncWait(batch, pebble.Sync) })
}

func (s *store) wait(batch *pebble.Batch) error {
	if err := s.guardedWrite(batch.SyncWait); err != nil {
		return err
	}
	_ = batch.Close()
	return nil
}

// usable returns an error if the store cannot be written to.
func (s *store) usable() error {
	select {
	case <-s.failed:
		return s.failure()
	default:
	}
	if s.closed.Load() {
		return ErrClosed
	}
	if s.readOnly {
		return fmt.Errorf("%w: the spool was opened to be looked at only", ErrInvalid)
	}
	return nil
}

// readError translates a read error from Pebble into one of this package's errors.
func (s *store) readError(err error) error {
	if pebble.IsCorruptionError(err) {
		return fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	if failed := s.Err(); failed != nil {
		return errors.Join(failed, err) // the storage has failed; the message may be intact
	}
	return fmt.Errorf("%w: %w", ErrUnreadable, err)
}

// get gives a copy of a value, never nil.
func (s *store) get(key []byte) ([]byte, error) {
	v, closer, err := s.db.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, ErrNotFound
	}
	if err != nil {
		return nil, s.readError(err)
	}
	out := append(make([]byte, 0, len(v)), v...)
	return out, s.closeRead(closer)
}

func (s *store) closeRead(c io.Closer) error {
	if err := c.Close(); err != nil {
		return s.readError(err)
	}
	return nil
}

// scan iterates over [low, high). f must advance the iterator, and return true to be called again at the new key.
func (s *store) scan(low, high []byte, f func(*pebble.Iterator) (bool, error)) error {
	if s.closed.Load() {
		return ErrClosed
	}
	it, err := s.db.NewIter(&pebble.IterOptions{LowerBound: low, UpperBound: high})
	if err != nil {
		return s.readError(err)
	}
	for ok := it.First(); ok && err == nil; {
		ok, err = f(it)
	}
	if e := it.Close(); err == nil && e != nil {
		err = s.readError(e)
	}
	return err
}

// scanRange calls f for each key in [low, high).
func (s *store) scanRange(r pebble.Reader, low, high []byte, f func(k, v []byte) error) error {
	it, err := r.NewIter(&pebble.IterOptions{LowerBound: low, UpperBound: high})
	if err != nil {
		return s.readError(err)
	}
	for ok := it.First(); ok && err == nil && !s.closed.Load(); ok = it.Next() {
		var v []byte
		if v, err = it.ValueAndErr(); err == nil {
			err = f(it.Key(), v)
		} else {
			err = s.readError(err)
		}
	}
	if e := it.Close(); err == nil && e != nil {
		err = s.readError(e)
	}
	if err == nil && s.closed.Load() {
		err = ErrClosed
	}
	return err
}

// scanMessage calls f for each key of a message; ErrNotFound if it has no
// envelope. Values are valid during the call.
func (s *store) scanMessage(id ID, f func(k messageKey, v []byte) error) error {
	it, err := s.db.NewIter(&pebble.IterOptions{
		LowerBound: appendMessagePrefix(nil, id),
		// The bound is exclusive, so every kind must sort below 'z'.
		UpperBound: appendMessageKey(nil, id, 'z'),
	})
	if err != nil {
		return s.readError(err)
	}
	found := false
	for ok := it.First(); ok && err == nil; ok = it.Next() {
		var k messageKey
		if k, err = parseMessageKey(it.Key()); err != nil {
			break
		}
		var v []byte
		if v, err = it.ValueAndErr(); err != nil {
			err = s.readError(err)
			break
		}
		found = found || k.kind == kindEnvelope
		err = f(k, v)
	}
	if e := it.Close(); err == nil && e != nil {
		err = s.readError(e)
	}
	if err == nil && !found {
		err = ErrNotFound
	}
	return err
}

// Two read-only calls of Pebble take the manifest lock: Metrics, and closing a snapshot, which looks for tables to compact.
// Pebble holds that lock while it writes the manifest, which blocks on a full disk until there is room, and on a frozen disk
// forever. Both calls therefore run in their own goroutines, and Close waits for them only until the storage fails.

// snapshot returns a snapshot of the store, which the caller must release. ok is false after Close.
func (s *store) snapshot() (snap *pebble.Snapshot, release func(), ok bool) {
	if s.closed.Load() || !s.pins.TryRLock() {
		return nil, nil, false
	}
	snap = s.db.NewSnapshot()
	return snap, func() {
		go func() {
			defer s.pins.RUnlock()
			_ = snap.Close() // never an error
		}()
	}, true
}

// unpinned waits until no background job uses the store, and prevents new ones.
func (s *store) unpinned() error {
	return s.guarded(func() error { s.pins.Lock(); return nil })
}
