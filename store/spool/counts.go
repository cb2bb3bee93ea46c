package spool

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"go.uber.org/zap"
)

// counts holds running totals of messages, bytes and entries. A background scan adds the contents found at
// Open, and later changes are added as they happen; the order of the additions does not matter.
type counts struct {
	store  *store
	bodies *bodies

	messages, bytes, entries atomic.Int64
	finished                 atomic.Uint64 // changes since Open that have deleted a message
	mu                       sync.Mutex
	queues                   map[string]Weight
	done                     chan struct{} // closed when the scan has ended
	complete                 atomic.Bool   // the scan ended without an error
}

func newCounts(s *store, bs *bodies) *counts {
	return &counts{store: s, bodies: bs, queues: make(map[string]Weight), done: make(chan struct{})}
}

func (c *counts) message(n, size int64) {
	c.messages.Add(n)
	c.bytes.Add(n * size)
}

// Weight is the size of a queue.
type Weight struct {
	Entries int64
	Bytes   int64 // octets of the messages' bodies
}

func (w Weight) plus(o Weight) Weight { return Weight{w.Entries + o.Entries, w.Bytes + o.Bytes} }

// times returns the weight of n entries of a message of the given size.
func times(n, size int64) Weight { return Weight{n, n * size} }

func (c *counts) entry(queue string, w Weight) {
	c.entries.Add(w.Entries)
	c.mu.Lock()
	// Empty queues are deleted, or the map would hold every domain ever mailed to. A sum may be
	// negative until the scan reaches the queue.
	if sum := c.queues[queue].plus(w); sum == (Weight{}) {
		delete(c.queues, queue)
	} else {
		c.queues[queue] = sum
	}
	c.mu.Unlock()
}

// tally collects a change's effect on the counts until the change is applied.
type tally struct {
	messages, bytes int64
	queues          map[string]Weight
}

func (t *tally) message(n, size int64) {
	t.messages += n
	t.bytes += n * size
}

func (t *tally) entry(queue string, w Weight) {
	if t.queues == nil {
		t.queues = map[string]Weight{}
	}
	t.queues[queue] = t.queues[queue].plus(w)
}

func (c *counts) add(t *tally) {
	if t.messages < 0 {
		c.finished.Add(1)
	}
	c.messages.Add(t.messages)
	c.bytes.Add(t.bytes)
	for queue, w := range t.queues {
		if w != (Weight{}) {
			c.entry(queue, w)
		}
	}
}

// Weigh returns the size of a queue. The result is too low until Stats.Counted is set.
func (c *counts) Weigh(queue string) Weight {
	c.mu.Lock()
	defer c.mu.Unlock()
	w := c.queues[queue]
	return Weight{max(0, w.Entries), max(0, w.Bytes)}
}

// WaitCounted waits until Weigh and Stats include the contents found at Open.
func (c *counts) WaitCounted(ctx context.Context) error {
	select {
	case <-c.done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// count adds the readable contents of the snapshot, and stops early if the spool is closed. named
// holds the files that envelopes refer to, and whole reports whether every envelope could be read.
func (c *counts) count(snap *pebble.Snapshot, quarantined map[ID]map[entryKey]struct{}) (named map[uint64]struct{}, whole bool, err error) {
	named = map[uint64]struct{}{}
	whole = true
	var id ID
	var size int64
	names := map[string]string{} // one string for each queue, not for each entry
	err = c.store.scanPastDamage(snap, func(k messageKey, v []byte) error {
		switch k.kind {
		case kindEnvelope:
			body, _, err := parseEnvelope(v) // a corrupt envelope counts too, with size 0
			id = k.id
			size = body.size
			whole = whole && err == nil
			c.message(1, size)
			if body.file != 0 {
				named[body.file] = struct{}{}
				c.bodies.files.octets.Add(body.length())
			}
		case kindEntry:
			name, known := names[k.entry.queue]
			if !known {
				name = k.entry.queue
				names[name] = name
			}
			if id != k.id {
				size = 0 // the entry has no envelope, which Check reports
			}
			if _, ok := quarantined[k.id][k.entry]; !ok {
				c.entry(name, times(1, size))
			}
		}
		return nil
	}, func() { whole = false })
	return named, whole, err
}

// countStored runs the background scan after Open. If all envelopes were readable, it then removes unreferenced files.
func (c *counts) countStored(snap *pebble.Snapshot, release func(), quarantined map[ID]map[entryKey]struct{}, there []uint64) {
	defer close(c.done)
	start := time.Now()
	named, whole, err := c.count(snap, quarantined)
	release()
	if err == nil && whole && !c.store.readOnly {
		c.bodies.removeOrphans(there, named)
	}
	switch {
	case err != nil && !errors.Is(err, ErrClosed):
		c.store.log.Error("spool_count_failed", zap.Error(err))
	case !c.store.closed.Load():
		c.complete.Store(true)
		c.store.log.Info("spool_counted", zap.Int64("messages", c.messages.Load()),
			zap.Int64("entries", c.entries.Load()), zap.Duration("took", time.Since(start)))
	}
}
