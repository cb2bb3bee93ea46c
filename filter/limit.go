package filter

import (
	"io"
	"strings"
	"time"
)

// stepsBetweenQuestions is about a millisecond of searching.
const stepsBetweenQuestions = 100_000

// Limit ends searches that take too long. A comparison that it has ended is [Unknown]. The nil
// Limit ends nothing. A Limit is not safe for concurrent use.
type Limit struct {
	over    func() bool
	steps   int // since over was last asked
	reached bool
}

// NewLimit makes a limit that is reached when over returns true. A search calls over about once in
// a millisecond, also in the middle of a long text.
func NewLimit(over func() bool) *Limit { return &Limit{over: over} }

// PageLimit gives a filter five seconds for one page of a list. A viewer may choose its patterns,
// and strangers choose the texts.
func PageLimit(now func() time.Time) *Limit {
	end := now().Add(5 * time.Second)
	return NewLimit(func() bool { return now().After(end) })
}

// Reached says whether the limit has ended a search.
func (l *Limit) Reached() bool { return l != nil && l.reached }

// Err is nil unless the limit is reached. It tells the author of a filter that there is no result.
func (l *Limit) Err() error {
	if !l.Reached() {
		return nil
	}
	return &SyntaxError{Column: 1, Rule: "the filter takes too long", Cure: "use fewer or simpler patterns, or put a comparison before them that rules out most"}
}

// spend counts work, and reports whether the search may go on.
func (l *Limit) spend(steps int) bool {
	if l == nil {
		return true
	}
	l.steps += steps
	if l.steps >= stepsBetweenQuestions && !l.reached {
		l.steps = 0
		l.reached = l.over()
	}
	return !l.reached
}

// Within returns a copy of the filter whose comparisons of text keep to a limit.
func (f *Filter) Within(l *Limit) *Filter {
	if f == nil {
		return nil
	}
	return &Filter{f.subject, within(f.expr, l)}
}

func within(e Expr, l *Limit) Expr {
	each := func(parts []Expr) (limited []Expr) {
		for _, part := range parts {
			limited = append(limited, within(part, l))
		}
		return limited
	}
	switch e := e.(type) {
	case And:
		return And(each(e))
	case Or:
		return Or(each(e))
	case Not:
		return Not{within(e.Of, l)}
	case Compare:
		e.limit = l
		return e
	}
	return e
}

// limitedText ends when its limit is reached, which is the only way to stop package regexp.
type limitedText struct {
	text  *strings.Reader
	limit *Limit
	steps int // for each character
}

func (t limitedText) ReadRune() (rune, int, error) {
	if !t.limit.spend(t.steps) {
		return 0, 0, io.EOF
	}
	return t.text.ReadRune()
}
