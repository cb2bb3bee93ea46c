package postfix

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/postroad/postroad/internal/lazyregexp"
)

// maxExpansions bounds the work for one value. References that loop, or that double at each level, exceed it.
const maxExpansions = 2000

// expansion replaces the references to parameters in one value, as postconf(5) describes.
type expansion struct {
	lookup func(name string) string
	steps  int
}

func (e *expansion) expand(text string) (string, error) {
	if e.steps++; e.steps > maxExpansions {
		return "", errors.New("its $name references form a loop or are nested too deeply; write the value out")
	}
	var out strings.Builder
	for {
		before, rest, found := strings.Cut(text, "$")
		out.WriteString(before)
		var reference string
		switch {
		case !found:
			return out.String(), nil
		case strings.HasPrefix(rest, "$"):
			out.WriteByte('$')
			text = rest[1:]
			continue
		case strings.HasPrefix(rest, "{"), strings.HasPrefix(rest, "("):
			if reference, text, found = enclosed(rest); !found {
				return "", errors.New("a ${ or $( is not closed; add the missing bracket")
			}
		default:
			reference, text = cutName(rest)
		}
		value, err := e.reference(strings.TrimLeft(reference, blanks))
		if err != nil {
			return "", err
		}
		out.WriteString(value)
	}
}

// reference evaluates the text within ${...}.
func (e *expansion) reference(text string) (string, error) {
	if strings.HasPrefix(text, "{") {
		holds, rest, err := e.comparison(text)
		if err != nil {
			return "", err
		}
		return e.choose(holds, rest)
	}
	name, rest := cutName(text)
	if name == "" {
		return "", errors.New("a $ is followed by no name; write $$ for a dollar sign")
	}
	if rest = strings.TrimLeft(rest, blanks); rest == "" {
		return e.expand(e.lookup(name))
	}
	return e.choose(e.lookup(name) != "", rest)
}

// choose evaluates "?yes", ":no" or "?{yes}:{no}".
func (e *expansion) choose(holds bool, text string) (string, error) {
	malformed := errors.New("a condition is neither ${name?value}, ${name:value} nor ${name?{value}:{value}}; correct it")
	if text == "" || text[0] != '?' && text[0] != ':' {
		return "", malformed
	}
	first := text[1:]
	second := ""
	if inner, rest, ok := braced(first); ok {
		first = inner
		if other, has := strings.CutPrefix(rest, ":"); has && text[0] == '?' {
			if second, rest, ok = braced(other); !ok {
				second = other
				rest = ""
			}
		}
		if rest != "" {
			return "", malformed
		}
	}
	if holds == (text[0] == '?') {
		return e.expand(first)
	}
	return e.expand(second)
}

var operator = lazyregexp.New(`^(==|!=|<=|>=|<|>)(level)?`)

// comparison evaluates "{left} operator {right}" at the start of text.
func (e *expansion) comparison(text string) (holds bool, rest string, err error) {
	left, rest, _ := braced(text)
	op := operator().FindStringSubmatch(rest)
	right, rest, ok := braced(rest[len(operator().FindString(rest)):])
	if op == nil || !ok {
		return false, "", errors.New("a comparison is not of the form {value} == {value}; correct it")
	}
	if left, err = e.expand(left); err != nil {
		return false, "", err
	}
	if right, err = e.expand(right); err != nil {
		return false, "", err
	}
	order := strings.Compare(left, right)
	a, errA := strconv.ParseUint(left, 10, 64)
	b, errB := strconv.ParseUint(right, 10, 64)
	switch {
	case op[2] != "":
		if order, err = compareLevels(left, right); err != nil {
			return false, "", err
		}
	case errA == nil && errB == nil:
		order = cmp.Compare(a, b)
	}
	if op[1] == "!=" {
		return order != 0, rest, nil
	}
	return strings.Contains(op[1], []string{"<", "=", ">"}[order+1]), rest, nil
}

// compareLevels orders two values of compatibility_level, so that 3.10 comes after 3.6.
func compareLevels(a, b string) (int, error) {
	var levels [2][3]int
	for i, text := range []string{a, b} {
		for j, part := range strings.SplitN(text, ".", 3) {
			var err error
			if levels[i][j], err = strconv.Atoi(part); err != nil {
				return 0, fmt.Errorf("%q is no compatibility level; write one like 3.6", text)
			}
		}
	}
	return slices.Compare(levels[0][:], levels[1][:]), nil
}

// braced separates a leading "{inner}" from the rest. Blanks around the braces do not count.
func braced(text string) (inner, rest string, ok bool) {
	if text = strings.TrimLeft(text, blanks); !strings.HasPrefix(text, "{") {
		return "", "", false
	}
	inner, rest, ok = enclosed(text)
	return inner, strings.TrimLeft(rest, blanks), ok
}

// enclosed finds the bracket that closes the "{" or "(" with which text begins.
func enclosed(text string) (inner, rest string, ok bool) {
	closing := "})"[strings.IndexByte("{(", text[0])]
	depth := 0
	for i := range len(text) {
		switch text[i] {
		case text[0]:
			depth++
		case closing:
			if depth--; depth == 0 {
				return text[1:i], text[i+1:], true
			}
		}
	}
	return "", "", false
}

func cutName(text string) (name, rest string) {
	rest = strings.TrimLeft(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_")
	return text[:len(text)-len(rest)], rest
}
