// Package lazyregexp compiles a regular expression at its first use. A run of postroadctl or
// sendmail needs few of the expressions in the program, and compiling all of them would delay its start.
package lazyregexp

import (
	"regexp"
	"sync"
	"testing"
)

// New returns a function that returns the compiled expression.
// In a test the expression is compiled at once, so that a wrong one cannot be released.
func New(expression string) func() *regexp.Regexp {
	compiled := sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expression) })
	if testing.Testing() {
		compiled()
	}
	return compiled
}
