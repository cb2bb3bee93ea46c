// Package lazyregexp compiles a regular expression at its first use. A run of postroadctl or
// sendmail needs few of the expressions in the program, and compiling all of them would delay its start.
package lazyregexp

import (
	"regexp"
	"sync"
)

// New returns a function that returns the compiled expression. That function panics if the expression is wrong,
// so a test in internal/conventions compiles the expression of each call.
func New(expression string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expression) })
}
