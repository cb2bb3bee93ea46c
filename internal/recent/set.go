// Package recent tells whether a key was seen lately, in bounded memory.
package recent

import "hash/maphash"

// Remembered is the least number of keys that a [Set] keeps. It keeps at most twice as many.
const Remembered = 50_000

// Set has the hashes of the latest keys. The zero value is ready for use, and is not safe for concurrent use.
type Set[K comparable] struct {
	seed        maphash.Seed
	now, before map[uint64]struct{}
}

// Add notes a key, and reports whether it is new.
func (s *Set[K]) Add(key K) (isNew bool) {
	if s.now == nil {
		s.seed, s.now = maphash.MakeSeed(), map[uint64]struct{}{}
	}
	hash := maphash.Comparable(s.seed, key)
	_, inNow := s.now[hash]
	_, inBefore := s.before[hash]
	if len(s.now) >= Remembered {
		s.before, s.now = s.now, map[uint64]struct{}{}
	}
	s.now[hash] = struct{}{}
	return !inNow && !inBefore
}
