package spool

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"go.uber.org/zap"
)

// chunkSize is how many bytes of a body one key or frame holds, and how many are buffered in memory. Larger bodies get a file.
const chunkSize = 256 << 10

// smallBuffer is the initial size of a body's buffer. Most mail fits in it.
const smallBuffer = 16 << 10

// buffers pools the bodies' buffers in both sizes.
type buffers struct{ small, large sync.Pool }

func newBuffers() *buffers {
	return &buffers{
		small: sync.Pool{New: func() any { return new([smallBuffer]byte) }},
		large: sync.Pool{New: func() any { return new([chunkSize]byte) }},
	}
}

func (p *buffers) put(buf []byte) {
	switch cap(buf) {
	case smallBuffer:
		p.small.Put((*[smallBuffer]byte)(buf[:smallBuffer]))
	case chunkSize:
		p.large.Put((*[chunkSize]byte)(buf[:chunkSize]))
	}
}

// grow returns a buffer of the next size with the same content. buf must be nil or small.
func (p *buffers) grow(buf []byte) []byte {
	if buf == nil {
		return p.small.Get().(*[smallBuffer]byte)[:0]
	}
	large := append(p.large.Get().(*[chunkSize]byte)[:0], buf...)
	p.put(buf)
	return large
}

// bodies writes and reads the content of messages.
type bodies struct {
	store   *store
	space   *space
	buffers *buffers
	files   *bodyFiles
	epoch   uint32        // see bodyID
	begun   atomic.Uint64 // the number of bodies begun in this epoch
}

func newBodies(s *store, sp *space) *bodies {
	return &bodies{store: s, space: sp, buffers: newBuffers(), files: &bodyFiles{fs: s.disk}}
}

// Body is the content of messages about to be accepted. It is not safe for use
// by several goroutines.
type Body struct {
	of     *bodies
	id     bodyID
	size   int64
	chunks uint32 // written to the file so far
	last   []byte // the chunk that is being filled
	// file is set if the body has more than one chunk. synced is set once that file is complete and durable.
	file   *bodyFile
	synced bool
	err    error // why the body can no longer be used
}

// NewBody starts a body. The caller must either get it accepted in an Incoming or call Discard.
func (bs *bodies) NewBody() *Body {
	return &Body{of: bs, id: newBodyID(bs.epoch, bs.begun.Add(1))}
}

// Write appends to the body. Full chunks are written at once, and Accept syncs them. After ErrFull,
// ErrFailed or ErrClosed the body is unusable. After Accept, Write returns ErrInvalid.
func (b *Body) Write(p []byte) (int, error) {
	if b.err != nil {
		return 0, b.err
	}
	if b.synced {
		return 0, fmt.Errorf("%w: the body was offered already", ErrInvalid)
	}
	written := 0
	for len(p) > 0 {
		if len(b.last) == cap(b.last) {
			if len(b.last) < chunkSize {
				b.last = b.of.buffers.grow(b.last)
			} else if err := b.flush(); err != nil {
				b.Discard()
				b.err = err
				return written, err
			}
		}
		n := copy(b.last[len(b.last):cap(b.last)], p)
		b.last = b.last[:len(b.last)+n]
		b.size += int64(n)
		p = p[n:]
		written = written + n
	}
	return written, nil
}

// Size is the number of octets written.
func (b *Body) Size() int64 { return b.size }

// Discard drops a body that will not be accepted. After Accept it does nothing.
func (b *Body) Discard() {
	if b.err != nil {
		return
	}
	if b.file != nil {
		b.drop()
	}
	b.end(fmt.Errorf("%w: the body was discarded", ErrInvalid))
	_ = b.of.store.fault(faultBodyDiscarded)
}

// end makes the body unusable and returns its buffer to the pool.
func (b *Body) end(why error) {
	b.of.buffers.put(b.last)
	b.last = nil
	b.file = nil
	b.err = why
}

// stored returns the location that the body's envelope records.
func (b *Body) stored(shared bool) stored {
	s := stored{id: b.id, size: b.size, chunks: uint32(chunksOf(b.size)), shared: shared}
	if b.file != nil {
		s.file = b.file.number
	}
	return s
}

// deleteChunks deletes chunks 0 to n-1 of a body in the store. Each was set exactly once, as
// SingleDelete requires, so a chunk that is deleted while in the memtable is never written to a table.
func deleteChunks(batch *pebble.Batch, b bodyID, n uint32) error {
	var buf [17]byte
	for i := range n {
		if err := batch.SingleDelete(appendChunkKey(buf[:0], b, i), nil); err != nil {
			return err
		}
	}
	return nil
}

// BodyReader reads one body from the start, and implements io.WriterTo. It holds at most one chunk in memory and pins
// nothing in the store, so a slow reader costs no more than a fast one. It is not safe for concurrent use.
type BodyReader struct {
	of   *bodies
	id   ID
	body stored
	file vfs.File // the body's file, if it has one and reading has begun
	next uint32   // the next chunk to read
	buf  []byte   // the current chunk
	rest []byte   // the unread part of buf
	err  error
}

// OpenBody opens the body of a message. If the message is finished while it is
// read, reading ends with ErrNotFound. Errors: ErrNotFound, ErrCorrupt, ErrClosed.
func (s *Spool) OpenBody(id ID) (*BodyReader, error) {
	if s.closed.Load() {
		return nil, ErrClosed
	}
	body, err := s.bodyOf(id)
	if err != nil {
		return nil, err
	}
	return &BodyReader{of: s.bodies, id: id, body: body}, nil
}

// Size is the length of the whole body in octets.
func (r *BodyReader) Size() int64 { return r.body.size }

// ReadAhead fetches the chunk that the next read needs. Most bodies have only one, so their damage shows here.
func (r *BodyReader) ReadAhead() error {
	if err := r.fill(); err != io.EOF {
		return err
	}
	return nil
}

