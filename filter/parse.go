package filter

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/postroad/postroad/internal/syntax"
)

// Bounds of a filter: it comes from outside.
const (
	maxLength = 4096 // octets
	maxDepth  = 64   // parentheses and nots within each other
)

// Parse reads a filter. The error is a *[SyntaxError]. An empty text is an error:
// "everything" is meant by leaving the filter out, never by accident.
func Parse(s Subject, text string) (*Filter, error) { return parse(&parser{subject: s}, text) }

// ParseStored is [Parse] for a filter that is in force already: typographic quotes and invisible
// characters are part of its values, as they were for the version that accepted it.
func ParseStored(s Subject, text string) (*Filter, error) {
	return parse(&parser{subject: s, stored: true}, text)
}

func parse(p *parser, text string) (*Filter, error) {
	p.text = []rune(text)
	switch {
	case len(text) > maxLength:
		return nil, &SyntaxError{maxLength + 1, fmt.Sprintf("the filter has more than %d bytes", maxLength), "write a shorter one"}
	case !utf8.ValidString(text):
		return nil, &SyntaxError{utf8.RuneCountInString(text[:invalid(text)]) + 1, "this is no UTF-8", "write the filter in UTF-8"}
	}
	e, err := p.or(0)
	if err == nil && p.peek() != end {
		err = p.unexpected()
	}
	if err != nil {
		return nil, err
	}
	return &Filter{p.subject, e}, nil
}

// invalid is the octet at which a text stops being UTF-8.
func invalid(text string) int {
	for i, r := range text {
		if _, n := utf8.DecodeRuneInString(text[i:]); r == utf8.RuneError && n == 1 {
			return i
		}
	}
	return len(text)
}

type parser struct {
	subject Subject
	text    []rune
	pos     int
	stored  bool
	names   ClientNames // nil if clients have no names
}

func (p *parser) fail(at int, rule, cure string) *SyntaxError {
	return &SyntaxError{at + 1, rule, cure}
}

// end is what stands behind the last character.
const end rune = -1

// peek skips blanks and gives the next character.
func (p *parser) peek() rune {
	for p.pos < len(p.text) && unicode.IsSpace(p.text[p.pos]) {
		p.pos++
	}
	return p.at(0)
}

func (p *parser) at(n int) rune {
	if p.pos+n < len(p.text) {
		return p.text[p.pos+n]
	}
	return end
}

// ahead gives the word that comes next without taking it.
func (p *parser) ahead() string {
	p.peek()
	to := p.pos
	for to < len(p.text) && !unicode.IsSpace(p.text[to]) && !strings.ContainsRune(`=!<>~()"`, p.text[to]) {
		to++
	}
	return string(p.text[p.pos:to])
}

// take takes the word if it comes next.
func (p *parser) take(word string) bool {
	w := p.ahead()
	if !strings.EqualFold(w, word) {
		return false
	}
	p.pos += len([]rune(w))
	return true
}

func (p *parser) or(depth int) (Expr, error) { return chain[Or](p, "or", p.and, depth) }

func (p *parser) and(depth int) (Expr, error) { return chain[And](p, "and", p.not, depth) }

// chain reads operands that a word joins, and makes one flat list of them.
func chain[L interface {
	And | Or
	Expr
}](p *parser, word string, operand func(depth int) (Expr, error), depth int) (Expr, error) {
	var list L
	for more := true; more; more = p.take(word) {
		e, err := operand(depth)
		if err != nil {
			return nil, err
		}
		if inner, ok := e.(L); ok {
			list = append(list, inner...)
		} else {
			list = append(list, e)
		}
	}
	if len(list) == 1 {
		return list[0], nil
	}
	return list, nil
}

func (p *parser) not(depth int) (Expr, error) {
	start := p.pos
	if depth >= maxDepth {
		return nil, p.fail(start, fmt.Sprintf("more than %d parentheses and nots within each other", maxDepth), "write it flatter")
	}
	if p.take("not") {
		e, err := p.not(depth + 1)
		return Not{e}, err
	}
	if p.peek() != '(' {
		return p.comparison()
	}
	open := p.pos
	p.pos++
	e, err := p.or(depth + 1)
	switch {
	case err != nil:
		return nil, err
	case p.peek() == ')':
		p.pos++
		return e, nil
	case p.peek() == end:
		return nil, p.fail(open, "this parenthesis is never closed", "write ) at its end")
	}
	return nil, p.unexpected()
}

