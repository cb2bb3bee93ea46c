package spool

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"go.uber.org/zap"

	"github.com/postroad/postroad/store/spool/disk"
	"github.com/postroad/postroad/store/spool/salvage"
)

// Damaged tables are repaired during Open, before compactions start and before the store is used.
// First each table is replaced by a copy of its readable blocks (package salvage). Then the keys of
// the lost blocks are restored from redundant keys (repair_keys.go). After a crash, the next Open
// resumes from the repair record (the file HEALING) or from the notes in the folder "suspect":
//
//	point              a crash there leaves
//	repair.noted       the record, and the table as it was
//	repair.copied      also the new table, in a file of its own
//	repair.kept        also a hard link to the damaged table, in the folder "quarantine"
//	repair.replaced    the new table in place of the damaged one
//	repair.restored    also the metadata keys, with their values from before the repair
//	repair.reconciled  also the restored keys of some messages
//	repair.done        everything repaired, and the record beside the damaged tables
const (
	faultRepairNoted      = "repair.noted"
	faultRepairCopied     = "repair.copied"
	faultRepairKept       = "repair.kept"
	faultRepairReplaced   = "repair.replaced"
	faultRepairRestored   = "repair.restored"
	faultRepairReconciled = "repair.reconciled"
	faultRepairDone       = "repair.done"
)

// repairRounds limits the rounds of repair in one Open. A round reads all messages, which may reveal more damage.
const repairRounds = 5

// repairer repairs tables while the store is opened.
type repairer struct {
	store     *store
	compactor *compactor
	folder    *folder
	ledger    *ledger
	dir       string
	pause     func() // see salvage.Examine
}

// repair reads the suspect tables, or all of them, and repairs those that are damaged.
func (rp *repairer) repair(all bool) error {
	var last error
	for range repairRounds {
		names, err := rp.compactor.suspects.list()
		if err != nil {
			return err
		}
		h, err := rp.readRecord()
		if err != nil {
			return fmt.Errorf("file %s: %w", recordName, err)
		}
		if h == nil && len(names) == 0 && !all {
			return nil
		}
		if h == nil {
			h = &repairRecord{}
		}
		for _, t := range h.Tables { // an earlier repair may have been interrupted
			names = append(names, t.Name)
		}
		slices.Sort(names)
		names = slices.Compact(names)
		if len(names) > 0 || all {
			if err := rp.repairTables(h, names, all); err != nil {
				return err
			}
			all = false
		}
		if len(h.Tables) == 0 {
			return nil
		}
		err = rp.reconcile(h)
		if err == nil {
			return rp.archiveRecord(h)
		}
		if !isUnreadable(err) {
			return err
		}
		if more, e := rp.compactor.suspects.list(); e != nil || len(more) == 0 {
			return errors.Join(err, e)
		}
		last = err
	}
	return fmt.Errorf(
		"tables were read %d times and there are still blocks that cannot be: mend the disk, or carry the mail over with postroad spool export and import: %w",
		repairRounds, last)
}

// repairTables closes the store, repairs tables, and opens it again.
func (rp *repairer) repairTables(h *repairRecord, names []string, all bool) error {
	known, err := salvage.Tables(rp.store.db)
	if err != nil {
		return err
	}
	if all {
		names = slices.AppendSeq(names, maps.Keys(known))
		slices.Sort(names)
		names = slices.Compact(names)
	}
	if err := rp.noteMeta(h); err != nil {
		return err
	}
	err = rp.store.guarded(rp.store.db.Close)
	rp.store.db = nil // until it is opened again
	if err != nil {
		return err
	}
	rp.store.disk.Reopening()
	for _, name := range names {
		t, there := known[name]
		if there {
			mended, err := rp.repairTable(h, name, t)
			if errors.Is(err, errLeft) {
				rp.store.log.Error("spool_not_healed", zap.String("table", name), zap.Error(err),
					zap.String("cure", "mail in it is served around what cannot be read; mend the disk and start the node again"))
				continue
			}
			if err != nil {
				return err
			}
			if mended {
				rp.store.log.Error("spool_table_healed", zap.Any("table", h.Tables[len(h.Tables)-1]))
			}
		}
		if err := rp.compactor.suspects.clear(name); err != nil {
			return err
		}
	}
	if len(h.Lost) == 0 { // nothing was lost, so the earlier read errors were temporary
		h.Epoch = false
		h.Ledger = false
		h.Control = false
	}
	rp.compactor.scheduler = newScheduler()
	if rp.store.db, err = rp.folder.openStore(); err != nil {
		return err
	}
	return rp.putBackMeta(h)
}

