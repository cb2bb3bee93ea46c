package track

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/klauspost/compress/zstd"
)

// A closed file is a sequence of frames, followed by the place of the last one. A frame is
//
//	magic | kind (1 octet) | length of the data (4) | CRC-32C of the data (4) | data
//
// Its data is a list of columns, compressed with Zstandard. Frames can be read one by one, and
// found without the table of contents.
const (
	magic      = "PRT1"
	headerSize = len(magic) + 1 + 4 + 4

	blockFrame    = 'B'
	pageFrame     = 'I'
	contentsFrame = 'C'

	// maxFrame bounds the memory for a frame, in octets before compression.
	maxFrame = 64 << 20
)

var errDamaged = errors.New("damaged")

func checksum(b []byte) uint32 { return crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)) }

// extent is the place of a frame. A block has events, and the times of its earliest and its latest.
type extent struct {
	Offset      int64
	Size        uint32
	Events      uint32
	First, Last int64
}

type frameWriter struct {
	to     io.Writer
	offset int64
	zstd   *zstd.Encoder
	buf    bytes.Buffer
}

func newFrameWriter(to io.Writer) (*frameWriter, error) {
	z, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(1<<20), zstd.WithEncoderCRC(false))
	return &frameWriter{to: to, zstd: z}, err
}

func (w *frameWriter) write(kind byte, columns ...[]byte) (extent, error) {
	lengths := binary.AppendUvarint(nil, uint64(len(columns)))
	size := 0
	for _, c := range columns {
		lengths = binary.AppendUvarint(lengths, uint64(len(c)))
		size = size + len(c)
	}
	if size += len(lengths); size > maxFrame {
		return extent{}, fmt.Errorf("a block has %d bytes, and may have %d", size, maxFrame)
	}
	w.buf.Reset()
	w.buf.Write(make([]byte, headerSize))
	w.zstd.Reset(&w.buf)
	_, err := w.zstd.Write(lengths)
	for _, c := range columns {
		// After a flush, a column gets a Huffman code of its own and can still quote the others.
		if len(c) > 200 {
			err = errors.Join(err, w.zstd.Flush())
		}
		_, failed := w.zstd.Write(c)
		err = errors.Join(err, failed)
	}
	if err = errors.Join(err, w.zstd.Close()); err != nil {
		return extent{}, err
	}
	b := w.buf.Bytes()
	header := binary.LittleEndian.AppendUint32(append([]byte(magic), kind), uint32(len(b)-headerSize))
	copy(b, binary.LittleEndian.AppendUint32(header, checksum(b[headerSize:])))
	x := extent{Offset: w.offset, Size: uint32(len(b))}
	w.offset += int64(len(b))
	_, err = w.to.Write(b)
	return x, err
}

// frameReader serves one search, from file to file.
type frameReader struct {
	zstd        *zstd.Decoder
	packed, raw []byte
	read        int64 // octets after decompression
}

func (r *frameReader) close() {
	if r.zstd != nil {
		r.zstd.Close()
	}
}

// columns reads a frame. The columns are valid until the next call.
func (r *frameReader) columns(from io.ReaderAt, kind byte, x extent) (columns [][]byte, err error) {
	if x.Size < uint32(headerSize) || x.Size > maxFrame {
		return nil, errDamaged
	}
	if cap(r.packed) < int(x.Size) {
		r.packed = make([]byte, x.Size)
	}
	b := r.packed[:x.Size]
	if _, err := from.ReadAt(b, x.Offset); err != nil {
		return nil, err
	}
	if frameSize(b, kind) != x.Size || binary.LittleEndian.Uint32(b[headerSize-4:]) != checksum(b[headerSize:]) {
		return nil, errDamaged
	}
	if r.zstd == nil {
		if r.zstd, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(maxFrame)); err != nil {
			return nil, err
		}
	}
	if r.raw, err = r.zstd.DecodeAll(b[headerSize:], r.raw[:0]); err != nil {
		return nil, errDamaged
	}
	r.read += int64(len(r.raw))
	return cutColumns(r.raw)
}

// frameSize is the size of the frame with which b begins, or 0 if b does not begin with one of that kind.
func frameSize(b []byte, kind byte) uint32 {
	if len(b) < headerSize || string(b[:len(magic)]) != magic || b[len(magic)] != kind {
		return 0
	}
	return uint32(headerSize) + binary.LittleEndian.Uint32(b[len(magic)+1:])
}

// maxColumns leaves room for as many fields as a mask has bits.
const maxColumns = firstValueColumn + 64

func cutColumns(raw []byte) ([][]byte, error) {
	in := numbers{rest: raw}
	n := in.next()
	if n > maxColumns {
		return nil, errDamaged
	}
	lengths := make([]uint64, n)
	for i := range lengths {
		lengths[i] = in.next()
	}
	columns := make([][]byte, n)
	for i, length := range lengths {
		if in.short || length > uint64(len(in.rest)) {
			return nil, errDamaged
		}
		columns[i], in.rest = in.rest[:length], in.rest[length:]
	}
	return columns, nil
}

// numbers reads a column of varints. Beyond the end it gives 0 and sets short.
type numbers struct {
	rest  []byte
	short bool
}

func (c *numbers) next() uint64 {
	v, n := binary.Uvarint(c.rest)
	if n <= 0 {
		c.short = true
		return 0
	}
	c.rest = c.rest[n:]
	return v
}

func (c *numbers) signed() int64 {
	v := c.next()
	return int64(v>>1) ^ -int64(v&1)
}
