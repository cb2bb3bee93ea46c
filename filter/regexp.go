package filter

import (
	"errors"
	"fmt"
	"regexp"
	resyntax "regexp/syntax"
	"strings"
)

// maxSteps bounds a compiled regular expression. The time of a search grows with its size, and
// repetitions such as .{1000} make a short text a large program.
const maxSteps = 10_000

// expression is a compiled regular expression.
type expression struct {
	re    *regexp.Regexp // nil matches nothing
	steps int            // the size of re's program
	clues clues
}

// compileRegexp reads the value of "=~"; the error's column is 0.
func compileRegexp(text string) (*expression, *SyntaxError) {
	if inner, ok := strings.CutPrefix(strings.TrimRight(text, "imx"), "/"); ok && len(inner) > 1 && strings.HasSuffix(inner, "/") {
		return nil, &SyntaxError{Rule: "the regular expression is written between slashes",
			Cure: `leave them out; to match a slash at the beginning, write \/`}
	}
	tree, err := resyntax.Parse(text, resyntax.Perl|resyntax.FoldCase)
	if err != nil {
		return nil, regexpError(text, err)
	}
	if backslashes := len(text) - len(strings.TrimRight(text, `\`)); backslashes%2 == 1 { // within \Q; no quote could close it
		return nil, &SyntaxError{Rule: "the regular expression ends with a backslash", Cure: `write \E behind it`}
	}
	steps := leastSize(tree)
	if steps <= maxSteps {
		steps = programSize(tree)
	}
	if steps > maxSteps {
		return nil, &SyntaxError{Rule: "the regular expression is too large", Cure: "write * or + instead of large counts such as {1000}"}
	}
	re, err := regexp.Compile("(?i)" + text)
	if err != nil {
		return nil, regexpError(text, err)
	}
	return &expression{re, steps, pieceOf(tree.Simplify()).clues()}, nil
}

// leastSize is no more than programSize, and needs no compilation. A filter of a few kilobytes can
// describe a program of hundreds of megabytes.
func leastSize(tree *resyntax.Regexp) (n int) {
	for _, sub := range tree.Sub {
		n += leastSize(sub)
	}
	switch {
	case tree.Op == resyntax.OpLiteral:
		return len(tree.Rune)
	case tree.Op == resyntax.OpRepeat:
		return n * max(tree.Min, tree.Max)
	case tree.Op == resyntax.OpCapture:
		return n + 2
	case len(tree.Sub) == 0 && tree.Op != resyntax.OpNoMatch:
		return 1
	}
	return n
}

// programSize counts the instructions of a compiled regular expression.
func programSize(tree *resyntax.Regexp) int {
	prog, err := resyntax.Compile(tree.Simplify())
	if err != nil {
		return maxSteps + 1
	}
	return len(prog.Inst)
}

// RegexpSteps is the largest number of steps that a search with re takes for each octet of a text.
func RegexpSteps(re *regexp.Regexp) int {
	tree, _ := resyntax.Parse(re.String(), resyntax.Perl) // re was made of this text
	return programSize(tree)
}

// Steps estimates the worst-case work of the comparison for each octet of a text, in the unit of
// [RegexpSteps]. It is 0 for a comparison without a pattern. A stranger chooses the text, so a caller
// can use Steps to refuse a text before searching it.
func (c Compare) Steps() int {
	switch c.Op {
	case Like:
		return 1 + strings.Count(c.Text, "?")
	case Regexp:
		return c.expression().steps
	}
	return 0
}

func regexpError(text string, err error) *SyntaxError {
	bad := &SyntaxError{Rule: "the regular expression is not valid", Cure: "write it in RE2 syntax, which has no backreferences and no lookaround"}
	var e *resyntax.Error
	if !errors.As(err, &e) {
		return bad
	}
	bad.Rule += fmt.Sprintf(" (%s: %q)", e.Code, e.Expr)
	switch e.Code {
	case resyntax.ErrMissingRepeatArgument:
		if strings.HasPrefix(text, "*") {
			bad.Cure = "write .* for any text, or use the operator ~ for a pattern with * and ?"
		}
	case resyntax.ErrMissingParen, resyntax.ErrUnexpectedParen, resyntax.ErrMissingBracket:
		bad.Cure = "close it, or write a backslash before a bracket that stands for itself"
	}
	return bad
}

// expression is the compiled Text of a comparison with [Regexp].
func (c Compare) expression() *expression {
	if c.compiled != nil {
		return c.compiled
	}
	e, bad := compileRegexp(c.Text) // the comparison was not made by Parse
	if bad != nil {
		return &expression{}
	}
	return e
}

// finds says whether the regular expression of a comparison matches a part of a text. The answer
// means nothing if the comparison's limit is reached.
func (c Compare) finds(text string) bool {
	e := c.expression()
	steps := e.steps * (len(text) + 1)
	switch {
	case e.re == nil:
		return false
	case c.limit != nil && steps > stepsBetweenQuestions:
		return e.re.MatchReader(limitedText{strings.NewReader(text), c.limit, e.steps})
	}
	return c.limit.spend(steps) && e.re.MatchString(text)
}

// quoteRegexp writes a regular expression in quotes. Its backslashes stay as they are.
func quoteRegexp(s string) string {
	return `"` + strings.NewReplacer(`\\`, `\\`, `\"`, `\"`, `"`, `\"`).Replace(s) + `"`
}