// errLeft means that a table could not be examined and is unchanged. The spool can still be opened.
var errLeft = errors.New("the table is left as it was")

// repairTable reads a whole table, and replaces it if it is damaged.
func (rp *repairer) repairTable(h *repairRecord, name string, t salvage.Table) (mended bool, err error) {
	fs := rp.store.disk
	path := rp.store.disk.PathJoin(rp.dir, storeName, name)
	f, err := fs.FS.Open(path)
	if err != nil {
		return false, fmt.Errorf("%w: %w", errLeft, err)
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	d, err := salvage.Examine(f, t, rp.pause)
	if err != nil {
		return false, fmt.Errorf("%w: %w", errLeft, err)
	}
	if d == nil {
		return false, nil
	}
	kept := h.note(name, t.Level, d, time.Now())
	if err := rp.writeRecord(h); err != nil {
		return false, err
	}
	if err := rp.store.fault(faultRepairNoted); err != nil {
		return false, err
	}
	if err := rp.copyTable(f, d); err != nil {
		return false, err
	}
	if err := rp.store.fault(faultRepairCopied); err != nil {
		return false, err
	}
	if err := rp.keep(path, kept); err != nil {
		return false, err
	}
	if err := rp.store.fault(faultRepairKept); err != nil {
		return false, err
	}
	if err := fs.Rename(fs.PathJoin(rp.dir, copyName), path); err != nil {
		return false, err
	}
	if err := disk.SyncFolder(fs, fs.PathJoin(rp.dir, storeName)); err != nil {
		return false, err
	}
	return true, rp.store.fault(faultRepairReplaced)
}

// repairedAtForm is the format of the timestamp that begins each file name in the folder of damaged tables.
const repairedAtForm = "20060102T150405Z"

// Healed returns when tables were last repaired, in whole seconds, or zero if never. A message that
// was quarantined before then may be readable again. Timestamps in the future, from a wrong clock, are
// ignored, because every message would seem to have been quarantined before them.
func (rp *repairer) Healed() (last time.Time) {
	now := time.Now()
	names, err := rp.store.disk.List(rp.store.disk.PathJoin(rp.dir, damagedFolder))
	if err != nil {
		return last
	}
	for _, n := range names {
		if at, err := time.Parse(repairedAtForm, n[:min(len(n), len(repairedAtForm))]); err == nil && at.After(last) && !at.After(now) {
			last = at
		}
	}
	return last
}

// copyName is the temporary file, in the spool's folder, for a table's replacement.
const copyName = "healed.tmp"

// note adds a table to the record unless it is there already, and returns the file name for keeping the damaged original.
func (h *repairRecord) note(name string, level int, d *salvage.Damage, now time.Time) string {
	h.Lost = append(h.Lost, d.Lost...)
	for _, t := range h.Tables {
		if t.Name == name {
			return t.Kept // an earlier repair was interrupted
		}
	}
	kept := fmt.Sprintf("%s-level%d-%s.sst", now.UTC().Format(repairedAtForm), level, name[:len(name)-len(".sst")])
	h.Tables = append(h.Tables, repairedTable{Name: name, Kept: kept, Level: level, Blocks: d.Blocks(), Cause: d.Cause.Error()})
	return kept
}

// keep durably hard-links a damaged table into the folder of damaged tables. The replacement is then
// renamed over the original, so the store never lacks the table.
func (rp *repairer) keep(path, kept string) error {
	fs := rp.store.disk
	folder := rp.store.disk.PathJoin(rp.dir, damagedFolder)
	if err := fs.MkdirAll(folder, 0o700); err != nil {
		return err
	}
	if err := fs.Link(path, fs.PathJoin(folder, kept)); err != nil && !errors.Is(err, os.ErrExist) {
		return err
	}
	return errors.Join(disk.SyncFolder(fs, folder), disk.SyncFolder(fs, rp.dir))
}

// copyTable writes and syncs the replacement of a damaged table.
func (rp *repairer) copyTable(f vfs.File, d *salvage.Damage) error {
	out, err := rp.store.disk.Create(rp.store.disk.PathJoin(rp.dir, copyName), vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	if err = d.WriteTable(out, f); err == nil {
		err = out.Sync()
	}
	return errors.Join(err, out.Close())
}

// archiveRecord ends the repair by moving its record to the folder of damaged tables.
func (rp *repairer) archiveRecord(h *repairRecord) error {
	last := h.Tables[len(h.Tables)-1].Kept
	name := last[:len(last)-len(".sst")] + ".json"
	if err := rp.writeRecord(h); err != nil {
		return err
	}
	fs := rp.store.disk
	folder := rp.store.disk.PathJoin(rp.dir, damagedFolder)
	if err := fs.Rename(fs.PathJoin(rp.dir, recordName), fs.PathJoin(folder, name)); err != nil {
		return err
	}
	for _, d := range []string{folder, rp.dir} { // in this order, so that a crash cannot lose the record from both
		if err := disk.SyncFolder(fs, d); err != nil {
			return err
		}
	}
	rp.store.log.Error("spool_healed", zap.Int("tables", len(h.Tables)), zap.Int("damaged_messages", len(h.Damaged)),
		zap.Int("doubtful_messages", len(h.Doubtful)),
		zap.String("record", fs.PathJoin(folder, name)),
		zap.String("cure", "messages that lost something are set aside when they are met; doubtful ones may be delivered twice; look at the disk"))
	return rp.store.fault(faultRepairDone)
}

// A table of which a block could not be read gets a note: an empty file with its name in the
// folder "suspect". The next Open reads such tables whole.
const (
	suspectFolder = "suspect"
	damagedFolder = "quarantine"
	recordName    = "HEALING"
)

// suspects tracks the tables in which a read has failed.
type suspects struct {
	store *store
	dir   string   // the spool's
	noted sync.Map // table name -> channel that is closed once the note is written
	told  sync.Map // paths for which spool_corrupt was logged
}

// note writes the note for a table. It does not wait for room on a full disk: without the note, the
// damage is just found again.
func (t *suspects) note(path string) {
	fs := t.store.disk.FS
	name := fs.PathBase(path)
	if t.store.readOnly || !disk.IsTable(name) {
		return
	}
	noted := make(chan struct{})
	if first, met := t.noted.LoadOrStore(name, noted); met {
		// The caller may end the process next, and then the note must be there.
		<-first.(chan struct{})
		return
	}
	defer close(noted)
	if err := noteSuspect(fs, t.dir, name); err != nil {
		t.store.log.Warn("spool_suspect_not_noted", zap.String("file", path), zap.Error(err))
	}
}

func noteSuspect(fs vfs.FS, dir, name string) error {
	folder := fs.PathJoin(dir, suspectFolder)
	if err := fs.MkdirAll(folder, 0o700); err != nil {
		return err
	}
	// Create would first remove an existing note, which Open may be looking for at that moment.
	f, err := fs.OpenReadWrite(fs.PathJoin(folder, name), vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	return errors.Join(f.Close(), disk.SyncFolder(fs, folder), disk.SyncFolder(fs, dir))
}

// list returns the names of the tables that have a note.
func (t *suspects) list() ([]string, error) {
	names, err := t.store.disk.FS.List(t.store.disk.PathJoin(t.dir, suspectFolder))
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	slices.Sort(names)
	return slices.DeleteFunc(names, func(n string) bool { return !disk.IsTable(n) }), err
}

// clear removes the note of a table.
func (t *suspects) clear(name string) error {
	t.noted.Delete(name)
	t.told.Delete(t.store.disk.PathJoin(t.dir, storeName, name))
	err := t.store.disk.FS.Remove(t.store.disk.PathJoin(t.dir, suspectFolder, name))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return err
}

// repairRecord describes a repair: in the file HEALING while it is under way, then beside the
// damaged tables.
type repairRecord struct {
	Tables []repairedTable `json:"tables"`
	// Lost are the keys that were in lost blocks, or may have been.
	Lost []salvage.Span `json:"lost"`
	// These fields say which of the spool's metadata was unreadable.
	Epoch   bool `json:"Epoch,omitempty"`
	Ledger  bool `json:"Ledger,omitempty"`
	Control bool `json:"Control,omitempty"`
	// Meta holds the metadata that was readable before the tables were replaced, until putBackMeta has rewritten it.
	Meta []metaValue `json:"meta,omitempty"`

	// Damaged messages have lost a key; the queue quarantines them when it reads them. Doubtful
	// messages may have been partly or fully delivered, and may be delivered again.
	Damaged  []string `json:"damaged,omitempty"`
	Doubtful []string `json:"doubtful,omitempty"`
}

type repairedTable struct {
	Name  string `json:"name"`
	Kept  string `json:"kept"`  // the original's name in the folder of damaged tables
	Level int    `json:"level"` // 0 is the newest
	// Blocks is the number of replaced blocks, or 0 if the whole table was lost.
	Blocks int    `json:"blocks"`
	Cause  string `json:"cause"`
}

func (rp *repairer) readRecord() (*repairRecord, error) {
	f, err := rp.store.disk.FS.Open(rp.store.disk.PathJoin(rp.dir, recordName))
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var h repairRecord
	return &h, errors.Join(json.NewDecoder(f).Decode(&h), f.Close())
}

func (rp *repairer) writeRecord(h *repairRecord) error {
	b, err := json.MarshalIndent(h, "", " ")
	if err != nil {
		return err
	}
	return disk.WriteFile(rp.store.disk, rp.dir, recordName, string(b))
}

// metaValue is a metadata key (tagMeta) with its value from before the repair.
type metaValue struct {
	Key    []byte `json:"key"`
	Value  []byte `json:"value,omitempty"`
	Absent bool   `json:"absent,omitempty"` // the key did not exist
}

// noteMeta saves the metadata in the record before any table is replaced, and flags the values that
// are unreadable. A table that must be dropped entirely may hold current values in a readable block,
// and older values would reappear without it. Values saved by an interrupted repair are kept.
func (rp *repairer) noteMeta(h *repairRecord) error {
	note := func(key []byte, lost func()) error {
		if slices.ContainsFunc(h.Meta, func(m metaValue) bool { return bytes.Equal(m.Key, key) }) {
			return nil
		}
		v, err := rp.store.get(key)
		switch {
		case isUnreadable(err):
			lost()
			return nil
		case err != nil && !errors.Is(err, ErrNotFound):
			return err
		}
		h.Meta = append(h.Meta, metaValue{Key: key, Value: v, Absent: err != nil})
		return nil
	}
	ledger := func() { h.Ledger = true }
	err := errors.Join(note([]byte(keyEpoch), func() { h.Epoch = true }), note([]byte(keySince), ledger))
	for n := 0; err == nil && n < stripes; n++ {
		err = note(appendLedgerKey(nil, n), ledger)
	}
	// If keyControlLost cannot be read, it may have been deleted. It counts only together with
	// keyControl, as in Control.
	return errors.Join(err, note([]byte(keyControl), func() { h.Control = true }), note([]byte(keyControlLost), func() {
		if !h.Control {
			h.Meta = append(h.Meta, metaValue{Key: []byte(keyControlLost), Absent: true})
		}
	}))
}

// putBackMeta writes the values that noteMeta saved, durably, before anything else is written.
func (rp *repairer) putBackMeta(h *repairRecord) error {
	b := rp.store.db.NewBatch()
	for _, m := range h.Meta {
		now, err := rp.store.get(m.Key)
		switch {
		case isUnreadable(err): // the key is in a table that could not be repaired
			continue
		case err != nil && !errors.Is(err, ErrNotFound):
			return errors.Join(err, b.Close())
		case (err != nil) == m.Absent && bytes.Equal(now, m.Value):
			continue
		case m.Absent:
			err = b.Delete(m.Key, pebble.NoSync)
		default:
			err = b.Set(m.Key, m.Value, pebble.NoSync)
		}
		if err != nil {
			return errors.Join(err, b.Close())
		}
	}
	if b.Empty() {
		if err := b.Close(); err != nil {
			return err
		}
	} else if err := rp.store.commitSynced(b); err != nil {
		return err
	}
	h.Meta = nil
	if len(h.Tables) == 0 { // no table was damaged, so there is no record on disk
		return nil
	}
	if err := rp.writeRecord(h); err != nil {
		return err
	}
	return rp.store.fault(faultRepairRestored)
}
