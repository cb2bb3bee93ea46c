// Package lineend has the one rule by which every entrance reads the line ends of a message.
//
// A line ends in LF with any number of CRs before it, and gets CRLF. That covers the bare LF of Unix, and the CR CR LF of
// text that was converted for Windows twice. CRs at the very end of the text end its last line. Any other CR is a stray
// one. It ends no line, because that would begin a header field which the sender did not write.
package lineend

import "bytes"

// Repairer converts a text block by block. The result does not depend on where the blocks are cut.
type Repairer struct {
	// Stray replaces each run of stray CRs.
	Stray string
	// SawBareLF and SawStray say what the text has had so far, for callers that refuse or record it.
	SawBareLF, SawStray bool

	cr  bool // CRs are held back until the next octet shows what they are
	out []byte
}

// Repair returns the converted block, which may be empty and is valid until the next call. A correct block is not copied.
func (r *Repairer) Repair(block []byte) []byte {
	if !r.cr && isCorrect(block) {
		return block
	}
	out := r.out[:0]
	for _, c := range block {
		switch {
		case c == '\r':
		case c == '\n':
			r.SawBareLF = r.SawBareLF || !r.cr
			out = append(out, '\r', '\n')
		case r.cr:
			r.SawStray = true
			out = append(append(out, r.Stray...), c)
		default:
			out = append(out, c)
		}
		r.cr = c == '\r'
	}
	r.out = out
	return out
}

// End returns what is still held back at the end of the text.
func (r *Repairer) End() []byte {
	if !r.cr {
		return nil
	}
	r.cr = false
	return []byte("\r\n")
}

// isCorrect reports whether each CR and LF of a block is part of a CRLF.
func isCorrect(block []byte) bool {
	for crs := bytes.Count(block, []byte{'\r'}); ; crs-- {
		lf := bytes.IndexByte(block, '\n')
		if lf < 0 {
			return crs == 0
		}
		if lf == 0 || block[lf-1] != '\r' {
			return false
		}
		block = block[lf+1:]
	}
}
