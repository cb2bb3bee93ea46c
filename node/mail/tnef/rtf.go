package tnef

import (
	"errors"
	"hash/crc32"
)

// rtfPreset is what the dictionary of compressed RTF begins with ([MS-OXRTFCP] section 2.1.2.1).
const rtfPreset = `{\rtf1\ansi\mac\deff0\deftab720{\fonttbl;}{\f0\fnil \froman \fswiss \fmodern \fscript \fdecor ` +
	`MS Sans SerifSymbolArialTimes New RomanCourier{\colortbl\red0\green0\blue0` + "\r\n" + `\par \pard\plain\f0\fs20\b\i\u\tab\tx`

// MaxSize is the largest stream that callers should unpack, and the most RTF that one may expand to.
const MaxSize = 32 << 20

// expand returns the RTF of the property PidTagRtfCompressed.
func expand(packed []byte) ([]byte, error) {
	r := &reader{rest: packed}
	r = &reader{rest: r.take(r.uint32())}
	size, method, sum := r.uint32(), string(r.take(4)), r.uint32()
	switch {
	case r.short:
		return nil, errDamaged
	case method == "MELA": // not compressed
		return r.rest, nil
	case size > MaxSize:
		return nil, errors.New("its rich text is too large")
	case method != "LZFu" || sum != ^crc32.Update(^uint32(0), crc32.IEEETable, r.rest): // this CRC lacks the usual inversions
		return nil, errDamaged
	}
	const window = 4096
	var dictionary [window]byte
	var out []byte
	at := copy(dictionary[:], rtfPreset)
	put := func(b byte) {
		out, dictionary[at], at = append(out, b), b, (at+1)%window
	}
	// Each bit of a control byte says whether a literal or a reference into the dictionary follows.
	for control := 1; !r.short && len(out) <= int(size); control >>= 1 {
		if control == 1 {
			control = 0x100 | int(r.take(1)[0])
		}
		if control&1 == 0 {
			put(r.take(1)[0])
			continue
		}
		b := r.take(2)
		from, length := int(b[0])<<4|int(b[1])>>4, int(b[1]&15)+2
		if from == at && !r.short { // the mark of the end
			return out, nil
		}
		for i := range length {
			put(dictionary[(from+i)%window])
		}
	}
	return nil, errDamaged
}
