package manual

import (
	"fmt"
	"strings"
	"unicode"
)

// anchorOf follows GitHub's rule, for which the pages are written. Goldmark's own rule replaces underscores.
func anchorOf(heading string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case unicode.IsLetter(r), unicode.IsDigit(r), r == '-', r == '_':
			return unicode.ToLower(r)
		case r == ' ':
			return '-'
		}
		return -1
	}, heading)
}

// anchors holds the anchors that one page has used.
type anchors map[string]bool

// add returns a heading's anchor, with a number if the heading is repeated.
func (used anchors) add(heading string) string {
	first := anchorOf(heading)
	anchor := first
	for n := 1; used[anchor]; n++ {
		anchor = fmt.Sprintf("%s-%d", first, n)
	}
	used[anchor] = true
	return anchor
}
