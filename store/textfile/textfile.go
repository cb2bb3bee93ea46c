// Package textfile reads text as people and their programs save it: in UTF-8 or UTF-16, with a
// byte-order mark or without, and with any line end.
package textfile

import (
	"bufio"
	"bytes"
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

const mark = "\uFEFF"

// NewReader gives the text of r in UTF-8, without byte-order marks and with "\n" behind each
// line. What is neither UTF-8 nor UTF-16 is an error that names the line.
func NewReader(r io.Reader) io.Reader {
	in := bufio.NewReader(r)
	head, _ := in.Peek(2)
	var t transform.Transformer = &cleaner{start: true}
	if e := utf16(head); e != nil {
		t = transform.Chain(e.NewDecoder(), t)
	}
	return transform.NewReader(in, t)
}

// utf16 knows UTF-16 by its mark, or by the first character: files that programs read begin
// with an ASCII one. It is nil for all else.
func utf16(head []byte) encoding.Encoding {
	if len(head) < 2 {
		return nil
	}
	little := unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM)
	big := unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM)
	switch {
	case head[0] == 0xFF && head[1] == 0xFE, head[0] != 0 && head[1] == 0:
		return little
	case head[0] == 0xFE && head[1] == 0xFF, head[0] == 0 && head[1] != 0:
		return big
	}
	return nil
}

// IsUTF16 says whether [NewReader] takes a file for UTF-16.
func IsUTF16(file []byte) bool { return utf16(file) != nil }

// Unmark gives the text of a file in UTF-16 or with a byte-order mark in UTF-8, and every other
// file as it is: a password may be in any encoding.
func Unmark(b []byte) []byte {
	var unmarked transform.Transformer = transform.Nop
	if e := utf16(b); e != nil {
		unmarked = e.NewDecoder()
	}
	if text, _, err := transform.Bytes(unicode.BOMOverride(unmarked), b); err == nil {
		return text
	}
	return b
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
	line  int  // line ends seen
	start bool // of a line
}

func (c *cleaner) Reset() { *c = cleaner{start: true} }

func (c *cleaner) Transform(dst, src []byte, atEOF bool) (nDst, nSrc int, err error) {
	for nSrc < len(src) {
		rest := src[nSrc:]
		if c.start && !atEOF && len(rest) < len(mark) && bytes.HasPrefix([]byte(mark), rest) {
			return nDst, nSrc, transform.ErrShortSrc
		}
		if c.start && bytes.HasPrefix(rest, []byte(mark)) {
			nSrc += len(mark)
			continue
		}
		if nDst == len(dst) {
			return nDst, nSrc, transform.ErrShortDst
		}
		if rest[0] == '\r' {
			if len(rest) == 1 && !atEOF {
				return nDst, nSrc, transform.ErrShortSrc
			}
			nSrc++
			if len(rest) == 1 || rest[1] != '\n' {
				dst[nDst] = '\n'
				nDst = nDst + 1
				c.line = c.line + 1
				c.start = true
			}
			continue
		}
		n := len(rest)
		if i := bytes.IndexAny(rest, "\r\n"); i >= 0 {
			n = i
			if rest[i] == '\n' {
				n++
			}
		}
		n = min(n, len(dst)-nDst)
		if !utf8.Valid(rest[:n]) || bytes.IndexByte(rest[:n], 0) >= 0 {
			if n, err = c.readable(rest, n, atEOF); err != nil && n == 0 {
				return nDst, nSrc, err
			}
		}
		nDst += copy(dst[nDst:], rest[:n])
		nSrc += n
		if c.start = rest[n-1] == '\n'; c.start {
			c.line++
		}
	}
	return nDst, nSrc, nil
}

// readable says how many of the first n octets are whole characters, and what is wrong with the
// next one if there are none.
func (c *cleaner) readable(text []byte, n int, atEOF bool) (int, error) {
	for i := 0; i < n; {
		r, size := utf8.DecodeRune(text[i:])
		var err error
		switch {
		case !utf8.FullRune(text[i:]) && !atEOF:
			err = transform.ErrShortSrc
		case r == utf8.RuneError && size == 1:
			err = fmt.Errorf("line %d is not UTF-8: it has the octet 0x%X, which is %q in Windows-1252; save the file as UTF-8",
				c.line+1, text[i], charmap.Windows1252.DecodeByte(text[i]))
		case r == 0:
			err = fmt.Errorf("line %d has a NUL character: this is no text, or in an encoding other than UTF-8 and UTF-16; save the file as UTF-8", c.line+1)
		case i+size > n:
			err = transform.ErrShortDst
		}
		if err != nil {
			return i, err
		}
		i += size
	}
	return n, nil
}
