package spool

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"go.uber.org/zap"
)

// The text of finished mail stays in logs, tables and reused body files until new mail overwrites it, which takes weeks on a
// quiet node. Erasing removes it in a pause. It changes no live key and no octet of a queued message, and it records no
// progress: every Open of an old spool assumes that there are remains.

const (
	// eraseAfter is how old the remains get, so that one pass serves many messages.
	eraseAfter = 10 * time.Minute
	// erasePause is how long no mail must have come or gone. Tables of more than tidyPiece are costly to rewrite, so
	// they need a pause of eraseAfter.
	erasePause = time.Minute
)

// erasure is the state by which the tidier decides to erase. tidier.mu guards it.
type erasure struct {
	erased  uint64    // tidier.leftBehind before the last complete pass
	dirty   time.Time // when remains were first seen, or a pass last failed; zero: there are none
	traffic uint64    // tidier.traffic at the last call
	quiet   time.Time // the start of the pause
}

// leftBehind grows whenever text may have stayed in a file. It is zero only for a new spool.
func (t *tidier) leftBehind() uint64 {
	return uint64(t.bodies.epoch-1) + t.counts.finished.Load() + t.bodies.files.recycled.Load()
}

func (t *tidier) traffic() uint64 { return t.bodies.begun.Load() + t.counts.finished.Load() }

// eraseIfDue runs a pass if there are remains and a pause. It waits for open snapshots, because a compaction keeps the
// deleted values that they see. The caller must read-lock store.pins.
func (t *tidier) eraseIfDue(tables int64, snapshots int) {
	if !t.mu.TryLock() {
		return // another call is running
	}
	defer t.mu.Unlock()
	e, now, left := &t.erasure, time.Now(), t.leftBehind()
	if traffic := t.traffic(); traffic != e.traffic {
		e.traffic, e.quiet = traffic, now
	}
	if left == e.erased || !t.mayCompact() {
		return
	}
	if e.dirty.IsZero() {
		e.dirty = now
	}
	pause := erasePause
	if tables > tidyPiece {
		pause = eraseAfter
	}
	if now.Sub(e.dirty) < eraseAfter || now.Sub(e.quiet) < pause || snapshots > 0 {
		return
	}
	switch err := t.erase(); {
	case err == nil:
		e.erased, e.dirty = left, time.Time{}
		t.store.log.Debug("spool_erased", zap.Duration("took", time.Since(now)))
	case errors.Is(err, context.Canceled), t.store.usable() != nil: // the next pause or the next Open goes on
	default:
		e.dirty = time.Now()
		t.store.log.Warn("spool_not_erased", zap.Error(err),
			zap.String("cure", "make room on the disk, or check it for errors; until then the text of delivered mail stays in the spool's files"))
	}
}

// erase is one pass. It returns context.Canceled if mail comes or the spool is closed.
func (t *tidier) erase() error {
	traffic := t.traffic()
	interrupted := func() error {
		if t.ctx.Err() != nil || t.traffic() != traffic {
			return context.Canceled
		}
		return t.store.usable()
	}
	if err := t.store.fault(faultEraseBegin); err != nil {
		return err
	}
	// One bad file is no reason to leave the text in the store.
	inFiles := t.bodies.eraseFiles(interrupted)
	if err := t.store.fault(faultEraseFiles); err != nil {
		return err
	}
	if err := errors.Join(inFiles, t.eraseStore(interrupted)); err != nil {
		return err
	}
	return t.store.fault(faultEraseDone)
}

