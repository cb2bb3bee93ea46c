package salvage

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/sstable/colblk"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// A table is a sequence of checksummed blocks, with an index of the keys in each. An unreadable block is replaced by a block
// of the same length that holds only a tombstone (see tombstones). All other bytes keep their offsets, and the table keeps its
// number, size and key bounds. Replacing the file is therefore enough; the store's manifest needs no change.

// Span is a range of keys, including both ends.
type Span struct {
	Low  []byte `json:"Low"`
	High []byte `json:"High"`
}

// patch holds the bytes that replace a part of a table, starting at offset at.
type patch struct {
	at int64
	b  []byte
}

// Damage describes a damaged table and how to repair it.
type Damage struct {
	Lost  []Span // keys that were, or may have been, in blocks that cannot be read
	Cause error

	patches []patch
	// whole is set if no block can be located. The table is then replaced by instead, an empty table.
	whole   bool
	instead []byte
	size    int64 // of the table, octets
}

// Blocks returns the number of replaced blocks, or 0 if the whole table is lost.
func (d *Damage) Blocks() int {
	if d.whole {
		return 0
	}
	return len(d.patches)
}

// WriteTable writes the table that replaces in, the damaged one. It does not read the blocks
// that it replaces.
func (d *Damage) WriteTable(out io.Writer, in io.ReaderAt) error {
	if d.whole {
		_, err := out.Write(d.instead)
		return err
	}
	slices.SortFunc(d.patches, func(a, b patch) int { return int(a.at - b.at) })
	buf := make([]byte, min(d.size, 256<<10))
	at := int64(0)
	until := func(end int64) error {
		for at < end {
			n := min(end-at, int64(len(buf)))
			if _, err := in.ReadAt(buf[:n], at); err != nil {
				return err
			}
			if _, err := out.Write(buf[:n]); err != nil {
				return err
			}
			at += n
		}
		return nil
	}
	for _, p := range d.patches {
		if err := until(p.at); err != nil {
			return err
		}
		if _, err := out.Write(p.b); err != nil {
			return err
		}
		at += int64(len(p.b))
	}
	return until(d.size)
}

// trailer is the length of what follows each block: a mark of its compression, and a
// checksum.
const trailer = block.TrailerLen

// keyBundle is Pebble's default.
const keyBundle = 16

// A block that fails to read is tried readTries times, readPause apart.
const (
	readTries = 3
	readPause = time.Second
)

// Table holds the store's metadata for one table: its level, its first and last keys, and its highest sequence number.
type Table struct {
	Level             int // 0 is the newest
	Smallest, Largest pebble.InternalKey
	last              pebble.SeqNum
}

// Tables lists the tables of a store by the names of their files.
func Tables(db *pebble.DB) (map[string]Table, error) {
	levels, err := db.SSTables()
	if err != nil {
		return nil, err
	}
	known := map[string]Table{}
	for level, infos := range levels {
		for _, i := range infos {
			name := fmt.Sprintf("%06d.sst", uint64(i.BackingSSTNum))
			t, more := known[name] // virtual tables share a file
			if !more || bytes.Compare(i.Smallest.UserKey, t.Smallest.UserKey) < 0 {
				t.Smallest = i.Smallest.Clone()
			}
			if !more || bytes.Compare(i.Largest.UserKey, t.Largest.UserKey) > 0 {
				t.Largest = i.Largest.Clone()
			}
			t.Level = level
			t.last = max(t.last, i.LargestSeqNum)
			known[name] = t
		}
	}
	return known, nil
}

// examiner examines one table.
type examiner struct {
	f     vfs.File
	size  int64
	known Table
	pause func()

	r    *sstable.Reader
	sum  block.ChecksumType
	keys *colblk.KeySchema
	low  []byte // the index separator before the current block
	end  int64  // where the last data block ends
	d    Damage
}

