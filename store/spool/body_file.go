package spool

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/postroad/postroad/store/spool/disk"
	"go.uber.org/zap"
)

// A body of more than one chunk gets its own file, because the store would write it to the log, a memtable and
// a table although it is read only once. The envelope refers to the file. The file is complete and synced
// before the envelope is written, and it is reused or removed only after the envelope's deletion is synced.
//
// A crash, or a body that was never accepted, may leave a file without an envelope. The next Open removes such files.

const (
	bodiesName = "bodies"

	// A frame is a header (checksum, body ID, chunk number, length) followed by the chunk.
	frameHead = 4 + 12 + 4 + 4
	frameSize = frameHead + chunkSize

	// Files of finished messages are kept for reuse, up to spareAll bytes in total and spareEach for
	// one file. Overwriting a file costs a third as much as creating and deleting one.
	spareAll  = 64 << 20
	spareEach = 4 << 20
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// bodyFiles are the files of large bodies.
type bodyFiles struct {
	fs     vfs.FS
	dir    string
	newest atomic.Uint64 // the highest file number seen
	octets atomic.Int64  // approximate size of the files that envelopes refer to
	// recycled counts the files that became spare, or were accepted with the tail of an earlier body.
	recycled atomic.Uint64

	mu        sync.Mutex
	spare     []spareFile
	kept      int64 // total size of the spare files
	suspended bool  // no file becomes spare
}

type spareFile struct {
	number uint64
	length int64
	fresh  bool // the file's directory entry is not synced yet
}

func (f *bodyFiles) path(number uint64) string {
	return f.fs.PathJoin(f.dir, fmt.Sprintf("%016x", number))
}

// open creates the folder if it is missing, and returns the numbers of the files in it.
func (f *bodyFiles) open(parent string, readOnly bool) (there []uint64, err error) {
	f.dir = f.fs.PathJoin(parent, bodiesName)
	if !readOnly {
		if err := disk.MakeFolder(f.fs, f.dir); err != nil {
			return nil, err
		}
	}
	there, err = f.list()
	for _, n := range there {
		f.newest.Store(max(f.newest.Load(), n))
	}
	return there, err
}

func (f *bodyFiles) list() (there []uint64, err error) {
	names, err := f.fs.List(f.dir)
	for _, name := range names {
		if n, err := strconv.ParseUint(name, 16, 64); err == nil && len(name) == 16 {
			there = append(there, n)
		}
	}
	if errors.Is(err, os.ErrNotExist) {
		err = nil // nothing large was ever accepted
	}
	return there, err
}

// bodyFile is a file that a body streams into.
type bodyFile struct {
	vfs.File
	spareFile
}

// take opens a spare or new file, to be written from its beginning.
func (f *bodyFiles) take() (*bodyFile, error) {
	b := &bodyFile{}
	f.mu.Lock()
	if n := len(f.spare) - 1; n >= 0 {
		b.spareFile = f.spare[n]
		f.spare = f.spare[:n]
		f.kept = f.kept - b.length
	}
	f.mu.Unlock()
	if b.number == 0 {
		b.number = f.newest.Add(1)
		b.fresh = true
	}
	var err error
	if b.File, err = f.fs.OpenReadWrite(f.path(b.number), vfs.WriteCategoryUnspecified); err != nil {
		return nil, errors.Join(err, f.giveBack(b.number, b.fresh))
	}
	return b, nil
}

// countUsed counts the size of a file that an envelope now refers to. earlier is its length before this body.
func (f *bodyFiles) countUsed(length, earlier int64) {
	f.octets.Add(length)
	if earlier > length {
		f.recycled.Add(1)
	}
}

// suspendReuse hands the spare files to the caller, and lets giveBack remove all files until resumeReuse.
func (f *bodyFiles) suspendReuse() (spare []spareFile) {
	f.mu.Lock()
	defer f.mu.Unlock()
	spare, f.spare, f.kept, f.suspended = f.spare, nil, 0, true
	return spare
}

// resumeReuse takes back the spare files that the caller has not removed.
func (f *bodyFiles) resumeReuse(spare []spareFile) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.spare, f.suspended = spare, false
	for _, file := range spare {
		f.kept += file.length
	}
}

// giveBack keeps a file for reuse, or removes it. No envelope may refer to the file, not even after a crash.
func (f *bodyFiles) giveBack(number uint64, fresh bool) error {
	info, err := f.fs.Stat(f.path(number))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	file := spareFile{number, info.Size(), fresh}
	f.mu.Lock()
	if !f.suspended && file.length <= spareEach && f.kept+file.length <= spareAll {
		f.recycled.Add(1)
		f.spare = append(f.spare, file)
		f.kept += file.length
		f.mu.Unlock()
		return nil
	}
	f.mu.Unlock()
	if err := f.fs.Remove(f.path(file.number)); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// used is the size of all files, in octets.
func (f *bodyFiles) used() uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return uint64(max(0, f.octets.Load()+f.kept))
}

func appendFrameHead(h []byte, b bodyID, chunk uint32, content []byte) []byte {
	h = append(append(h, 0, 0, 0, 0), b[:]...)
	h = binary.BigEndian.AppendUint32(h, chunk)
	h = binary.BigEndian.AppendUint32(h, uint32(len(content)))
	binary.BigEndian.PutUint32(h, crc32.Update(crc32.Checksum(h[4:], castagnoli), castagnoli, content))
	return h
}