// eraseStore deletes the logs, and compacts the tables so that deleted values meet their deletions.
func (t *tidier) eraseStore(interrupted func() error) error {
	if err := interrupted(); err != nil {
		return err
	}
	if t.inTables() > tidyPiece {
		return nil // A backlog is too costly to rewrite. Its delivery causes the next pass.
	}
	// A copy of all queued mail must fit above the reserve, or erasing would make the spool refuse mail.
	if free, need := t.space.Free(), uint64(t.inTables())+t.space.least; free < need {
		return fmt.Errorf("the disk has %d bytes free, and rewriting the queued mail needs %d", free, need)
	}
	levels, err := t.store.db.SSTables()
	if err == nil && sizeOf(levels) <= tidyPiece {
		err = t.spanAllTables()
	}
	if err != nil {
		return err
	}
	t.store.disk.SaveSpace(true)
	err = t.replaceLogs()
	t.store.disk.SaveSpace(false)
	if err == nil {
		err = t.store.fault(faultEraseLogs)
	}
	low := []byte{0}
	for _, high := range append(pieces(levels), []byte{0xff}) {
		if err == nil {
			err = interrupted()
		}
		if err == nil {
			err = t.merge(low, high)
		}
		low = high
	}
	return err
}

// spanAllTables makes the next compaction rewrite every table. Pebble rewrites a table of the last level only if a newer one
// overlaps it, and a table that was written while a snapshot was open has deleted values next to their deletions. The two
// keys lie below and above all mail. They never exist, because no message has the zero ID.
func (t *tidier) spanAllTables() error {
	batch := t.store.db.NewBatch()
	if err := errors.Join(batch.Delete(appendOrphansKey(nil, ID{}), nil), batch.Delete(appendQuarantineKey(nil, ID{}), nil)); err != nil {
		return err
	}
	return t.store.commitUnsynced(batch)
}

// eraseFiles removes the spare files, and clears what a longer body has left behind a queued one in a reused file.
func (bs *bodies) eraseFiles(interrupted func() error) (failed error) {
	// No file may pass to another body between the scan and the write, or that body would be overwritten.
	spare := bs.files.suspendReuse()
	var left []spareFile // They stay spare, so that the next pass finds them.
	defer func() { bs.files.resumeReuse(left) }()
	for _, f := range spare {
		if err := bs.files.fs.Remove(bs.files.path(f.number)); err != nil && !errors.Is(err, os.ErrNotExist) {
			left, failed = append(left, f), err
		}
	}
	return errors.Join(failed, bs.clearTails(interrupted))
}

// clearTails calls clearTail for each queued body whose file may have been reused. Reuse must be suspended.
func (bs *bodies) clearTails(interrupted func() error) error {
	inFiles := map[stored]struct{}{}
	failed := bs.store.scanRange(bs.store.db, []byte{tagMessage}, []byte{tagMessage + 1}, func(k, v []byte) error {
		if key, err := parseMessageKey(k); err != nil || key.kind != kindEnvelope {
			return err
		}
		if body, _, err := parseEnvelope(v); err == nil && body.file != 0 && body.length() < spareEach {
			inFiles[body] = struct{}{}
		}
		return interrupted()
	})
	for body := range inFiles {
		if err := interrupted(); err != nil {
			return err
		}
		// With copy-on-write, even overwriting needs room, and a write that waits for room holds up deliveries.
		if bs.space.Full() {
			return errors.New("the disk is too full to overwrite files")
		}
		err := bs.files.clearTail(body)
		damaged := errors.Is(err, os.ErrNotExist) || errors.Is(err, ErrCorrupt) || errors.Is(err, io.EOF) // Another pass would fail too.
		if failed == nil && !damaged {
			failed = err
		}
	}
	return failed
}

// clearTail overwrites with zeros what follows a body in its file. Like an append to a log, it writes only behind the octets
// that were acknowledged.
func (f *bodyFiles) clearTail(body stored) (err error) {
	path := f.path(body.file)
	info, err := f.fs.Stat(path)
	if err != nil || info.Size() <= body.length() {
		return err
	}
	file, err := f.fs.OpenReadWrite(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	// A repair may bring back the envelope of a finished message, whose file has another body by now.
	for _, n := range []uint32{0, body.chunks - 1} {
		if err := readFrame(file, body.id, n, make([]byte, body.chunk(n))); err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
	}
	tail := make([]byte, info.Size()-body.length())
	if _, err := file.ReadAt(tail, body.length()); err != nil || !slices.ContainsFunc(tail, func(b byte) bool { return b != 0 }) {
		return err
	}
	clear(tail)
	if _, err := file.WriteAt(tail, body.length()); err != nil {
		return err
	}
	return file.SyncData()
}
