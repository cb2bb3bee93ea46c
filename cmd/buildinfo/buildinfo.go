// Package buildinfo tells which version a program is.
package buildinfo

import "cmp"

// Number is the version of this source. Between two releases it is the number of the next one, followed by "-dev".
// The Makefile reads this line.
const Number = "0.10.0"

// Version returns the version that the linker has set, or else [Number]. The Makefile sets one that also names the commit.
func Version(linked string) string { return cmp.Or(linked, Number) }
