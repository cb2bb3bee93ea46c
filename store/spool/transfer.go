package spool

import (
	"errors"
	"io/fs"
	"slices"
)

// OpenAnnex opens or creates another spool in a subfolder of this one, with the same options. verify is Options.Verify.
func (f *folder) OpenAnnex(name string, verify bool) (*Spool, error) {
	o := f.o
	o.Logger = o.Logger.Named(name)
	o.Recipients = nil
	o.SmallCaches = true // second copies are seldom read
	o.Verify = verify
	return Open(f.store.disk.PathJoin(f.dir, name), o)
}

// HasAnnex reports whether the named annex may exist. It returns false only if the subfolder is known to be missing.
func (f *folder) HasAnnex(name string) bool {
	_, err := f.store.disk.Stat(f.store.disk.PathJoin(f.dir, name))
	return !errors.Is(err, fs.ErrNotExist)
}

// Transfer is an atomic change for second copies: it adds and removes messages of other nodes, and writes notes.
type Transfer struct {
	In    []Incoming // stored as submitted and counted as TakenOver; an ID that already exists must be in Out too
	Out   []ID       // removed if they exist, and counted as Ceded
	Notes []Note
}

// Transfer commits durably, all or nothing. Errors: ErrInvalid, ErrCorrupt, ErrFull, ErrFailed, ErrClosed.
func (w *writer) Transfer(t Transfer) error {
	if len(t.In)+len(t.Out)+len(t.Notes) == 0 {
		return nil
	}
	size, err := checkIncoming(w.bodies, t.In)
	if err != nil {
		return err
	}
	err = w.space.admitChange()
	if size > 0 {
		err = w.space.admit(size)
	}
	if err != nil {
		return err
	}
	if err := w.store.fault(faultTransferBegin); err != nil {
		return err
	}
	if err := w.bodies.syncFiles(t.In); err != nil {
		return err
	}
	c := w.newChange(int(size) + 80*len(t.Out))
	c.lock = shardsOf(t.In)
	c.reports = t.In
	c.line = TakenOver
	for _, id := range t.Out {
		c.lock |= 1 << shardOf(id)
	}
	if err := c.run(func() error { return c.transfer(t) }); err != nil {
		return err
	}
	if err := c.wait(); err != nil {
		return err
	}
	return w.store.fault(faultTransferSynced)
}

func (c *change) transfer(t Transfer) error {
	// Reads do not see the batch, so a duplicate ID would be deleted and counted twice.
	for _, id := range slices.Compact(slices.SortedFunc(slices.Values(t.Out), func(a, b ID) int { return slices.Compare(a[:], b[:]) })) {
		if err := c.end(id, Ceded, nil); err != nil && !errors.Is(err, ErrNotFound) {
			return err
		}
	}
	return addNotes(c.batch, t.Notes)
}

// keyAfter returns the first key above all keys with the given prefix.
func keyAfter(word string) []byte {
	k := []byte(word)
	k[len(k)-1]++
	return k
}
