package track

import (
	"bytes"
	"encoding/binary"
	"math/bits"
	"strings"
)

// A block has these columns, and then one for each name. A column of values has a line of JSON for
// each row in which the value differs from that of the row before. The row's mask says which do.
const (
	namesColumn = iota
	timesColumn // the difference from the row before
	masksColumn
	firstValueColumn
)

// asLeft stands for the value of the column to the left: most origin IDs are the queue ID.
const asLeft = "="

// A block ends after so many events, or so many octets of their values.
const (
	blockEvents = 1024
	blockOctets = 1 << 20
)

// block gathers rows.
type block struct {
	columns [firstValueColumn + len(fields)][]byte
	before  row
	extent  extent
	octets  int
}

func (b *block) add(r *row) {
	var mask uint64
	for i, v := range &r.values {
		if v == b.before.values[i] {
			continue
		}
		if i > 0 && v != "" && v == r.values[i-1] {
			v = asLeft
		}
		c := &b.columns[firstValueColumn+i]
		*c = append(append(*c, v...), '\n')
		mask = mask | 1<<i
		b.octets = b.octets + len(v)
	}
	b.columns[timesColumn] = binary.AppendVarint(b.columns[timesColumn], r.at-b.before.at)
	b.columns[masksColumn] = binary.AppendUvarint(b.columns[masksColumn], mask)
	x := &b.extent
	if x.Events++; x.Events == 1 {
		x.First, x.Last = r.at, r.at
	}
	x.First = min(x.First, r.at)
	x.Last = max(x.Last, r.at)
	b.before = *r
}

func (b *block) full() bool { return b.extent.Events >= blockEvents || b.octets >= blockOctets }

// write writes the block and empties it.
func (b *block) write(w *frameWriter) (extent, error) {
	for _, f := range fields {
		b.columns[namesColumn] = append(append(b.columns[namesColumn], f.name...), '\n')
	}
	place, err := w.write(blockFrame, b.columns[:]...)
	x := b.extent
	x.Offset, x.Size = place.Offset, place.Size
	for i := range b.columns {
		b.columns[i] = b.columns[i][:0]
	}
	b.before = row{}
	b.extent = extent{}
	b.octets = 0
	return x, err
}

// readBlock calls visit for the rows that wanted picks by their number and time. Each row has
// memory of its own. Columns are found by their names, so fields can be added.
func readBlock(columns [][]byte, wanted func(n int, at int64) bool, visit func(n int, r *row)) error {
	if len(columns) < firstValueColumn {
		return errDamaged
	}
	names := strings.Fields(string(columns[namesColumn]))
	values := columns[firstValueColumn:]
	if len(names) != len(values) {
		return errDamaged
	}
	places := make([]int, len(names))
	for i, name := range names {
		places[i] = fieldNamed(name, i)
	}
	times := numbers{rest: columns[timesColumn]}
	masks := numbers{rest: columns[masksColumn]}
	current := make([][]byte, len(values))
	var at int64
	for n := 0; len(times.rest) > 0; n++ {
		at += times.signed()
		mask := masks.next()
		if times.short || masks.short || bits.Len64(mask) > len(values) {
			return errDamaged
		}
		for ; mask != 0; mask &= mask - 1 {
			i := bits.TrailingZeros64(mask)
			end := bytes.IndexByte(values[i], '\n')
			if end < 0 {
				return errDamaged
			}
			current[i], values[i] = values[i][:end], values[i][end+1:]
			if i > 0 && string(current[i]) == asLeft {
				current[i] = current[i-1]
			}
		}
		if !wanted(n, at) {
			continue
		}
		r := row{at: at}
		for i, place := range places {
			if place >= 0 {
				r.values[place] = string(current[i])
			}
		}
		visit(n, &r)
	}
	return nil
}
