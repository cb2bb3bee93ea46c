package mail

import (
	"bytes"
	"fmt"
	"unicode"
	"unicode/utf8"
)

// Visible is text that strangers wrote, with what would act on the text around it written
// out: \u202e turns its direction, \u009b begins a command to a terminal, \u2028 ends the
// line. Line feeds and tabs stay; \x9b is an octet outside UTF-8. JSON has the same escapes,
// so that documents stay what they are.
func Visible(text []byte) []byte {
	if plainASCII(text) || !bytes.ContainsFunc(text, acts) && utf8.Valid(text) {
		return text
	}
	dst := make([]byte, 0, len(text)+64)
	last := utf8.RuneError
	for len(text) > 0 {
		r, size := utf8.DecodeRune(text)
		next, _ := utf8.DecodeRune(text[size:])
		switch {
		case r == utf8.RuneError && size == 1:
			dst = fmt.Appendf(dst, `\x%02x`, text[0])
		case !acts(r) || joinsBeyondLatin(last, r, next):
			dst = append(dst, text[:size]...)
		case r > 0xffff:
			dst = fmt.Appendf(dst, `\u%04x\u%04x`, 0xd800+(r-0x10000)>>10, 0xdc00+(r-0x10000)&0x3ff)
		default:
			dst = fmt.Appendf(dst, `\u%04x`, r)
		}
		last = r
		text = text[size:]
	}
	return dst
}

// joinsBeyondLatin reports whether r is a joiner or non-joiner between two characters of scripts other than Latin.
func joinsBeyondLatin(last, r, next rune) bool {
	return joins(r) && beyondLatin(last) && beyondLatin(next)
}

// plainASCII spares nearly every line of the log the search rune by rune.
func plainASCII(text []byte) bool {
	for _, c := range text {
		if (c < ' ' || c > '~') && c != '\n' {
			return false
		}
	}
	return true
}

func acts(r rune) bool {
	if r < utf8.RuneSelf {
		return r < ' ' && r != '\n' && r != '\t' || r == 0x7f
	}
	return unicode.In(r, unicode.Cc, unicode.Cf, unicode.Zl, unicode.Zp)
}

// joins: Persian, the scripts of India and emoji are written with these two.
func joins(r rune) bool { return r == '\u200c' || r == '\u200d' }

func beyondLatin(r rune) bool { return r > '\u036f' && r != utf8.RuneError && !acts(r) }
