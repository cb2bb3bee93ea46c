package header

import (
	"bytes"
)

// Field splits a header field (RFC 5322 section 2.2); blanks before the colon
// are allowed, as section 4.5 asks of those who read.
func Field(line []byte) (name, value []byte, ok bool) {
	i := bytes.IndexByte(line, ':')
	if i < 0 {
		return nil, nil, false
	}
	name = bytes.TrimRight(line[:i], " \t")
	for _, c := range name {
		if c <= ' ' || c >= 0x7f {
			return nil, nil, false
		}
	}
	return name, line[i+1:], len(name) > 0
}

// Mender mends the lines of one header. The first [maxMended] that need it: each look ahead
// costs as much as a small message.
type Mender struct{ mended int }

const maxMended = 100

// LookAhead is how much of a message Mend wants to see after a line, in octets.
const LookAhead = 8 << 10

// Mend gives what to put in front of a line that is no field, so that the header does not
// end there; ok is false where it does end: the rest is text. first says that nothing
// stands before the line, next is what follows it, up to LookAhead.
//
// An mbox line, with which archives and some scanners begin a message, is kept as the field
// that Postfix makes of it. Any other line is most often the rest of a field that was
// folded without a blank: it gets that blank.
func (m *Mender) Mend(line []byte, first bool, next []byte) (prefix string, ok bool) {
	if m.mended++; m.mended > maxMended || !goesOn(next) {
		return "", false
	}
	if !first {
		return " ", true
	}
	if bytes.HasPrefix(bytes.TrimLeft(line, ">"), []byte("From ")) {
		return "X-Mailbox-Line: ", true
	}
	return "", false
}

// goesOn says whether next is the rest of a header: fields up to the blank line, with no
// more than single lines between them that are none. A paragraph of text is not taken for
// that unless every second line of it looks like a field.
func goesOn(next []byte) bool {
	field := false
	long := len(next) >= LookAhead
	for stray := true; len(next) > 0; {
		line, rest, whole := bytes.Cut(next, []byte{'\n'})
		next = rest
		if !whole {
			break
		}
		if line = bytes.TrimSuffix(line, []byte{'\r'}); len(line) == 0 {
			return field && !stray
		}
		switch _, _, ok := Field(line); {
		case ok:
			field, stray = true, false
		case !stray && (line[0] == ' ' || line[0] == '\t'):
		case stray:
			return false
		default:
			stray = true
		}
	}
	return field && long
}
