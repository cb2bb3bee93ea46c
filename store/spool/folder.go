package spool

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"go.uber.org/zap"

	"github.com/postroad/postroad/store/spool/disk"
)

// Names in the spool's folder. formatName is written once a new store is ready. Until then,
// creatingName shows that the folder's contents may be discarded.
const (
	lockName     = "LOCK"
	formatName   = "FORMAT"
	creatingName = "CREATING"
	storeName    = "store"

	formatPrefix = "postroad spool "
)

// folder creates, opens and migrates the store in the spool's folder.
type folder struct {
	store     *store
	compactor *compactor
	dir       string
	o         Options
	version   int // what the file FORMAT says
	identity  identity

	migrations []migration
}

func newFolder(s *store, c *compactor, dir string, o Options) *folder {
	f := &folder{store: s, compactor: c, dir: dir, o: o, migrations: migrations()}
	if o.migrations != nil {
		f.migrations = o.migrations
	}
	return f
}

// openStore opens the store, or makes it in an empty folder.
func (f *folder) openStore() (*pebble.DB, error) {
	names, err := f.store.disk.List(f.dir)
	if err != nil {
		return nil, err
	}
	// A volume of the spool's own comes with lost+found.
	names = slices.DeleteFunc(names, func(n string) bool { return n == lockName || n == "lost+found" || strings.HasSuffix(n, ".tmp") })
	switch {
	case slices.Contains(names, formatName):
		if f.version, err = f.readFormat(); err != nil {
			return nil, err
		}
		return f.openPebble(func(p *pebble.Options) {
			p.ErrorIfNotExists = true
			p.ReadOnly = f.store.readOnly
		})
	case len(names) == 0 || slices.Contains(names, creatingName):
		return f.create()
	}
	return nil, fmt.Errorf("the folder is not empty and holds no spool (it has %q, no file %s): name another folder", names[0], formatName)
}

// readFormat reads the version and the identity from the file FORMAT. It refuses a format that is too new.
func (f *folder) readFormat() (version int, err error) {
	file, err := f.store.disk.Open(f.store.disk.PathJoin(f.dir, formatName))
	if err != nil {
		return 0, err
	}
	text, err := io.ReadAll(io.LimitReader(file, 1024))
	if err := errors.Join(err, file.Close()); err != nil {
		return 0, err
	}
	if _, err := fmt.Sscanf(string(text), formatPrefix+"%d\n", &version); err != nil || version < 1 {
		return 0, fmt.Errorf("%w: file %s is not as it was written; restore the folder or name another", ErrCorrupt, formatName)
	}
	f.identity.read(string(text))
	if version > f.newest() {
		return 0, fmt.Errorf("a newer version wrote it (format %d, this one reads up to %d): run that version, or drain the spool with it first",
			version, f.newest())
	}
	return version, nil
}

// create makes the store. A crash on the way leaves creatingName, and the next
// Open begins again: nothing was accepted before formatName was there.
func (f *folder) create() (*pebble.DB, error) {
	if err := disk.WriteFile(f.store.disk, f.dir, creatingName, ""); err != nil {
		return nil, err
	}
	store := f.store.disk.PathJoin(f.dir, storeName)
	for _, old := range []string{store, f.store.disk.PathJoin(f.dir, bodiesName)} {
		if err := f.store.disk.RemoveAll(old); err != nil && !errors.Is(err, os.ErrNotExist) {
			return nil, err
		}
	}
	if err := f.store.disk.MkdirAll(store, 0o700); err != nil {
		return nil, err
	}
	if err := disk.SyncFolder(f.store.disk, f.dir); err != nil {
		return nil, err
	}
	db, err := f.openPebble(func(p *pebble.Options) { p.ErrorIfExists = true })
	if err != nil {
		return nil, err
	}
	if f.newest() > 1 {
		err := f.store.guarded(func() error {
			return db.Set([]byte(keyFormat), binary.BigEndian.AppendUint32(nil, uint32(f.newest())), pebble.Sync)
		})
		if err != nil {
			return nil, errors.Join(err, f.store.guarded(db.Close))
		}
	}
	f.version = f.newest()
	if err := f.finishCreate(); err != nil {
		return nil, errors.Join(err, f.store.guarded(db.Close))
	}
	return db, nil
}

func (f *folder) finishCreate() error {
	if err := f.store.fault(faultOpenCreated); err != nil {
		return err
	}
	f.identity.renew()
	if err := f.writeFormat(); err != nil {
		return err
	}
	if err := f.store.fault(faultOpenMarked); err != nil {
		return err
	}
	return f.store.disk.Remove(f.store.disk.PathJoin(f.dir, creatingName))
}

func (f *folder) openPebble(set func(*pebble.Options)) (*pebble.DB, error) {
	p := f.pebbleOptions()
	set(p)
	var db *pebble.DB
	err := f.store.guarded(func() (err error) {
		db, err = pebble.Open(f.store.disk.PathJoin(f.dir, storeName), p)
		return err
	})
	if err != nil && pebble.IsCorruptionError(err) {
		return nil, fmt.Errorf("%w: %w; restore the folder or name another", ErrCorrupt, err)
	}
	if err != nil {
		return nil, err // an abandoned call may still assign db
	}
	return db, nil
}