// unexpected is the error for what follows a whole comparison.
func (p *parser) unexpected() *SyntaxError {
	if p.peek() == ')' {
		return p.fail(p.pos, "this ) closes nothing", "take it away, or write the ( that belongs to it")
	}
	what := p.ahead()
	if what == "" {
		what = string(p.at(0))
	}
	return p.fail(p.pos, fmt.Sprintf("%q follows a comparison", what), `write "and" or "or" between two comparisons, and a value with blanks in quotes`)
}

func (p *parser) comparison() (Expr, error) {
	p.peek()
	start := p.pos
	name, quoted, err := p.operand()
	if err != nil {
		return nil, err
	}
	f, known := named(name)
	var variant string
	if plain, ok := redactedField(name); ok {
		f = plain
		known = true
		variant = redacted
	}
	op, found, err := p.operator(known && f.Numeric())
	noOperand := !quoted && (name == "" || keyword(name))
	switch {
	case err != nil:
		return nil, err
	case noOperand:
		return nil, p.missing(start, name)
	case !found:
		return nil, p.alone(start, name)
	}
	if quoted || !known || !f.spec().of(p.subject) {
		return nil, p.noField(start, name, known && !quoted)
	}
	p.peek()
	at := p.pos
	value, err := p.value(f, op)
	if err != nil {
		return nil, err
	}
	if p.names != nil && isClientName(f, op, value) {
		return p.namedClient(at, op, value)
	}
	c, bad := parseValue(f, op, value)
	c.Name = variant
	if stray := strayIn(f, value, p.text[at] == '"'); bad == nil && stray != "" && !p.stored {
		bad = &SyntaxError{Rule: fmt.Sprintf("%q has %s", value, stray), Cure: `type the value again; around one with blanks write "`}
	}
	if bad == nil && f == Header {
		if field, ok := cutHeader(name); ok {
			at = start
			c.Name, bad = headerName(field)
		} else if op != Regexp {
			c.Text, bad = headerName(value)
		}
	}
	if bad != nil {
		bad.Column = at + 1
		return nil, bad
	}
	return c, nil
}

// strayIn finds what a word processor or a web page has put into a value: with it, "sender !="
// would mean every message. Free text may have it, within quotes.
func strayIn(f Field, value string, quoted bool) string {
	if quoted && isFreeText(f) {
		return ""
	}
	return syntax.Stray(value)
}

// isFreeText says whether the values of a field may hold any character.
func isFreeText(f Field) bool {
	switch f {
	case Error, Reason, Header, MIMEHeader, BodyLine:
		return true
	}
	return f.spec().recipients && f != Address
}

// operand takes what should be a field's name.
func (p *parser) operand() (text string, quoted bool, err error) {
	if p.peek() == '"' {
		text, err = p.quoted(false)
		return text, true, err
	}
	text = p.ahead()
	p.pos += len([]rune(text))
	return text, false, nil
}

func (p *parser) missing(start int, name string) *SyntaxError {
	cure := fmt.Sprintf("write a comparison, such as %s", example(p.subject))
	switch {
	case name != "":
		return p.fail(start, fmt.Sprintf("%q stands where a comparison belongs", name), cure)
	case start >= len(p.text):
		return p.fail(start, "the filter ends where a comparison belongs", cure)
	}
	return p.fail(start, fmt.Sprintf("%q stands where a comparison belongs", string(p.text[start])), cure)
}

func example(s Subject) string {
	switch s {
	case Queues:
		return "state = retry"
	case Recipients:
		return "department = Sales"
	}
	return "sender ~ *@domain.example"
}

// alone is the error for a value without a field, with the comparison it is likely
// to stand for.
func (p *parser) alone(start int, name string) *SyntaxError {
	cure := "write " + example(p.subject) + "; fields are " + names(p.subject)
	if f, ok := named(name); ok && f.spec().of(p.subject) {
		return p.fail(start, fmt.Sprintf("the field %s is compared with nothing", f), "write an operator and a value behind it: =, !=, ~, <, <=, > or >=")
	}
	switch isState := containsFold(State.spec().words, name); {
	case p.subject == Recipients:
	case isState:
		cure = "write state = " + strings.ToLower(name)
	case p.subject == Queues && strings.Contains(name, "."):
		cure = "write destination = " + quote(name)
	case strings.Contains(name, "@"):
		cure = fmt.Sprintf("write recipient = %s or sender = %s", quote(name), quote(name))
	case strings.Contains(name, "."):
		cure = fmt.Sprintf("write recipient ~ %s, or destination = %s", quote("*@"+name), quote(name))
	}
	return p.fail(start, fmt.Sprintf("%q stands alone, a filter compares a field with a value", name), cure)
}

