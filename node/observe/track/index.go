package track

import (
	"encoding/binary"
	"slices"
)

// The index of a segment says, for each key, which events have it. It names events and not
// blocks, because two common values that never meet in one event do meet in every block.
//
// The events of a message are neighbours and share most keys, so the index lists runs of events.
// It is cut into pages by the upper bits of the keys, and a search reads only the pages of its keys.
const (
	pageBits = 6
	pages    = 1 << pageBits

	startBits  = 20
	lengthBits = 64 - keyBits - startBits
)

// A segment ends after so many events or runs. That bounds the memory for closing a file of any size.
const (
	segmentEvents = 1 << 17
	segmentRuns   = 1 << 20
)

func (k key) page() int { return int(k >> (keyBits - pageBits)) }

// run is a key, the number of its first event and the count of its events, in one number that sorts by key.
type run uint64

func (r run) key() key       { return key(r >> (startBits + lengthBits)) }
func (r run) start() uint64  { return uint64(r) >> lengthBits & (1<<startBits - 1) }
func (r run) length() uint64 { return uint64(r) & (1<<lengthBits - 1) }

// index gathers the keys of a segment.
type index struct {
	runs   []run
	events uint64 // the number of the event in hand
	// recent has the place in runs of the last run of some keys. A key that is displaced only
	// costs a further run.
	recent [1 << 12]int32
}

// add notes a key of the event in hand.
func (x *index) add(k key) {
	place := &x.recent[k%key(len(x.recent))]
	if i := int(*place); i < len(x.runs) && x.runs[i].key() == k {
		switch last := x.runs[i]; last.start() + last.length() {
		case x.events + 1:
			return
		case x.events:
			if last.length() < 1<<lengthBits-1 {
				x.runs[i]++
				return
			}
		}
	}
	*place = int32(len(x.runs))
	x.runs = append(x.runs, run(k)<<(startBits+lengthBits)|run(x.events)<<lengthBits|1)
}

func (x *index) full() bool { return x.events >= segmentEvents || len(x.runs) >= segmentRuns }

// The columns of a page.
const (
	keysColumn    = iota // the difference from the key before
	countsColumn         // how many runs the key has
	gapsColumn           // for each run, its distance from the end of the key's run before
	lengthsColumn        // for each run
	pageColumns
)

// write writes the pages and empties the index.
func (x *index) write(w *frameWriter) ([]extent, error) {
	slices.Sort(x.runs)
	extents := make([]extent, pages)
	rest := x.runs
	var c [pageColumns][]byte
	put := func(column int, v uint64) { c[column] = binary.AppendUvarint(c[column], v) }
	for page := range extents {
		for i := range c {
			c[i] = c[i][:0]
		}
		for before := key(0); len(rest) > 0 && rest[0].key().page() == page; {
			k := rest[0].key()
			count := uint64(0)
			end := uint64(0)
			for ; len(rest) > 0 && rest[0].key() == k; rest = rest[1:] {
				// Runs overlap if a key was displaced between two of its uses in one event.
				if from, to := max(rest[0].start(), end), rest[0].start()+rest[0].length(); from < to {
					put(gapsColumn, from-end)
					put(lengthsColumn, to-from)
					count = count + 1
					end = to
				}
			}
			put(keysColumn, uint64(k-before))
			put(countsColumn, count)
			before = k
		}
		var err error
		if extents[page], err = w.write(pageFrame, c[:]...); err != nil {
			return nil, err
		}
	}
	x.runs = x.runs[:0]
	x.events = 0
	return extents, nil
}

// eventSet has a bit for each event of a segment.
type eventSet []uint64

func (s eventSet) has(n int) bool { return n/64 < len(s) && s[n/64]&(1<<(n%64)) != 0 }

func (s eventSet) hasAny(from, to int) bool {
	for n := from; n < to; n++ {
		if s[n/64] == 0 {
			n |= 63
		} else if s.has(n) {
			return true
		}
	}
	return false
}

// markPage adds the events of some keys, which are sorted, to a set.
func markPage(columns [][]byte, wanted []key, set eventSet) error {
	if len(columns) != pageColumns {
		return errDamaged
	}
	keys := numbers{rest: columns[keysColumn]}
	counts := numbers{rest: columns[countsColumn]}
	gaps := numbers{rest: columns[gapsColumn]}
	lengths := numbers{rest: columns[lengthsColumn]}
	size := uint64(len(set)) * 64
	for k := key(0); len(keys.rest) > 0; {
		k += key(keys.next())
		for len(wanted) > 0 && wanted[0] < k {
			wanted = wanted[1:]
		}
		if len(wanted) == 0 {
			break
		}
		var end uint64
		for range counts.next() {
			gap := gaps.next()
			length := lengths.next()
			outOfRange := gap > size || length > size || end+gap+length > size
			if gaps.short || lengths.short || outOfRange {
				return errDamaged
			}
			end += gap + length
			for n := end - length; n < end && k == wanted[0]; n++ {
				set[n/64] |= 1 << (n % 64)
			}
		}
		if keys.short || counts.short {
			return errDamaged
		}
	}
	return nil
}
