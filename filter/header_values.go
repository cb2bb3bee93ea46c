package filter

import (
	"index/suffixarray"
	"slices"
	"strings"
)

// HeaderValues are the values of the header fields of one name, prepared for many comparisons. A
// stranger chooses how long and how many they are, so the work that depends on that is done once.
// They are not safe for concurrent use.
type HeaderValues struct {
	values []string           // as given, since a regular expression may ask for letter case
	folded []string           // sorted, each once
	size   int                // of values
	octets int                // of folded
	scans  int                // how often patterns have gone through all of them
	index  *suffixarray.Index // nil until it pays
}

// Values of at least indexFrom octets get an index after indexAfter scans: to build it costs about
// as much as those did.
const (
	indexFrom  = 8 << 10
	indexAfter = 32
)

// NewHeaderValues prepares the values that [Compare.Holds] would get.
func NewHeaderValues(values []string) *HeaderValues {
	v := &HeaderValues{values: values, folded: make([]string, len(values))}
	for i, text := range values {
		v.folded[i] = folded(text)
		v.size += len(text)
	}
	slices.Sort(v.folded)
	v.folded = slices.Compact(v.folded)
	for _, text := range v.folded {
		v.octets += len(text)
	}
	return v
}

// Size is the length of the values in octets.
func (v *HeaderValues) Size() int { return v.size }

// Satisfy says whether a comparison of [Header] is true of the values. An absent field is like no
// pattern, or "header.X-Spam ~ *" would mean every message.
func (v *HeaderValues) Satisfy(c Compare) bool {
	if c.Op == Regexp {
		return v.mayMatch(c.expression()) && slices.ContainsFunc(v.values, c.finds)
	}
	if c.Op == Like {
		w := compile(c.Text)
		return c.limit.spend(c.Steps()*v.octets) && v.mayBeLike(w) && slices.ContainsFunc(v.folded, w.matches)
	}
	_, equal := slices.BinarySearch(v.folded, folded(c.Text))
	equal = equal || len(v.folded) == 0 && c.Text == ""
	return equal != (c.Op == NotEqual)
}

// mayMatch is false if the values lack a word that the expression needs.
func (v *HeaderValues) mayMatch(e *expression) bool {
	if len(e.clues) > 0 && v.indexed() {
		return e.clues.allow(v.inIndex)
	}
	return slices.ContainsFunc(v.folded, e.clues.allowText)
}

// mayBeLike is false if the index shows that a piece of the pattern is in none of the values.
func (v *HeaderValues) mayBeLike(w wildcard) bool {
	if !v.indexed() {
		return true
	}
	for literal := range strings.SplitSeq(strings.ReplaceAll(string(w), anyRune, anyText), anyText) {
		if literal != "" && !v.inIndex(literal) {
			return false
		}
	}
	return true
}

// indexed counts a scan of the values, and builds the index once it pays.
func (v *HeaderValues) indexed() bool {
	v.scans++
	if v.index == nil && v.octets >= indexFrom && v.scans > indexAfter {
		v.index = suffixarray.New([]byte(strings.Join(v.folded, anyText)))
	}
	return v.index != nil
}

func (v *HeaderValues) inIndex(word string) bool { return v.index.Lookup([]byte(word), 1) != nil }