func containsFold(list []string, s string) bool {
	return slices.ContainsFunc(list, func(l string) bool { return strings.EqualFold(l, s) })
}

func (p *parser) noField(start int, name string, other bool) *SyntaxError {
	rule := fmt.Sprintf("%s have no field %q", p.subject, name)
	switch f, _ := named(name); {
	case p.subject == Messages && likeHeader(name):
		return p.fail(start, rule, "write header."+name)
	case !other || p.subject == Recipients || f.spec().recipients:
	case p.subject == Sessions || !f.spec().messages && !f.spec().queues:
	case p.subject == Messages:
		rule += ", only queues have"
	default:
		rule += ", only messages have"
	}
	return p.fail(start, rule, "fields are "+names(p.subject))
}

// operator takes an operator; found is false if something else comes.
func (p *parser) operator(numeric bool) (op Op, found bool, err error) {
	first := p.peek()
	two := string([]rune{first, p.at(1)})
	switch two {
	case "==", "!~", "<>", "=<", "=>", "~=":
		cure := map[string]string{
			"==": "write =", "~=": "write ~ or =~", "!~": `write "not" before the field, and ~ or =~`,
			"<>": "write !=", "=<": "write <=", "=>": "write >=",
		}
		if two == "=<" && !numeric {
			break // sender=<>
		}
		return 0, false, p.fail(p.pos, "there is no operator "+two, cure[two])
	case "!=", "<=", ">=", "=~":
		p.pos += 2
		return map[string]Op{"!=": NotEqual, "<=": LessEqual, ">=": GreaterEqual, "=~": Regexp}[two], true, nil
	}
	switch first {
	case '=':
		op = Equal
	case '~':
		op = Like
	case '<':
		op = Less
	case '>':
		op = Greater
	case '!':
		return 0, false, p.fail(p.pos, "there is no operator !", `write != between field and value, or "not" before the comparison`)
	default:
		return 0, false, nil
	}
	p.pos++
	return op, true, nil
}

// value takes what stands behind an operator: up to a blank or a parenthesis, so
// that it may hold what is an operator elsewhere.
func (p *parser) value(f Field, op Op) (string, error) {
	start := p.pos
	switch p.peek() {
	case '"':
		return p.quoted(op == Regexp)
	case '\'':
		return "", p.fail(start, "a value begins with '", `write " around a value with blanks, and around one that begins with '`)
	}
	for p.pos < len(p.text) && !unicode.IsSpace(p.text[p.pos]) && !strings.ContainsRune(`()"`, p.text[p.pos]) {
		p.pos++
	}
	v := string(p.text[start:p.pos])
	if op == Regexp && p.at(0) == '(' {
		return "", p.fail(start, "a regular expression with parentheses needs quotes", `write " around it`)
	}
	if v == "" || keyword(v) {
		return "", p.fail(start, fmt.Sprintf("%s %s has no value", f, op), `write one; the empty text is "", and a keyword needs quotes`)
	}
	if op == Regexp {
		return v, nil
	}
	return p.asListed(f, v), nil
}

// asListed takes the further words of a value that lists print with blanks: "1.5 MiB",
// "SMTP:shop.example over internet".
func (p *parser) asListed(f Field, v string) string {
	back := p.pos
	if f == Destination && p.take("over") {
		if connector := p.ahead(); connector != "" && p.take(connector) {
			return v + " over " + connector
		}
	} else if unit := p.ahead(); f.Numeric() && unit != "" {
		if _, bad := parseValue(f, Less, v+" "+unit); bad == nil && p.take(unit) {
			return v + " " + unit
		}
	}
	p.pos = back
	return v
}

// quoted takes a text in quotes. A backslash counts only before a quote or another
// backslash, so that patterns can have their own. A regular expression keeps both of two
// backslashes: it means here what it means wherever it was copied from.
func (p *parser) quoted(regexp bool) (string, error) {
	start := p.pos
	var b strings.Builder
	for p.pos++; p.pos < len(p.text); p.pos++ {
		r := p.text[p.pos]
		switch {
		case r == '"':
			p.pos++
			return b.String(), nil
		case r == '\\' && (p.at(1) == '"' || p.at(1) == '\\'):
			p.pos++
			if r = p.text[p.pos]; r == '\\' && regexp {
				b.WriteRune(r)
			}
		}
		b.WriteRune(r)
	}
	return "", p.fail(start, "this quote is never closed", `write " at the end of the value; within it, \" is a quote`)
}