// writeFrame appends a chunk.
func (f *bodyFile) writeFrame(b bodyID, chunk uint32, content []byte) error {
	var head [frameHead]byte
	if _, err := f.Write(appendFrameHead(head[:0], b, chunk, content)); err != nil {
		return err
	}
	_, err := f.Write(content)
	return err
}

// readFrame reads and verifies a chunk. content must have exactly the chunk's length.
func readFrame(f vfs.File, b bodyID, chunk uint32, content []byte) error {
	var head, want [frameHead]byte
	at := int64(chunk) * int64(frameSize)
	if _, err := f.ReadAt(head[:], at); err != nil {
		return err
	}
	if _, err := f.ReadAt(content, at+frameHead); err != nil {
		return err
	}
	appendFrameHead(want[:0], b, chunk, content)
	if head != want {
		return fmt.Errorf("%w: chunk %d is not what was written", ErrCorrupt, chunk)
	}
	return nil
}

// length returns the size of the body in its file, including the frame headers.
func (s stored) length() int64 { return s.size + int64(s.chunks)*int64(frameHead) }

// chunk returns the length of chunk n.
func (s stored) chunk(n uint32) int64 { return min(s.size-int64(n)*chunkSize, chunkSize) }

// flush writes the full chunk into the body's file.
func (b *Body) flush() error {
	s := b.of.store
	if err := b.of.space.admit(chunkSize); err != nil {
		return err
	}
	if err := s.fault(faultBodyChunk); err != nil {
		return err
	}
	if b.file == nil {
		if err := b.open(); err != nil {
			return err
		}
	}
	if err := s.guardedWrite(func() error { return b.file.writeFrame(b.id, b.chunks, b.last) }); err != nil {
		b.last = nil // the abandoned write may still read the buffer, so it must not be reused
		return err
	}
	b.chunks++
	b.last = b.last[:0]
	return s.fault(faultBodyChunkWritten)
}

func (b *Body) open() error {
	s := b.of.store
	var f *bodyFile
	err := s.guarded(func() (err error) { f, err = b.of.files.take(); return err })
	switch {
	case errors.Is(err, syscall.EMFILE), errors.Is(err, syscall.ENFILE): // temporary, so the spool does not fail
		return fmt.Errorf("%w for a large message: %w; raise the limit of open files", ErrFull, err)
	case err != nil && s.Err() == nil:
		return s.fail(err)
	case err != nil:
		return err
	}
	b.file = f
	return nil
}

// syncFiles writes the last chunk of each body that has a file, and syncs the file and, if it is new,
// its folder. It may be called again with the same messages.
func (bs *bodies) syncFiles(msgs []Incoming) error {
	for i := range msgs {
		b := msgs[i].Body
		if b.file == nil || b.synced {
			continue
		}
		err := bs.store.guardedWrite(func() error {
			if len(b.last) > 0 {
				if err := b.file.writeFrame(b.id, b.chunks, b.last); err != nil {
					return err
				}
			}
			if err := b.file.SyncData(); err != nil {
				return err
			}
			if b.file.fresh {
				if err := disk.SyncFolder(bs.files.fs, bs.files.dir); err != nil {
					return err
				}
				b.file.fresh = false
			}
			return b.file.Close()
		})
		if err != nil {
			b.last = nil // the abandoned write may still read the buffer, so it must not be reused
			return err
		}
		b.synced = true
		b.chunks = uint32(chunksOf(b.size))
		if err := bs.store.fault(faultBodySynced); err != nil {
			return err
		}
	}
	return nil
}

// drop gives back the file of a body that was not accepted.
func (b *Body) drop() {
	bs, f := b.of, b.file
	bs.warnLeft(f.number, bs.store.guarded(func() error {
		if !b.synced {
			_ = f.Close()
		}
		return bs.files.giveBack(f.number, f.fresh)
	}))
}

// warnLeft logs a file that could be neither kept nor removed.
func (bs *bodies) warnLeft(file uint64, err error) {
	if err != nil && bs.store.Err() == nil {
		bs.store.log.Warn("spool_body_left", zap.String("file", bs.files.path(file)), zap.Error(err),
			zap.String("cure", "none is needed: it is removed when the node starts next"))
	}
}

// released gives back the files of bodies whose deletion is durable.
func (bs *bodies) released(bodies []stored) {
	for _, b := range bodies {
		bs.files.octets.Add(-b.length())
		bs.warnLeft(b.file, bs.store.guarded(func() error { return bs.files.giveBack(b.file, false) }))
	}
}

// removeOrphans removes the files that existed at Open (there) and that no envelope refers to (named).
func (bs *bodies) removeOrphans(there []uint64, named map[uint64]struct{}) {
	var removed int
	for _, n := range there {
		if _, ok := named[n]; ok || bs.store.closed.Load() {
			continue
		}
		if err := bs.store.guarded(func() error { return bs.files.fs.Remove(bs.files.path(n)) }); err == nil {
			removed++
		}
	}
	if removed > 0 {
		bs.store.log.Info("spool_orphans_deleted", zap.Int("bodies", removed))
	}
}