// Examine reads a whole table and returns its damage, or nil if it is intact. pause is called before a
// failed read is retried; nil sleeps for a second. After an error the table must be left unchanged:
// either the disk failed, perhaps temporarily, or no replacement of the table's size can be built.
func Examine(f vfs.File, known Table, pause func()) (*Damage, error) {
	if pause == nil {
		pause = func() { time.Sleep(readPause) }
	}
	st, err := f.Stat()
	if err != nil {
		return nil, err
	}
	keys := colblk.DefaultKeySchema(pebble.DefaultComparer, keyBundle)
	x := &examiner{f: f, size: st.Size(), known: known, pause: pause, keys: &keys, low: known.Smallest.UserKey}
	x.d.size = x.size
	err = x.examine()
	corrupt := errors.Is(err, ErrCorrupt) || err != nil && pebble.IsCorruptionError(err)
	if errors.Is(err, errTable) || corrupt {
		x.d.whole = true
		x.d.Cause = err
		x.d.patches = nil
		x.d.Lost = []Span{{known.Smallest.UserKey, known.Largest.UserKey}}
		x.d.instead, err = emptyTable(known, x.size)
	}
	if err != nil || !x.d.whole && len(x.d.patches) == 0 {
		return nil, err
	}
	return &x.d, nil
}

// ErrCorrupt means that the data on disk differs from the data that was written.
var ErrCorrupt = errors.New("spool: corrupt")

// errTable means that the damage cannot be patched, so the whole table is lost.
var errTable = errors.New("a part that the whole table needs")

func (x *examiner) examine() error {
	err := x.open()
	if err != nil && pebble.IsCorruptionError(err) {
		p, e := x.properties()
		switch {
		case errors.Is(e, errTable), errors.Is(e, ErrCorrupt):
			return errors.Join(e, err)
		case e != nil: // an I/O error
			return e
		case p == nil:
			return err
		}
		x.d.Cause = fmt.Errorf("its properties: %w", err)
		x.d.patches = append(x.d.patches, *p)
		x.f = patched{x.f, *p}
		err = x.open()
	}
	if err != nil {
		return err
	}
	defer func() { _ = x.r.Close() }()
	format, err := x.r.TableFormat()
	if err != nil {
		return err
	}
	if !format.BlockColumnar() {
		return fmt.Errorf("it has the format %s, of a release long gone", format)
	}
	x.sum = x.r.BlockReader().ChecksumType()
	_, _, index, err := x.footer(format)
	if err != nil {
		return err
	}
	if err := x.index(index, x.r.Attributes.Has(sstable.AttributeTwoLevelIndex), x.known.Largest.UserKey); err != nil {
		return err
	}
	return x.rest()
}

func (x *examiner) open() (err error) {
	x.r, err = OpenTable(x.f)
	return err
}

// OpenTable opens a table of the spool. Closing the reader does not close the file.
func OpenTable(f vfs.File) (*sstable.Reader, error) {
	readable, err := sstable.NewSimpleReadable(unclosed{f})
	if err != nil {
		return nil, err
	}
	keys := colblk.DefaultKeySchema(pebble.DefaultComparer, keyBundle)
	r, err := sstable.NewReader(context.Background(), readable, sstable.ReaderOptions{
		Comparer: pebble.DefaultComparer, KeySchemas: sstable.MakeKeySchemas(&keys),
		Mergers: map[string]*pebble.Merger{pebble.DefaultMerger.Name: pebble.DefaultMerger}, // the spool's merger has the same name
	})
	if err != nil {
		return nil, errors.Join(err, readable.Close())
	}
	return r, nil
}

// rest verifies the blocks that are neither index nor data, such as range deletions and metadata. It cannot patch them.
func (x *examiner) rest() error {
	l, err := x.r.Layout()
	if err != nil {
		if len(x.d.Lost) > 0 {
			return nil // a part of the index cannot be read, and is replaced
		}
		return err
	}
	for _, h := range append(l.ValueBlock, l.RangeDel, l.RangeKey, l.ValueIndex, l.Properties, l.MetaIndex) {
		if h.Length == 0 {
			continue
		}
		if _, err := x.read(h); err != nil {
			return err
		}
	}
	return nil
}

