package pickup

import (
	"errors"
	"io"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

var (
	errBareCR = errors.New("it has a CR without LF: end lines with LF or CRLF")
	errNUL    = errors.New("it has a NUL octet: save the file as UTF-8, and encode binary content (base64)")
)

// decoded reads a file that begins with a byte-order mark, as Windows saves them, in UTF-8 and
// without the mark; any other as it is.
func decoded(r io.Reader) io.Reader {
	return transform.NewReader(r, unicode.BOMOverride(transform.Nop))
}

// Lines reads what a program prints as text whose every line ends in CRLF. Nobody hears of it
// when cron's mail is refused, so a NUL or the CR of a progress bar becomes a blank. Not a line
// end: that would begin a field which the program did not write.
func Lines(r io.Reader) io.Reader { return &lineEnds{r: r, repair: true} }

// lineEnds makes every line end a CRLF and refuses what no line may hold (RFC
// 5321 section 2.3.8, RFC 5322 section 2.2).
type lineEnds struct {
	r       io.Reader
	repair  bool // see Lines
	buf     [16 << 10]byte
	pending []byte
	spare   []byte // converted, but not read yet
	cr      bool   // the last octet was CR
	within  bool   // the last octet written does not end a line
	err     error
}

// Read also fills a single octet, which is what a buffered reader has left in the middle of a long line.
func (l *lineEnds) Read(p []byte) (n int, err error) {
	if len(l.spare) == 0 {
		if len(p) >= 2 {
			return l.read(p)
		}
		two := make([]byte, 2)
		n, err = l.read(two)
		l.spare = two[:n]
	}
	n = copy(p, l.spare)
	l.spare = l.spare[n:]
	return n, err
}

// read needs room for a CRLF.
func (l *lineEnds) read(p []byte) (n int, err error) {
	for n == 0 {
		if len(l.pending) == 0 {
			if l.err != nil {
				if err := l.end(); err != nil {
					return 0, err
				}
				continue
			}
			var k int
			k, l.err = l.r.Read(l.buf[:])
			l.pending = l.buf[:k]
			continue
		}
		if n, err = l.convert(p); err != nil {
			l.err, l.pending = err, nil
			return n, err
		}
	}
	return n, nil
}

// end closes the last line if the file does not.
func (l *lineEnds) end() error {
	switch {
	case l.err == io.EOF && l.cr && !l.repair:
		l.err = errBareCR
	case l.err == io.EOF && l.within:
		l.pending = []byte{'\n'}
		return nil
	}
	return l.err
}

// convert copies until p or what is pending is used up. A CR is written with
// its LF, which keeps the two together.
func (l *lineEnds) convert(p []byte) (n int, err error) {
	for len(l.pending) > 0 && n+2 <= len(p) {
		c := l.pending[0]
		switch bare := l.cr && c != '\n'; {
		case bare && !l.repair:
			return n, errBareCR
		case bare && c != '\r': // CR CR LF is a line end that was converted twice
			p[n] = ' '
			n++
		}
		if c == 0 && l.repair {
			c = ' '
		}
		l.pending = l.pending[1:]
		l.cr = c == '\r'
		switch c {
		case 0:
			return n, errNUL
		case '\r':
		case '\n':
			p[n], p[n+1] = '\r', '\n'
			n += 2
			l.within = false
		default:
			p[n] = c
			n++
			l.within = true
		}
	}
	return n, nil
}
