// Package textfile reads text as people and their programs save it: in UTF-8, or in UTF-16 with a
// byte-order mark, and with any line end.
package textfile

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/postroad/postroad/internal/syntax"
)

// NewReader gives the text of r in UTF-8, without byte-order marks and with "\n" behind each
// line. Any other encoding is an error that names the line.
func NewReader(r io.Reader) io.Reader {
	return transform.NewReader(transform.NewReader(r, unicode.BOMOverride(transform.Nop)), &cleaner{})
}

// Unmark gives the text of a file in UTF-16 or with a byte-order mark in UTF-8, and every other
// file as it is: a password may be in any encoding. It also reads UTF-16 without a mark, so that no
// secret file or MTA-STS policy stops working. Call [CheckMark] first for other files.
func Unmark(b []byte) []byte {
	var unmarked transform.Transformer = transform.Nop
	if e := unmarkedUTF16(b); e != nil {
		unmarked = e.NewDecoder()
	}
	if text, _, err := transform.Bytes(unicode.BOMOverride(unmarked), b); err == nil {
		return text
	}
	return b
}

// unmarkedUTF16 knows UTF-16 by an ASCII character at the beginning. It is nil for all else.
func unmarkedUTF16(b []byte) encoding.Encoding {
	switch {
	case len(b) < 2 || (b[0] == 0) == (b[1] == 0):
		return nil
	case b[0] == 0:
		return unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM)
	}
	return unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM)
}

// CheckMark refuses UTF-16 without a byte-order mark, for readers that let bad octets pass. It looks at
// two characters, so that one stray NUL is not enough.
func CheckMark(head []byte) error {
	if unmarkedUTF16(head) != nil && unmarkedUTF16(head[2:]) != nil {
		return errors.New("the file looks like UTF-16 without a byte-order mark; save it as UTF-8")
	}
	return nil
}

// Password gives what a password file holds, without the line end and empty lines behind it.
// Doubt is what it has that is hardly meant, to be told if the password is refused.
func Password(file []byte) (password, doubt string) {
	password = strings.TrimRight(string(Unmark(file)), "\r\n")
	if i := strings.IndexAny(password, "\r\n"); i >= 0 && strings.TrimSpace(password[i:]) == "" {
		password = password[:i]
	}
	switch {
	case password == "":
		doubt = "no text"
	case strings.ContainsAny(password, "\r\n"):
		doubt = "several lines"
	case strings.TrimRight(password, " \t") != password:
		doubt = "spaces at the end of the line"
	case strings.TrimLeft(password, " \t") != password:
		doubt = "spaces at the start of the line"
	case syntax.Stray(password) != "": // which one is not said: senders read it in reports
		doubt = "a typographic quote or an invisible character"
	}
	return password, doubt
}

// cleaner checks UTF-8 and unifies the ends of lines. A mark within a text is left where files
// were joined; it is taken away at the beginning of each line.
type cleaner struct {
	line     int  // line ends seen
	within   bool // a line has begun
	previous rune
}

func (c *cleaner) Reset() { *c = cleaner{} }

func (c *cleaner) Transform(dst, src []byte, atEOF bool) (nDst, nSrc int, err error) {
	_, nSrc, err = encoding.UTF8Validator.Transform(dst, src, atEOF)
	text := dst[:0] // it is never longer than what the validator has copied there
	for i, r := range string(src[:nSrc]) {
		switch {
		case r == 0:
			return len(text), i, fmt.Errorf("line %d has a NUL character: this is no text, or UTF-16 without a byte-order mark; save the file as UTF-8", c.line+1)
		case r == '\uFEFF' && !c.within, r == '\n' && c.previous == '\r':
		case r == '\r', r == '\n':
			text = append(text, '\n')
			c.line++
			c.within = false
		default:
			text = utf8.AppendRune(text, r)
			c.within = true
		}
		c.previous = r
	}
	if err == encoding.ErrInvalidUTF8 {
		err = fmt.Errorf("line %d is not UTF-8: it has the octet 0x%X, which is %q in Windows-1252; save the file as UTF-8",
			c.line+1, src[nSrc], charmap.Windows1252.DecodeByte(src[nSrc]))
	}
	return len(text), nSrc, err
}
