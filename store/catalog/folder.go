package catalog

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/vfs"
	"go.uber.org/zap"

	"github.com/postroad/postroad/store/safefile"
)

const (
	formatFile   = "FORMAT"
	formatText   = "postroad-catalog 1\n"
	formatHashed = "postroad-catalog 1 hashed\n" // keeps out versions that would take hashes for nobody
	creatingFile = "CREATING"                    // exists from before a new store is made until formatFile is written
	lockFile     = "LOCK"
	storeFolder  = "db"
	cacheSize    = 32 << 20
	memTableSize = 8 << 20
)

// storeFormat is the format of Pebble's files. Pebble raises the format of a store when it opens it, and an older version
// of Postroad could then no longer read the catalog. An update of the library must therefore not change this value.
const storeFormat = pebble.FormatValueSeparation

var (
	// ErrFolder: the folder is no catalog, or a damaged one. Nothing in it was changed.
	ErrFolder = errors.New("not a usable catalog; move the folder away, and the node fetches its contents again from the directory")
	// ErrInUse: another process has the folder open.
	ErrInUse = errors.New("in use by another process; stop it first")
	// ErrFull: the disk has too little room for a change.
	ErrFull = errors.New("too little free disk space; the catalog stays as it is until there is more")
)

// store is an open catalog folder.
type store struct {
	*pebble.DB
	lock io.Closer
}

func (s *store) Close() error { return errors.Join(s.DB.Close(), s.lock.Close()) }

// openStore opens a catalog folder, or makes one where there is nothing.
func openStore(dir string, fs vfs.FS, log *zap.Logger) (*store, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("catalog: %w", err)
	}
	if err := checkFolder(dir); err != nil {
		return nil, fmt.Errorf("catalog %s: %w", dir, err)
	}
	lock, err := vfs.Default.Lock(filepath.Join(dir, lockFile))
	if err != nil {
		return nil, fmt.Errorf("catalog %s: %w (%w)", dir, ErrInUse, err)
	}
	db, err := openLocked(dir, fs, log)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("catalog %s: %w", dir, err), lock.Close())
	}
	return &store{db, lock}, nil
}

// checkFolder refuses, without writing anything, a folder that holds something else.
func checkFolder(dir string) error {
	text, err := os.ReadFile(filepath.Join(dir, formatFile))
	switch {
	case err == nil && (string(text) == formatText || string(text) == formatHashed):
		return nil
	case err == nil && strings.HasPrefix(string(text), "postroad-catalog "):
		return fmt.Errorf("has the format %q of another version; %w", strings.TrimSpace(string(text)), ErrFolder)
	case err == nil:
		return fmt.Errorf("its file %s is foreign; %w", formatFile, ErrFolder)
	case !errors.Is(err, os.ErrNotExist):
		return err
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	// A process that was killed at its first start leaves these names. A new volume comes with lost+found.
	harmless := []string{lockFile, "lost+found", formatFile + safefile.Suffix, creatingFile + safefile.Suffix}
	if _, err := os.Stat(filepath.Join(dir, creatingFile)); err == nil {
		harmless = append(harmless, creatingFile, storeFolder)
	}
	for _, e := range entries {
		if !slices.Contains(harmless, e.Name()) {
			return fmt.Errorf("holds %s and no file %s; %w", e.Name(), formatFile, ErrFolder)
		}
	}
	return nil
}

func openLocked(dir string, fs vfs.FS, log *zap.Logger) (*pebble.DB, error) {
	path := filepath.Join(dir, storeFolder)
	_, err := os.Stat(filepath.Join(dir, formatFile))
	isNew := errors.Is(err, os.ErrNotExist)
	if isNew {
		// The store is complete before the format file says that there is one;
		// what a killed first start left of it has nothing to lose.
		if err := safefile.Write(filepath.Join(dir, creatingFile), nil, 0o600); err != nil {
			return nil, err
		}
		if err := os.RemoveAll(path); err != nil {
			return nil, err
		}
	}
	opts := &pebble.Options{
		// Without Pebble's watch over slow disks, whose goroutine outlives a
		// failed opening.
		FS:                 fs,
		Logger:             storeLog{log.Sugar()},
		CacheSize:          cacheSize,
		Cleaner:            deleteLogs{},
		MemTableSize:       memTableSize,
		FormatMajorVersion: storeFormat,
		// An empty store in place of one that was there means that it is lost.
		ErrorIfNotExists: !isNew,
	}
	// The default scheduler wakes the node ten times a second to see whether more compactions may run at once. That
	// number is fixed here, and each compaction starts the next when it ends. Pebble exports the quiet one under this name only.
	opts.Experimental.CompactionScheduler = pebble.NewConcurrencyLimitSchedulerWithNoPeriodicGrantingForTest()
	for i := range opts.Levels {
		// The addresses of strangers must not cost a disk read for each level.
		opts.Levels[i].FilterPolicy = bloom.FilterPolicy(10)
	}
	db, err := pebble.Open(path, opts)
	if err != nil {
		return nil, fmt.Errorf("%w (%w)", ErrFolder, err)
	}
	if isNew {
		if err := writeFormat(dir, formatText); err != nil {
			return nil, errors.Join(err, db.Close())
		}
		_ = os.Remove(filepath.Join(dir, creatingFile)) // beside formatFile it has no effect
	}
	return db, nil
}

func writeFormat(dir, text string) error {
	return safefile.Write(filepath.Join(dir, formatFile), []byte(text), 0o600)
}

// storeLog passes on what Pebble complains about. Its Infof is a diary of
// compactions.
type storeLog struct{ log *zap.SugaredLogger }

func (storeLog) Infof(string, ...any) {}
func (l storeLog) Errorf(format string, args ...any) {
	l.log.Errorw("catalog_store_error", "message", fmt.Sprintf(format, args...))
}

// Fatalf must not return: Pebble's state is undefined afterwards. The panic
// names the catalog, which can be moved away.
func (l storeLog) Fatalf(format string, args ...any) {
	l.log.Panicw("catalog_store_broken", "message", fmt.Sprintf(format, args...))
}