// footer reads the table's footer, which starts with the checksum type (one byte) and the locations of
// the metaindex and the index (Pebble, sstable/table.go).
func (x *examiner) footer(format sstable.TableFormat) (end []byte, meta, index block.Handle, err error) {
	end = make([]byte, format.FooterSize())
	if _, err = x.f.ReadAt(end, x.size-int64(len(end))); err != nil {
		return end, meta, index, err
	}
	var n, m int
	meta, n = block.DecodeHandle(end[1:])
	index, m = block.DecodeHandle(end[1+n:])
	sum := block.ChecksumType(end[0]) // checked here, because Pebble panics on an unknown type
	knownSum := sum == block.ChecksumTypeCRC32c || sum == block.ChecksumTypeXXHash64
	if n == 0 || m == 0 || !knownSum {
		err = errFooter
	}
	return end, meta, index, err
}

var errFooter = fmt.Errorf("%w: its end", errTable)

// index verifies the blocks that an index block points to. high is the upper bound of their keys.
func (x *examiner) index(h block.Handle, top bool, high []byte) error {
	b, err := x.read(h)
	if err != nil {
		return fmt.Errorf("its index: %w", err)
	}
	var it colblk.IndexIter
	if err := it.Init(pebble.DefaultComparer, b, block.IterTransforms{}); err != nil {
		return fmt.Errorf("%w: its index: %w", errTable, err)
	}
	for ok := it.First(); ok; ok = it.Next() {
		sub, err := it.BlockHandleWithProperties()
		if err != nil {
			return fmt.Errorf("%w: its index: %w", errTable, err)
		}
		end := min(string(it.Separator()), string(high))
		if err := x.visit(sub.Handle, top, []byte(end)); err != nil {
			return err
		}
		x.low = []byte(end)
	}
	return nil
}

// visit reads a data block or, from a top index, the index of a part of the table.
func (x *examiner) visit(h block.Handle, isIndex bool, high []byte) error {
	_, err := x.read(h)
	if err == nil && isIndex {
		return x.index(h, false, high)
	}
	if err != nil {
		if e := x.replace(h, isIndex, high); e != nil {
			return errors.Join(e, err)
		}
		x.d.Cause = err
		x.d.Lost = append(x.d.Lost, Span{x.low, high})
	}
	if !isIndex {
		x.end = int64(h.Offset + h.Length + trailer)
	}
	return nil
}

// replace adds the patch for a block. A replaced index block names a single data block, which
// takes the place of the first one that is lost with it.
func (x *examiner) replace(h block.Handle, isIndex bool, high []byte) error {
	tombstones, err := x.tombstones(high)
	if err != nil {
		return err
	}
	if isIndex {
		content := tombstoneBlock(x.keys, tombstones[0], -1)
		to := block.Handle{Offset: uint64(x.end), Length: uint64(len(content))}
		return errors.Join(x.patch(to, content), x.patch(h, tombstoneIndex(high, to, int(h.Length))))
	}
	for _, tombstone := range tombstones {
		if content := tombstoneBlock(x.keys, tombstone, int(h.Length)); content != nil {
			return x.patch(h, content)
		}
	}
	return x.patch(h, nil)
}

func (x *examiner) patch(h block.Handle, content []byte) error {
	if uint64(len(content)) != h.Length {
		return fmt.Errorf("%w: a block of %d octets that no other can replace", errTable, h.Length)
	}
	x.d.patches = append(x.d.patches, patch{int64(h.Offset), seal(x.sum, content)})
	return nil
}

// tombstones returns candidate keys for a replacement block, all of which sort between the neighbouring blocks. The
// first choice is a key that the spool never uses; sequence number 0 makes its block shorter. The fallback is the last
// key that the block can have held: if the unused key does not fit, the block had only one key.
func (x *examiner) tombstones(high []byte) (all []pebble.InternalKey, err error) {
	add := func(user []byte, n pebble.SeqNum) {
		k := pebble.InternalKey{UserKey: user}
		k.SetSeqNum(n)
		k.SetKind(pebble.InternalKeyKindDelete)
		all = append(all, k)
	}
	nobody := append(bytes.Clone(x.low), 0)
	switch c := bytes.Compare(nobody, high); {
	case c < 0:
		add(nobody, 0)
		add(nobody, x.known.last)
		add(high, x.known.last)
	case c == 0:
		add(high, x.known.last)
	case x.end == 0:
		add(high, x.known.Smallest.SeqNum())
	default:
		return nil, fmt.Errorf("%w: a block within the versions of one key", errTable)
	}
	return all, nil
}

