package spool

import (
	"context"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// writer accepts, plans, settles, quarantines and removes messages. Each call is one batch: all
// or nothing.
type writer struct {
	store      *store
	space      *space
	bodies     *bodies
	messages   *messages
	quarantine *quarantine
	counts     *counts
	ledger     *ledger
	orphans    *orphans
}

// change is a batch under construction, with the in-memory updates that follow once it is applied.
type change struct {
	w       *writer
	lock    uint64 // a bit for each shard to lock
	batch   *pebble.Batch
	touched []ID
	reports []Incoming // new messages to store in the same batch
	line    Line       // the ledger line for reports
	skipped []Incoming // reports of skipped settlements, to be discarded
	tally   tally
	posts   postings
	// quarantined holds the new quarantine records. A nil record means that the message leaves quarantine.
	quarantined map[ID]*quarantineRecord
	// files are the files of deleted bodies. They may be reused only after the sync.
	files    []stored
	orphaned bool // the change may leave a body without a message
	// dropped holds the messages whose body references this change deletes. It is non-nil while messages.references is locked.
	dropped map[ID]struct{}
	// shareFor is how long the change may wait for the sync of an accept.
	shareFor time.Duration
}

func (w *writer) newChange(size int) *change {
	return &change{w: w, line: Generated, batch: w.store.db.NewBatchWithSize(size + 256)}
}

func (c *change) setRecord(id ID, rec *quarantineRecord) {
	if c.quarantined == nil {
		c.quarantined = make(map[ID]*quarantineRecord)
	}
	c.quarantined[id] = rec
}

// run builds and applies the batch under the shard locks. The caller must then call wait for the sync.
func (c *change) run(build func() error) error {
	w := c.w
	w.messages.lockAll(c.lock)
	defer w.messages.unlockAll(c.lock)
	err := build()
	if err == nil {
		err = c.addReports()
	}
	if err == nil && len(c.touched) > 0 {
		err = c.posts.write(c.batch, c.touched[0])
	}
	if err == nil {
		err = c.apply()
	}
	if c.dropped != nil {
		w.messages.references.Unlock()
	}
	if err != nil {
		// The cache may now differ from the disk, so evict the messages.
		for _, id := range c.touched {
			delete(w.messages.shards[shardOf(id)].known, id)
		}
		return err
	}
	for id, rec := range c.quarantined {
		w.quarantine.set(id, rec)
	}
	w.counts.add(&c.tally)
	w.ledger.totals.add(c.posts)
	return nil
}

func (c *change) apply() error {
	if c.shareFor == 0 {
		return c.w.store.apply(c.batch)
	}
	return c.w.store.commitUnsynced(c.batch)
}

func (c *change) awaitSync() error {
	if c.shareFor == 0 {
		return c.w.store.wait(c.batch)
	}
	ctx, cancel := context.WithTimeout(context.Background(), c.shareFor)
	defer cancel()
	return c.w.store.shared.await(ctx)
}

func (c *change) wait() error {
	if err := c.awaitSync(); err != nil {
		return err
	}
	c.w.bodies.released(c.files)
	if c.orphaned {
		c.w.orphans.deleteInBackground()
	}
	c.w.accepted(c.reports)
	for _, r := range c.skipped {
		r.Body.Discard()
	}
	return nil
}

func (c *change) addReports() error {
	if len(c.reports) == 0 {
		return nil
	}
	if err := addIncoming(c.batch, c.reports); err != nil {
		return err
	}
	c.posts.incoming(c.line, c.reports)
	if err := c.w.messages.learn(c.reports); err != nil {
		return err
	}
	for i := range c.reports {
		c.touched = append(c.touched, c.reports[i].ID)
	}
	return nil
}

func (c *change) message(id ID) (*message, error) {
	m, err := c.w.messages.find(id)
	if err == nil {
		c.touched = append(c.touched, id)
	}
	return m, err
}
