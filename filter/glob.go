package filter

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// Glob says whether a text is like a pattern with * and ?, whatever the case, as the
// operator ~ does.
func Glob(pattern, text string) bool { return compile(pattern).matches(folded(text)) }

// wildcard is a folded pattern in which these two octets stand for "*" and "?". UTF-8 has neither.
type wildcard string

const (
	anyText = "\xff"
	anyRune = "\xfe"
)

func compile(pattern string) wildcard {
	var out strings.Builder
	out.Grow(len(pattern))
	escaped := false
	for _, r := range pattern {
		switch {
		case escaped && r != '*' && r != '?' && r != '\\':
			out.WriteByte('\\')
			out.WriteRune(fold(r))
		case escaped:
			out.WriteRune(r)
		case r == '\\':
			escaped = true
			continue
		case r == '*':
			out.WriteString(anyText)
		case r == '?':
			out.WriteString(anyRune)
		default:
			out.WriteRune(fold(r))
		}
		escaped = false
	}
	if escaped {
		out.WriteByte('\\')
	}
	return wildcard(out.String())
}

// matches says whether a whole folded text is like the pattern. The parts between stars are
// searched for from left to right, and no star is ever taken back: the earliest place of a part
// leaves the most text for the others.
func (w wildcard) matches(text string) bool {
	part, parts, starred := strings.Cut(string(w), anyText)
	text, ok := cutPart(text, part)
	if !ok || !starred {
		return ok && text == ""
	}
	for {
		if part, parts, starred = strings.Cut(parts, anyText); !starred {
			_, ok = cutPart(text[lastRunes(text, utf8.RuneCountInString(part)):], part)
			return ok
		}
		if text, ok = findPart(text, part); !ok {
			return false
		}
	}
}

// cutPart returns the text behind a part without stars, if the text begins with that part.
func cutPart(text, part string) (rest string, ok bool) {
	for {
		literal, more, wild := strings.Cut(part, anyRune)
		if text, ok = strings.CutPrefix(text, literal); !ok || !wild {
			return text, ok
		}
		if text == "" {
			return "", false
		}
		_, size := utf8.DecodeRuneInString(text)
		text = text[size:]
		part = more
	}
}

// findPart returns the text behind the first occurrence of a part without stars.
func findPart(text, part string) (rest string, ok bool) {
	var longest string
	for literal := range strings.SplitSeq(part, anyRune) {
		if len(literal) > len(longest) {
			longest = literal
		}
	}
	if longest == "" {
		return cutPart(text, part)
	}
	lead := utf8.RuneCountInString(part[:strings.Index(part, longest)])
	for at := 0; ; at++ {
		i := strings.Index(text[at:], longest)
		if i < 0 {
			return "", false
		}
		at += i
		if rest, ok = cutPart(text[lastRunes(text[:at], lead):], part); ok {
			return rest, true
		}
	}
}

// lastRunes is the offset of the last n characters of a text, or 0 if it has fewer.
func lastRunes(text string, n int) int {
	for ; n > 0 && text != ""; n-- {
		_, size := utf8.DecodeLastRuneInString(text)
		text = text[:len(text)-size]
	}
	return len(text)
}

// folded maps all cases of each letter to one, as strings.EqualFold has them.
func folded(text string) string { return strings.Map(fold, text) }

func fold(r rune) rune {
	if r < utf8.RuneSelf {
		return unicode.ToUpper(r)
	}
	least := r
	for n := unicode.SimpleFold(r); n != r; n = unicode.SimpleFold(n) {
		least = min(least, n)
	}
	return least
}
