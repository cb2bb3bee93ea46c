package deliver

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"strings"

	"github.com/postroad/postroad/node/mail"
)

// These constants bound the size of a reply. RFC 5321 section 4.5.3.1.5 allows 512 octets a line, but real
// hosts send more.
const (
	maxReplyLine  = 4096 // kept; the rest is read away
	maxReplyRest  = 64 << 10
	maxReplyLines = 128
	maxKeptReply  = 4096 // of all lines; each recipient keeps its reply in memory, in the spool and in tracking
)

// reply is one SMTP reply. Its memory is reused by the next read.
type reply struct {
	code   int
	status mail.Status
	text   []byte // the lines without codes, one after the other
	ends   []int  // where each line ends in text
}

func (r *reply) class() int { return r.code / 100 }

func (r *reply) line(i int) []byte {
	start := 0
	if i > 0 {
		start = r.ends[i-1]
	}
	return r.text[start:r.ends[i]]
}

// keep returns a copy that outlives the next read. It leaves out the lines beyond maxKeptReply.
func (r *reply) keep() mail.Reply {
	k := mail.Reply{Code: r.code, Status: r.status, Lines: make([]string, 0, len(r.ends))}
	for i, end := range r.ends {
		if i > 0 && end > maxKeptReply {
			break
		}
		k.Lines = append(k.Lines, printable(r.line(i)))
	}
	return k
}

// printable replaces control characters and broken UTF-8, so that a peer's text is safe in logs and
// bounces.
func printable(b []byte) string {
	s := strings.ToValidUTF8(string(b), "?")
	return strings.Map(func(c rune) rune {
		if c < ' ' && c != '\t' || c == 0x7f {
			return '?'
		}
		return c
	}, s)
}

// replyReader reads replies (RFC 5321 section 4.2). It tolerates harmless deviations: a bare LF ends a
// line, and the last two digits of the code may be anything. If they differ between lines, the last line
// counts.
type replyReader struct {
	br *bufio.Reader
	r  reply
	// heard gets each line as it came. It may be nil.
	heard func(line []byte)
}

// read gives the next reply. A [protocolError] means that the peer did not
// write one; other errors are the connection's.
func (rr *replyReader) read() (*reply, error) {
	r := &rr.r
	*r = reply{text: r.text[:0], ends: r.ends[:0]}
	for {
		line, err := rr.line()
		if err != nil {
			return nil, err
		}
		if rr.heard != nil {
			rr.heard(line)
		}
		code, more, text, err := splitLine(line)
		if err != nil {
			return nil, err
		}
		first := len(r.ends) == 0
		if !first && code/100 != r.class() {
			return nil, protocolError(fmt.Sprintf("one reply with two codes, %d and %d", r.code, code))
		}
		if len(r.ends) == maxReplyLines {
			return nil, protocolError(fmt.Sprintf("a reply of more than %d lines", maxReplyLines))
		}
		r.code = code
		if status, rest, ok := cutStatus(text, code); ok && (first || status == r.status) {
			r.status = status
			text = rest
		}
		r.text = append(r.text, text...)
		r.ends = append(r.ends, len(r.text))
		if !more {
			return r, nil
		}
	}
}

// waiting reports whether a whole reply is in the buffer, so that read would not block.
func (rr *replyReader) waiting() bool {
	b, _ := rr.br.Peek(rr.br.Buffered())
	for {
		line, rest, whole := bytes.Cut(b, []byte("\n"))
		if !whole {
			return false
		}
		if len(line) < 4 || line[3] != '-' {
			return true
		}
		b = rest
	}
}

func (rr *replyReader) line() ([]byte, error) {
	line, err := rr.br.ReadSlice('\n')
	if errors.Is(err, bufio.ErrBufferFull) {
		line = bytes.Clone(line) // its buffer is needed
		for rest := 0; errors.Is(err, bufio.ErrBufferFull); rest += maxReplyLine {
			if rest > maxReplyRest {
				return nil, protocolError("a reply line without end")
			}
			_, err = rr.br.ReadSlice('\n')
		}
	}
	if err != nil {
		return nil, err
	}
	return bytes.TrimRight(line, "\r\n"), nil
}

func splitLine(line []byte) (code int, more bool, text []byte, err error) {
	if !beginsWithReplyCode(line) {
		return 0, false, nil, protocolError(fmt.Sprintf("%q is not a reply line", shorten(line)))
	}
	code = int(line[0]-'0')*100 + int(line[1]-'0')*10 + int(line[2]-'0')
	if len(line) == 3 {
		return code, false, nil, nil // RFC 5321 section 4.2: the text may be missing
	}
	switch line[3] {
	case ' ', '-':
		text = line[4:]
	default:
		return 0, false, nil, protocolError(fmt.Sprintf("%q is not a reply line", shorten(line)))
	}
	if bytes.IndexByte(text, '\r') >= 0 || bytes.IndexByte(text, 0) >= 0 {
		return 0, false, nil, protocolError("a reply line with CR or NUL in it")
	}
	return code, line[3] == '-', text, nil
}

// beginsWithReplyCode reports whether a line begins with three digits, of which the first is 2 to 5.
func beginsWithReplyCode(line []byte) bool {
	if len(line) < 3 || line[0] < '2' || line[0] > '5' {
		return false
	}
	return '0' <= line[1] && line[1] <= '9' && '0' <= line[2] && line[2] <= '9'
}

func shorten(b []byte) []byte { return b[:min(len(b), 60)] }

// cutStatus takes an enhanced status code off the text (RFC 2034 section 3).
// One whose class contradicts the reply code is not believed, and left as text.
func cutStatus(text []byte, code int) (mail.Status, []byte, bool) {
	class := code / 100
	if class == 3 || len(text) < 5 || int(text[0]-'0') != class || text[1] != '.' {
		return mail.Status{}, text, false
	}
	subject, i := shortNumber(text, 2)
	if i < 0 || i == len(text) || text[i] != '.' {
		return mail.Status{}, text, false
	}
	detail, j := shortNumber(text, i+1)
	if j < 0 || j < len(text) && text[j] != ' ' {
		return mail.Status{}, text, false
	}
	s := mail.Status{Class: uint16(class), Subject: subject, Detail: detail}
	return s, bytes.TrimLeft(text[j:], " "), true
}

// shortNumber reads one to three digits without a leading zero (RFC 3463
// section 2) from b[i:], and gives where they end; -1 if there are none.
func shortNumber(b []byte, i int) (uint16, int) {
	start := i
	n := uint16(0)
	for i < len(b) && i < start+3 && b[i] >= '0' && b[i] <= '9' {
		n = n*10 + uint16(b[i]-'0')
		i++
	}
	if i == start || b[start] == '0' && i > start+1 {
		return 0, -1
	}
	return n, i
}
