package mail

import (
	"slices"
	"strings"
)

// Names is a set of names of configuration objects, in a form that can be compared and stored: sorted, and joined by commas.
type Names string

// TooManyNames stands for a set that does not fit into the name of a queue. No object can have this name.
const TooManyNames Names = "..."

const maxNames = 400 // octets

// NewNames makes a set of names in any order.
func NewNames(names ...string) Names {
	if len(names) == 0 { // as for most mail, which then allocates nothing
		return ""
	}
	text := strings.Join(slices.Compact(slices.Sorted(slices.Values(names))), ",")
	if len(text) > maxNames || slices.Contains(names, string(TooManyNames)) {
		return TooManyNames
	}
	return Names(text)
}

// With returns the union of two sets.
func (n Names) With(other Names) Names { return NewNames(append(n.List(), other.List()...)...) }

// List returns the names in order.
func (n Names) List() []string {
	return strings.FieldsFunc(string(n), func(r rune) bool { return r == ',' })
}

// Has reports whether the set has a name.
func (n Names) Has(name string) bool { return slices.Contains(n.List(), name) }

// AsRules words a set of rules, such as "rule finance".
func (n Names) AsRules() string {
	if list := n.List(); len(list) > 1 {
		return "rules " + strings.Join(list, ", ")
	}
	return "rule " + string(n)
}