// Read implements io.Reader. Errors: ErrNotFound, ErrCorrupt, ErrClosed.
func (r *BodyReader) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	if err := r.fill(); err != nil {
		return 0, err
	}
	n := copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

// WriteTo implements io.WriterTo with one Write for each chunk.
func (r *BodyReader) WriteTo(w io.Writer) (written int64, err error) {
	for {
		switch err := r.fill(); err {
		case nil:
		case io.EOF:
			return written, nil
		default:
			return written, err
		}
		n, err := w.Write(r.rest)
		r.rest = r.rest[n:]
		written += int64(n)
		if err != nil {
			return written, err
		}
	}
}

// Close releases the reader's file and buffer.
func (r *BodyReader) Close() error {
	if r.file != nil {
		_ = r.file.Close() // it was only read
		r.file = nil
	}
	if r.err == nil || r.buf != nil {
		r.of.buffers.put(r.buf)
		r.buf = nil
		r.rest = nil
		r.err = ErrClosed
	}
	return nil
}

// fill reads the next chunk if rest is empty. It returns io.EOF at the end of the body.
func (r *BodyReader) fill() error {
	if len(r.rest) > 0 {
		return nil
	}
	if r.err != nil {
		return r.err
	}
	if r.next == r.body.chunks {
		return io.EOF
	}
	r.err = r.read()
	return r.err
}

// read copies the next chunk into buf. A value borrowed from Pebble would keep a memtable alive as long as a slow peer reads.
func (r *BodyReader) read() error {
	s := r.of.store
	if s.closed.Load() {
		return ErrClosed
	}
	if r.body.file != 0 {
		return r.readFrame()
	}
	var key [17]byte
	v, closer, err := s.db.Get(appendChunkKey(key[:0], r.body.id, r.next))
	if errors.Is(err, pebble.ErrNotFound) {
		return fmt.Errorf("body %x, chunk %d: %w", r.body.id, r.next, r.missing())
	}
	if err != nil {
		return s.readError(err)
	}
	defer closer.Close()
	if want := r.body.chunk(r.next); int64(len(v)) != want {
		return fmt.Errorf("%w: body %x, chunk %d has %d octets, not %d", ErrCorrupt, r.body.id, r.next, len(v), want)
	}
	for cap(r.buf) < len(v) {
		r.buf = r.of.buffers.grow(r.buf)
	}
	r.buf = append(r.buf[:0], v...)
	r.rest = r.buf
	r.next++
	return nil
}

// readFrame reads the next chunk from the body's file.
func (r *BodyReader) readFrame() (err error) {
	bs := r.of
	if r.file == nil {
		if r.file, err = bs.files.fs.Open(bs.files.path(r.body.file)); err != nil {
			return bs.frameError(r.id, r.body, err)
		}
	}
	n := r.body.chunk(r.next)
	for int64(cap(r.buf)) < n {
		r.buf = bs.buffers.grow(r.buf)
	}
	r.buf = r.buf[:n]
	if err := readFrame(r.file, r.body.id, r.next, r.buf); err != nil {
		return bs.frameError(r.id, r.body, err)
	}
	r.rest = r.buf
	r.next++
	return nil
}

// frameError translates an error from a body's file. If the message was finished meanwhile, the file
// may have been reused, and the error is ErrNotFound.
func (bs *bodies) frameError(id ID, body stored, err error) error {
	if _, e := bs.store.get(appendMessageKey(nil, id, kindEnvelope)); errors.Is(e, ErrNotFound) {
		return fmt.Errorf("body %x: %w", body.id, ErrNotFound)
	}
	err = fmt.Errorf("file %s: %w", bs.files.path(body.file), err)
	if errors.Is(err, os.ErrNotExist) || errors.Is(err, io.EOF) {
		return fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	if errors.Is(err, ErrCorrupt) {
		return err
	}
	return bs.store.readError(err)
}

// missing returns the error for a chunk that does not exist. Chunks are deleted together with the
// envelope, so if the envelope still exists, the chunk was in a lost block.
func (r *BodyReader) missing() error {
	if _, err := r.of.store.get(appendMessageKey(nil, r.id, kindEnvelope)); err != nil {
		return err
	}
	return fmt.Errorf("%w: it is not there", ErrCorrupt)
}

// lastEpoch returns how often the spool was opened. If that counter is unreadable, it falls back on epochBeyond.
func (bs *bodies) lastEpoch() (uint32, error) {
	v, err := bs.store.get([]byte(keyEpoch))
	switch {
	case errors.Is(err, ErrNotFound):
		return 0, nil
	case err == nil && len(v) == 4:
		return binary.BigEndian.Uint32(v), nil
	case err == nil:
		err = fmt.Errorf("%w: an epoch of %d octets", ErrCorrupt, len(v))
	case !isUnreadable(err):
		return 0, err
	}
	return bs.store.epochBeyond(err)
}

// epochBeyond returns an epoch far above that of the last body in the store, so that no body ID is ever reused.
func (s *store) epochBeyond(cause error) (uint32, error) {
	it, e := s.db.NewIter(&pebble.IterOptions{LowerBound: []byte{tagBody}, UpperBound: []byte{tagBody + 1}})
	if e != nil {
		return 0, s.readError(e)
	}
	var last uint32
	if it.Last() && len(it.Key()) > 5 {
		last = binary.BigEndian.Uint32(it.Key()[1:])
	}
	if e := it.Close(); e != nil {
		return 0, s.readError(e)
	}
	s.log.Error("spool_epoch_lost", zap.Uint32("last_body", last), zap.Error(cause), zap.String("cure", "none is needed: names of bodies go on far above"))
	return last + 1<<20, nil
}
