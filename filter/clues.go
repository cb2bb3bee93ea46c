package filter

import (
	"cmp"
	resyntax "regexp/syntax"
	"slices"
	"strings"
)

// A clue is a set of folded words, one of which is in every text that a pattern matches.
type clue []string

// clues rule out most texts at a small part of the cost of a regular expression. They never rule
// out a text that matches.
type clues []clue

// These bounds keep clues cheap to find and to test. Fewer or shorter clues are still right.
const (
	maxClues      = 4
	maxSpellings  = 32 // of one piece of an expression
	maxWordLength = 32 // from which a word is not made longer
	maxClassRunes = 24
)

// allow says whether a text may match. has says whether the folded text contains a word.
func (cs clues) allow(has func(word string) bool) bool {
	for _, c := range cs {
		if !slices.ContainsFunc(c, has) {
			return false
		}
	}
	return true
}

// allowText is allow for one folded text.
func (cs clues) allowText(text string) bool {
	return cs.allow(func(word string) bool { return strings.Contains(text, word) })
}

// strongest keeps the clues that rule out most, with the best one first.
func (cs clues) strongest() clues {
	cs = slices.DeleteFunc(slices.Clone(cs), func(c clue) bool { return c.shortest() == 0 })
	slices.SortFunc(cs, func(a, b clue) int {
		return cmp.Or(cmp.Compare(b.shortest(), a.shortest()), cmp.Compare(len(a), len(b)), slices.Compare(a, b))
	})
	cs = slices.CompactFunc(cs, slices.Equal)
	return cs[:min(len(cs), maxClues)]
}

// shortest is the length of the shortest word, and 0 for a clue that says nothing.
func (c clue) shortest() int {
	if len(c) == 0 {
		return 0
	}
	return len(slices.MinFunc(c, func(a, b string) int { return cmp.Compare(len(a), len(b)) }))
}

// piece is what is known about the matches of a part of a regular expression.
type piece struct {
	spellings []string // all texts that it matches, folded; nil if they are too many
	inner     clues    // only without spellings
}

func (p piece) clues() clues { return append(clues{p.spellings}, p.inner...).strongest() }

// pieceOf examines a simplified regular expression.
func pieceOf(re *resyntax.Regexp) piece {
	switch re.Op {
	case resyntax.OpLiteral:
		return piece{spellings: []string{folded(string(re.Rune))}}
	case resyntax.OpEmptyMatch, resyntax.OpBeginLine, resyntax.OpEndLine, resyntax.OpBeginText, resyntax.OpEndText,
		resyntax.OpWordBoundary, resyntax.OpNoWordBoundary:
		return piece{spellings: []string{""}}
	case resyntax.OpCharClass:
		return classPiece(re.Rune)
	case resyntax.OpCapture:
		return pieceOf(re.Sub[0])
	case resyntax.OpPlus:
		return piece{inner: pieceOf(re.Sub[0]).clues()}
	case resyntax.OpQuest:
		return either(re.Sub[0], &resyntax.Regexp{Op: resyntax.OpEmptyMatch})
	case resyntax.OpAlternate:
		return either(re.Sub...)
	case resyntax.OpConcat:
		return sequence(re.Sub)
	}
	return piece{}
}

// classPiece spells out a small class, which is given as pairs of first and last characters.
func classPiece(ranges []rune) piece {
	var letters []string
	for pair := range slices.Chunk(ranges, 2) {
		for r := pair[0]; r <= pair[1]; r++ {
			if len(letters) == maxClassRunes {
				return piece{}
			}
			letters = append(letters, string(fold(r)))
		}
	}
	return piece{spellings: distinct(letters)}
}

func either(branches ...*resyntax.Regexp) piece {
	var spellings, words []string
	spelled, clued := true, true
	for _, branch := range branches {
		p := pieceOf(branch)
		spelled = spelled && p.spellings != nil
		spellings = append(spellings, p.spellings...)
		if best := p.clues(); len(best) > 0 {
			words = append(words, best[0]...)
		} else {
			clued = false
		}
	}
	switch {
	case spelled && len(spellings) <= maxSpellings:
		return piece{spellings: distinct(spellings)}
	case clued:
		return piece{inner: clues{distinct(words)}}
	}
	return piece{}
}

// sequence joins the spellings of neighbours for as long as they stay few and short.
func sequence(parts []*resyntax.Regexp) piece {
	var found clues // nil while run spells all parts so far
	run := []string{""}
	for _, part := range parts {
		switch p := pieceOf(part); {
		case p.spellings == nil:
			found = append(append(found, run), p.inner...)
			run = []string{""}
		case len(run)*len(p.spellings) > maxSpellings || clue(run).shortest() >= maxWordLength:
			found = append(found, run)
			run = p.spellings
		default:
			run = product(run, p.spellings)
		}
	}
	if found == nil {
		return piece{spellings: run}
	}
	return piece{inner: append(found, run).strongest()}
}

func product(heads, tails []string) (words []string) {
	for _, head := range heads {
		for _, tail := range tails {
			words = append(words, head+tail)
		}
	}
	return distinct(words)
}

func distinct(words []string) []string {
	slices.Sort(words)
	return slices.Compact(words)
}

// clues are the pieces of the pattern between its wildcards.
func (w wildcard) clues() (cs clues) {
	for word := range strings.SplitSeq(strings.ReplaceAll(string(w), anyRune, anyText), anyText) {
		cs = append(cs, clue{word})
	}
	return cs.strongest()
}
