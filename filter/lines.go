package filter

import (
	"slices"
	"strings"
)

// LinesRecord is a [Record] that judges comparisons of [BodyLine] and [MIMEHeader] by itself, with a
// [LineSearch]. Other records are asked for the lines.
type LinesRecord interface {
	Record
	JudgeLines(c Compare) Verdict
}

// blockSize is how many octets of lines are searched together.
const blockSize = 4 << 10

// LineSearch decides many comparisons in one pass over the values of a field, and holds only a few
// of the values at a time. A comparison sees a line only if the line has the words that any match
// must have, so a long list of ordinary patterns costs little more than a short one.
type LineSearch struct {
	limit *Limit
	open  []sought
	found map[Compare]bool // has all comparisons of the search
	lines []string         // the block that is not searched yet
	size  int              // of lines
	added bool
	ended bool
}

// sought is a comparison for which no line has been found yet.
type sought struct {
	key   Compare
	line  Compare // is true of the line that is sought, so it never has NotEqual
	clues clues
}

// NewLineSearch begins a search. limit may be nil.
func NewLineSearch(list []Compare, limit *Limit) *LineSearch {
	s := &LineSearch{limit: limit, found: map[Compare]bool{}}
	for _, c := range list {
		s.found[c] = false
		o := sought{key: c, line: c, clues: c.clues()}
		o.line.limit = limit
		if c.Op == NotEqual {
			o.line.Op = Equal
		}
		s.open = append(s.open, o)
	}
	return s
}

// Add gives the search the next value.
func (s *LineSearch) Add(line string) {
	s.added = true
	s.lines = append(s.lines, line)
	s.size += len(line) + 1
	if s.size >= blockSize {
		s.searchBlock()
	}
}

// End says that all values have been added.
func (s *LineSearch) End() {
	if !s.added {
		s.Add("") // a field without a value equals the empty text
	}
	s.searchBlock()
	s.ended = !s.limit.Reached()
}

// Judge is the verdict of a comparison of the search. It is [Unknown] for other comparisons, and if
// a line that was not searched could change it.
func (s *LineSearch) Judge(c Compare) Verdict {
	found, sought := s.found[c]
	return verdict(found || sought && s.ended, found != (c.Op == NotEqual))
}

func (s *LineSearch) searchBlock() {
	if len(s.open) > 0 && s.limit.spend(s.size) {
		b := newBlock(s.lines)
		s.open = slices.DeleteFunc(s.open, func(o sought) bool {
			s.found[o.key] = b.has(o) && !s.limit.Reached() || s.found[o.key]
			return s.found[o.key]
		})
	}
	s.lines = s.lines[:0]
	s.size = 0
}

// block is a few lines, prepared for many comparisons.
type block struct {
	lines  []string
	folded []string
	text   string // all of folded
	// triples has a bit set for each three consecutive octets of text. About one bit in eight is set,
	// so a few bits show that a word is absent.
	triples [1 << tripleBits / 64]uint64
}

const tripleBits = 15

// tripleAt is the bit for the three octets of a text that end at an offset.
func tripleAt(text string, end int) uint32 {
	triple := uint32(text[end-2])<<16 | uint32(text[end-1])<<8 | uint32(text[end])
	return triple * 0x9e3779b1 >> (32 - tripleBits) // Fibonacci hashing
}

func newBlock(lines []string) *block {
	b := &block{lines: lines, folded: make([]string, len(lines))}
	for i, line := range lines {
		b.folded[i] = folded(line)
	}
	b.text = strings.Join(b.folded, "\n")
	for end := 2; end < len(b.text); end++ {
		bit := tripleAt(b.text, end)
		b.triples[bit/64] |= 1 << (bit % 64)
	}
	return b
}

func (b *block) contains(word string) bool {
	for end := 2; end < len(word); end++ {
		if bit := tripleAt(word, end); b.triples[bit/64]&(1<<(bit%64)) == 0 {
			return false
		}
	}
	return strings.Contains(b.text, word)
}

// has says whether a line of the block is the one that is sought.
func (b *block) has(o sought) bool {
	if !o.clues.allow(b.contains) || !o.line.limit.spend(len(b.text)) {
		return false
	}
	for i := range b.lines {
		if o.clues.allowText(b.folded[i]) && o.line.text(b.lines[i:i+1]) {
			return true
		}
	}
	return false
}

// clues are those of the values that a comparison of a field without addresses looks for.
func (c Compare) clues() clues {
	switch c.Op {
	case Regexp:
		return c.expression().clues
	case Like:
		return compile(c.Text).clues()
	}
	return clues{{folded(c.Text)}}.strongest()
}
