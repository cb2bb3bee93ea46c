package tnef

import (
	"errors"
	"hash/crc32"
	"io"
)

// rtfPreset is what the dictionary of compressed RTF begins with ([MS-OXRTFCP] section 2.1.2.1).
const rtfPreset = `{\rtf1\ansi\mac\deff0\deftab720{\fonttbl;}{\f0\fnil \froman \fswiss \fmodern \fscript \fdecor ` +
	`MS Sans SerifSymbolArialTimes New RomanCourier{\colortbl\red0\green0\blue0` + "\r\n" + `\par \pard\plain\f0\fs20\b\i\u\tab\tx`

// MaxSize is the largest stream that callers should unpack, and the most RTF that one may expand to.
const MaxSize = 32 << 20

// richText returns the RTF of the property PidTagRtfCompressed.
func richText(packed []byte) (Content, error) {
	r := &reader{rest: packed}
	r = &reader{rest: r.take(r.uint32())}
	size := r.uint32()
	method := string(r.take(4))
	sum := r.uint32()
	switch {
	case r.short:
		return Content{}, errDamaged
	case method == "MELA": // not compressed
		return plain(r.rest), nil
	case size > MaxSize:
		return Content{}, errors.New("its rich text is too large")
	case method != "LZFu" || sum != ^crc32.Update(^uint32(0), crc32.IEEETable, r.rest): // this CRC lacks the usual inversions
		return Content{}, errDamaged
	}
	return measured(func() io.Reader { return newExpander(r.rest, int(size)) })
}

const window = 4096

// expander reads compressed RTF. It holds nothing but the dictionary, since the text may be eight times as large.
type expander struct {
	in         reader
	room       int // the octets that may still come
	control    int // each bit says whether a literal or a reference follows; the highest marks their end
	dictionary [window]byte
	at         int // where the next octet goes
	from, left int // the rest of a reference
	err        error
}

func newExpander(packed []byte, size int) *expander {
	e := &expander{in: reader{rest: packed}, room: size, control: 1}
	e.at = copy(e.dictionary[:], rtfPreset)
	return e
}

func (e *expander) Read(p []byte) (int, error) {
	for n := range p {
		if e.left == 0 && e.err == nil {
			e.err = e.next()
		}
		if e.err != nil {
			return n, e.err
		}
		p[n] = e.dictionary[e.from]
		e.dictionary[e.at] = p[n]
		e.at = (e.at + 1) % window
		e.from = (e.from + 1) % window
		e.left--
	}
	return len(p), nil
}

// next takes a reference into the dictionary, or a literal, which it treats as a reference to its own place.
func (e *expander) next() error {
	if e.control == 1 {
		e.control = 0x100 | int(e.in.take(1)[0])
	}
	literal := e.control&1 == 0
	e.control >>= 1
	if literal {
		e.dictionary[e.at] = e.in.take(1)[0]
		e.from = e.at
		e.left = 1
	} else {
		b := e.in.take(2)
		e.from = int(b[0])<<4 | int(b[1])>>4
		e.left = int(b[1]&15) + 2
	}
	if !literal && e.from == e.at && !e.in.short { // the mark of the end
		return io.EOF
	}
	e.room -= e.left
	if e.in.short || e.room < 0 {
		return errDamaged
	}
	return nil
}
