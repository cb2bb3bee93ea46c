package dkim

import (
	"bytes"
	"crypto/sha256"
	"hash"
)

// Hasher hashes a body in a canonical form (RFC 6376 section 3.4), in whatever pieces it comes.
type Hasher struct {
	simple bool // blanks stay as they are

	sum hash.Hash
	out []byte // canonical, and not hashed yet

	// Held back, in this order, until text follows.
	ends  int
	blank bool
	cr    bool

	text bool // the body is not empty
}

// piece is how much is made canonical at a time.
const piece = 512

// NewHasher begins a body in the "relaxed" form.
func NewHasher() *Hasher { return &Hasher{sum: sha256.New(), out: make([]byte, 0, 2*piece)} }

// NewSimpleHasher begins a body in the "simple" form, which others sign with.
func NewSimpleHasher() *Hasher {
	h := NewHasher()
	h.simple, h.text = true, true // in this form an empty body is one line end
	return h
}

// Write implements io.Writer, and never fails.
func (h *Hasher) Write(p []byte) (int, error) {
	for rest := h.putBlock(p); len(rest) > 0; {
		line := rest[:min(len(rest), piece)]
		if i := bytes.IndexByte(line, '\n'); i >= 0 {
			line = line[:i+1]
		}
		rest = rest[len(line):]
		if text, whole := bytes.CutSuffix(line, []byte("\r\n")); whole && !h.cr && !h.blank && canonical(text) {
			h.put(text...)
			h.ends++
			continue
		}
		for _, c := range line {
			h.octet(c)
		}
	}
	return len(p), nil
}

// putBlock hashes a long block without blanks at once, as most of an attachment is. It returns the
// rest, which includes the last line ends, because they may end the body.
func (h *Hasher) putBlock(p []byte) (rest []byte) {
	if h.cr || h.blank || bytes.IndexByte(p, ' ') >= 0 || bytes.IndexByte(p, '\t') >= 0 {
		return p
	}
	text := bytes.TrimRight(p, "\r\n")
	if len(text) < piece {
		return p
	}
	h.put() // the line ends that have waited for text
	h.flush()
	h.sum.Write(text)
	return p[len(text):]
}

// canonical says whether the text of a line stays as it is. That of most lines does.
func canonical(text []byte) bool {
	return len(text) > 0 && text[len(text)-1] != ' ' && bytes.IndexByte(text, '\t') < 0 && !bytes.Contains(text, []byte("  "))
}

func (h *Hasher) octet(c byte) {
	if h.cr {
		h.cr = false
		if c == '\n' {
			h.ends = h.ends + 1
			h.blank = false
			return
		}
		h.put('\r')
	}
	switch {
	case c == '\r':
		h.cr = true
	case (c == ' ' || c == '\t') && !h.simple:
		h.blank = true
	default:
		h.put(c)
	}
}

// put adds text, behind the line ends and the blank that waited for it.
func (h *Hasher) put(text ...byte) {
	for ; h.ends > 0; h.ends-- {
		h.add('\r', '\n')
	}
	if h.blank {
		h.add(' ')
	}
	h.blank, h.text = false, true
	h.add(text...)
}

func (h *Hasher) add(b ...byte) {
	if h.out = append(h.out, b...); len(h.out) >= piece {
		h.flush()
	}
}

func (h *Hasher) flush() {
	h.sum.Write(h.out)
	h.out = h.out[:0]
}

// Sum ends the body and gives its hash.
func (h *Hasher) Sum() []byte {
	if h.cr {
		h.put('\r')
	}
	if h.text {
		h.add('\r', '\n')
	}
	h.sum.Write(h.out)
	return h.sum.Sum(nil)
}