// maxMemTables is how many full memtables may exist before writes wait for a flush.
const maxMemTables = 4

// pebbleOptions tunes Pebble for mail. Most of the data is small bodies, which are written once, read once or twice,
// and usually deleted within the life of a memtable. So the memtable is large, and nothing is compressed.
func (f *folder) pebbleOptions() *pebble.Options {
	memTable := max(f.o.MemTable, 2<<20)
	if f.o.MemTable == 0 {
		memTable = 16 << 20
	}
	p := &pebble.Options{
		FS:                          f.store.disk,
		Merger:                      ledgerMerger(),
		Logger:                      logger{f.store.log, f.store.fail},
		FormatMajorVersion:          pebble.FormatTableFormatV6,
		MemTableSize:                memTable,
		MemTableStopWritesThreshold: maxMemTables,
		// Pebble charges memtables to the cache: the active one, and one that is being flushed or kept for reuse.
		CacheSize:             int64(f.o.cacheSize(32<<20)) + 2*int64(memTable),
		MaxOpenFiles:          1000,
		L0CompactionThreshold: 16,
		L0StopWritesThreshold: 64,
		LBaseMaxBytes:         256 << 20,
		EventListener:         f.compactor.events(),
		// One compaction runs at a time, not counting the stuck ones.
		CompactionConcurrencyRange: func() (int, int) { n := 1 + int(f.compactor.stalled.Load()); return n, n },
	}
	p.Experimental.CompactionScheduler = f.compactor.scheduler
	if f.o.tune != nil {
		f.o.tune(p)
	}
	f.compactor.stopWrites = p.L0StopWritesThreshold
	p.ApplyCompressionSettings(func() pebble.DBCompressionSettings { return pebble.DBCompressionNone })
	return p
}

// A migration converts a store to the next format during Open. The file FORMAT is raised first, so that an older
// release refuses a half-migrated store; keyFormat records the last completed step. The next Open repeats an
// interrupted step, so a step must be safe to run on data that it or a later step has already converted.
type migration struct {
	what string // in a few words, for the log
	run  func(*store) error
}

// migrations returns the steps in order, starting from format 1. A release that changes the meaning of
// keys or values adds a step.
func migrations() []migration {
	return []migration{
		{"large bodies get files of their own, those that are there stay", func(*store) error { return nil }},
		{"the names of queues may have require rules", func(*store) error { return nil }},
	}
}

const (
	keyFormat = "\x00format" // 4 octets; absent: format 1

	faultMigrateBegin = "migrate.begin"
	faultMigrateDone  = "migrate.done"
)

// newest is the format that this version writes.
func (f *folder) newest() int { return 1 + len(f.migrations) }

// migrate brings an open store to the newest format.
func (f *folder) migrate() error {
	at, err := f.format()
	if err != nil {
		return err
	}
	if at == f.newest() {
		return nil
	}
	if f.store.readOnly {
		return fmt.Errorf("an older version wrote it (format %d, this one has %d) and it is only looked at: "+
			"start the node on it once, which changes it, or use the older version", at, f.newest())
	}
	if at > f.newest() {
		return fmt.Errorf("%w: its format is %d and file %s says %d", ErrCorrupt, at, formatName, f.version)
	}
	if f.version < f.newest() {
		if err := f.writeFormat(); err != nil {
			return err
		}
	}
	for ; at < f.newest(); at++ {
		step := f.migrations[at-1]
		f.store.log.Info("spool_migrating", zap.Int("from", at), zap.Int("to", at+1), zap.String("what", step.what))
		if err := f.store.fault(faultMigrateBegin); err != nil {
			return err
		}
		if err := step.run(f.store); err != nil {
			return fmt.Errorf("migration from format %d to %d: %w", at, at+1, err)
		}
		if err := f.markFormat(at + 1); err != nil {
			return err
		}
		if err := f.store.fault(faultMigrateDone); err != nil {
			return err
		}
	}
	return nil
}

// format returns the format to which the store is completely migrated.
func (f *folder) format() (int, error) {
	v, err := f.store.get([]byte(keyFormat))
	switch {
	case errors.Is(err, ErrNotFound):
		return 1, nil
	case isUnreadable(err) && f.store.readOnly:
		return f.version, nil // good enough for reading
	case isUnreadable(err):
		return 1, nil // every step may be run again
	case err == nil && len(v) != 4:
		return 0, fmt.Errorf("%w: a format of %d octets", ErrCorrupt, len(v))
	case err != nil:
		return 0, err
	}
	return int(binary.BigEndian.Uint32(v)), nil
}

func (f *folder) markFormat(version int) error {
	batch := f.store.db.NewBatch()
	if err := batch.Set([]byte(keyFormat), binary.BigEndian.AppendUint32(nil, uint32(version)), nil); err != nil {
		return err
	}
	return f.store.commitSynced(batch)
}

func (f *folder) writeFormat() error {
	return disk.WriteFile(f.store.disk, f.dir, formatName, fmt.Sprintf("%s%d\n%s", formatPrefix, f.newest(), &f.identity))
}