// read returns a block after verifying its checksum. The spool does not compress blocks.
func (x *examiner) read(h block.Handle) ([]byte, error) {
	if h.Offset > math.MaxInt64/2 || h.Length > math.MaxInt32 || int64(h.Offset+h.Length+trailer) > x.size {
		return nil, fmt.Errorf("%w: a block at %d of %d octets", errTable, h.Offset, h.Length)
	}
	b := make([]byte, h.Length+trailer)
	for n := 1; ; n++ {
		_, err := x.f.ReadAt(b, int64(h.Offset))
		if err == nil {
			err = x.validate(b, h)
		}
		if err == nil {
			return b[:h.Length], nil
		}
		// A read error, and even a wrong checksum, may be temporary.
		if n == readTries {
			return nil, err
		}
		x.pause()
	}
}

// validate compares the checksum. Pebble's own function also searches for the flipped bit,
// which takes half a minute for a block with the content of a message.
func (x *examiner) validate(b []byte, h block.Handle) error {
	if got, want := checksum(x.sum, b[:h.Length], b[h.Length]), binary.LittleEndian.Uint32(b[h.Length+1:]); got != want {
		return fmt.Errorf("%w: the block at %d of %d octets has the checksum %08x, not %08x", ErrCorrupt, h.Offset, h.Length, got, want)
	}
	return nil
}

func checksum(kind block.ChecksumType, b []byte, compression byte) uint32 {
	c := block.Checksummer{Type: kind}
	c.Init(kind)
	return c.Checksum(b, compression)
}

// tombstoneBlock builds a data block that holds only tombstones of one key. It has the given length, or the shortest
// if length is negative; the result is nil if the length is impossible. The padding is a value, which Pebble ignores.
// One value cannot produce every length, because of how lengths are encoded, so up to three tombstones are used.
func tombstoneBlock(keys *colblk.KeySchema, tombstone pebble.InternalKey, length int) []byte {
	var w colblk.DataBlockEncoder
	w.Init(keys)
	build := func(rows, fill int) (size int) {
		w.Reset()
		k := tombstone
		for n := range rows {
			w.Add(k, make([]byte, fill), block.InPlaceValuePrefix(n > 0), w.KeyWriter.ComparePrev(k.UserKey), false)
			if k.SeqNum() > 0 {
				k.SetSeqNum(k.SeqNum() - 1)
			}
			fill = 0
		}
		return w.Size()
	}
	finish := func(rows int) []byte {
		b, _ := w.Finish(rows, w.Size())
		return bytes.Clone(b)
	}
	if length < 0 {
		build(1, 0)
		return finish(1)
	}
	for rows := 1; rows <= 3 && rows <= 1+int(min(tombstone.SeqNum(), 2)); rows++ {
		most := length - build(rows, 0)
		for fill := most; fill >= max(0, most-fillSlack); fill-- {
			if build(rows, fill) == length {
				return finish(rows)
			}
		}
	}
	return nil
}

// fillSlack is an upper bound on the bytes needed to encode the length of the padding.
const fillSlack = 24

// tombstoneIndex builds an index block of the given length that points to one block, or returns nil if
// the length is impossible. The padding consists of unknown block properties, which Pebble ignores.
func tombstoneIndex(high []byte, to block.Handle, length int) []byte {
	var w colblk.IndexBlockWriter
	w.Init()
	w.AddBlockHandle(high, to, nil)
	most := length - w.Size()
	for fill := most; fill >= max(0, most-fillSlack); fill-- {
		w.Reset()
		w.AddBlockHandle(high, to, bytes.Repeat([]byte{0xff}, fill)) // there is no such property
		if w.Size() == length {
			return bytes.Clone(w.Finish(1))
		}
	}
	return nil
}

// seal adds a block's trailer.
func seal(kind block.ChecksumType, b []byte) []byte {
	const plain = byte(block.NoCompressionIndicator)
	return binary.LittleEndian.AppendUint32(append(b, plain), checksum(kind, b, plain))
}

// unclosed is a file that its reader does not close.
type unclosed struct{ vfs.File }

func (unclosed) Close() error { return nil }
