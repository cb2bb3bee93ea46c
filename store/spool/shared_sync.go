package spool

import (
	"context"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// maxSettleWait bounds how long a settlement waits for another call's sync, because a crash meanwhile repeats its delivery.
const maxSettleWait = 50 * time.Millisecond

// sharedSync lets changes for which no client waits become durable with the sync of the next accepted message. The log has
// one sync at a time, so a sync of their own would keep that message waiting, and halve the rate of a single client.
type sharedSync struct {
	store *store

	mu        sync.Mutex
	next      *syncGroup // waits for the next sync to begin; nil if nobody does
	accepting int
	lastEnd   time.Time // of an accept
	lastTook  time.Duration
}

// syncGroup stands for the changes that were applied before one sync began.
type syncGroup struct {
	done chan struct{}
	err  error
}

func (g *syncGroup) finish(err error) {
	g.err = err
	close(g.done)
}

// accept runs a synced commit, which makes the waiting changes durable too.
func (s *sharedSync) accept(batch *pebble.Batch, commit func(*pebble.Batch) error) error {
	if batch.Empty() { // Pebble does not sync for it
		return commit(batch)
	}
	began := time.Now()
	s.mu.Lock()
	group := s.next
	s.next = nil
	s.accepting++
	s.mu.Unlock()

	err := commit(batch)
	if group != nil {
		group.finish(err)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.accepting--
	s.lastEnd = time.Now()
	s.lastTook = s.lastEnd.Sub(began)
	return err
}

// settleWait is how long a settlement should wait for the next accept. It is zero unless accepts keep the disk busy.
func (s *sharedSync) settleWait() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.accepting == 0 && time.Since(s.lastEnd) >= s.lastTook {
		return 0
	}
	return min(2*s.lastTook, maxSettleWait)
}

// await returns when all batches that were applied before the call are durable. It syncs them itself if no accept has
// begun when ctx ends.
func (s *sharedSync) await(ctx context.Context) error {
	group := s.join()
	select {
	case <-group.done:
	case <-ctx.Done():
		if s.claim(group) {
			group.finish(s.syncLog())
		}
		<-group.done
	}
	return group.err
}

func (s *sharedSync) join() *syncGroup {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.next == nil {
		s.next = &syncGroup{done: make(chan struct{})}
	}
	return s.next
}

// claim reports whether the caller has to sync for the group, because nobody else has begun to.
func (s *sharedSync) claim(group *syncGroup) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.next != group {
		return false
	}
	s.next = nil
	return true
}

func (s *sharedSync) syncLog() error {
	if err := s.store.usable(); err != nil {
		return err
	}
	return s.store.guardedWrite(func() error { return s.store.db.LogData(nil, pebble.Sync) })
}
