package spool

import (
	"encoding/binary"
	"io"
	"math/bits"
	"slices"

	"github.com/cockroachdb/pebble/v2"
)

// scanPastDamage calls f for each readable message key in order, and stops at the first error from f.
// It calls torn at each unreadable gap; the messages on both sides of a gap may be incomplete.
func (s *store) scanPastDamage(r pebble.Reader, f func(k messageKey, v []byte) error, torn func()) error {
	it, err := r.NewIter(&pebble.IterOptions{LowerBound: []byte{tagMessage}, UpperBound: []byte{tagMessage + 1}})
	if err != nil {
		return s.readError(err)
	}
	defer func() { _ = it.Close() }() // any error was already handled
	var at ID
	for ok := it.First(); !s.closed.Load(); {
		if !ok {
			err := it.Error()
			if err == nil {
				return nil
			}
			if err = s.readError(err); !isUnreadable(err) {
				return err
			}
			torn()
			if ok = seekPastDamage(it, at); !ok && it.Error() == nil {
				return nil
			}
			if !ok { // the end cannot be read either; there may be readable messages before it
				ok = s.seekByLists(r, it, at)
			}
			if !ok && at == (ID{}) {
				return err // no message could be read, so the spool must not appear empty
			}
			if !ok {
				return nil
			}
		}
		k, err := parseMessageKey(it.Key())
		if err == nil {
			at = k.id
			var v []byte
			if v, err = it.ValueAndErr(); err != nil {
				torn()
			} else if err = f(k, v); err != nil {
				return err
			}
		}
		ok = it.Next()
	}
	return ErrClosed
}

// listedTries is about how many messages seekByLists tries.
const listedTries = 256

// seekByLists moves the iterator to a readable message after from, by trying IDs from the queues and the submitted list.
func (s *store) seekByLists(r pebble.Reader, it *pebble.Iterator, from ID) bool {
	var ids []ID
	for _, tag := range []byte{tagQueue, tagSubmitted} {
		// If a list cannot be read to its end, the IDs before will do.
		_ = s.scanRange(r, []byte{tag}, []byte{tag + 1}, func(k, _ []byte) error {
			if id := owner(k); slices.Compare(id[:], from[:]) > 0 {
				ids = append(ids, id)
			}
			if len(ids)%listedTries == listedTries-1 {
				return io.EOF
			}
			return nil
		})
	}
	slices.SortFunc(ids, func(a, b ID) int { return slices.Compare(a[:], b[:]) })
	for _, id := range ids {
		if it.SeekGE(appendMessagePrefix(nil, id)) {
			return true
		}
	}
	return false
}

// seekPastDamage moves the iterator to the first readable message after from. It probes at doubling distances,
// then bisects. If it returns false and the iterator has no error, there is no such message.
func seekPastDamage(it *pebble.Iterator, from ID) bool {
	probe := func(id ID) (found, readable bool) {
		found = it.SeekGE(appendMessagePrefix(nil, id))
		return found, found || it.Error() == nil
	}
	bad := from
	for k := range 128 {
		good, more := after(from, k)
		if !more {
			break
		}
		if _, ok := probe(good); !ok {
			bad = good
			continue
		}
		for next(bad) != good {
			if mid := middle(bad, good); mid == bad {
				break
			} else if _, ok := probe(mid); ok {
				good = mid
			} else {
				bad = mid
			}
		}
		found, _ := probe(good)
		return found
	}
	return it.SeekGE([]byte{tagMessage + 1})
}

// after returns id + 2^k. more is false on overflow.
func after(id ID, k int) (out ID, more bool) {
	high, low := binary.BigEndian.Uint64(id[:8]), binary.BigEndian.Uint64(id[8:])
	var addHigh, addLow, carry uint64
	if k < 64 {
		addLow = 1 << k
	} else {
		addHigh = 1 << (k - 64)
	}
	low, carry = bits.Add64(low, addLow, 0)
	high, carry = bits.Add64(high, addHigh, carry)
	binary.BigEndian.PutUint64(out[:8], high)
	binary.BigEndian.PutUint64(out[8:], low)
	return out, carry == 0
}

func next(id ID) ID { out, _ := after(id, 0); return out }

// middle returns the ID halfway between a and b, or a if they are adjacent.
func middle(a, b ID) (out ID) {
	low, borrow := bits.Sub64(binary.BigEndian.Uint64(b[8:]), binary.BigEndian.Uint64(a[8:]), 0)
	high, _ := bits.Sub64(binary.BigEndian.Uint64(b[:8]), binary.BigEndian.Uint64(a[:8]), borrow)
	low = low>>1 | high<<63
	high = high >> 1
	low, carry := bits.Add64(low, binary.BigEndian.Uint64(a[8:]), 0)
	high, _ = bits.Add64(high, binary.BigEndian.Uint64(a[:8]), carry)
	binary.BigEndian.PutUint64(out[:8], high)
	binary.BigEndian.PutUint64(out[8:], low)
	return out
}
