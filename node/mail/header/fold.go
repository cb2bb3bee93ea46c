package header

import (
	"strings"
	"unicode/utf8"
)

// maxLine is the longest line without its CRLF (RFC 5322 section 2.1.1).
const maxLine = 998

// Fold breaks the lines of a header that are too long, in place, and says whether there were any.
func (h Fields) Fold() (changed bool) {
	for i, f := range h {
		if len(f) > maxLine+len("\r\n") && len(f.Name()) < maxLine/2 { // a name cannot be folded
			h[i] = f.folded()
			changed = changed || h[i] != f
		}
	}
	return changed
}

func (f RawField) folded() RawField {
	var b strings.Builder
	for whole := range strings.Lines(string(f)) {
		line := strings.TrimSuffix(whole, "\r\n")
		if len(line) <= maxLine {
			b.WriteString(whole)
			continue
		}
		if line = strings.TrimRight(line, " \t\n"); line == "" {
			continue
		}
		// A line of blanks alone would end the header for some readers, so a fold begins with one blank.
		for indent := ""; line != ""; indent = " " {
			if folded([]byte(line[:1])) {
				indent = " "
				line = strings.TrimLeft(line, " \t")
			}
			end := foldAt(line, maxLine-len(indent))
			b.WriteString(indent + line[:end] + "\r\n")
			line = line[end:]
		}
	}
	return RawField(b.String())
}

// foldAt says how much of a text goes on a line. A fold at a blank changes nothing for readers or
// for "relaxed" signatures. Any other fold adds a blank, which does least harm between two
// addresses, IDs, parameters or encoded words.
func foldAt(text string, room int) int {
	if len(text) <= room {
		return len(text)
	}
	if i := strings.LastIndexAny(text[:room+1], " \t"); i > 0 {
		return i
	}
	if i := strings.LastIndexAny(text[:room], ",;>"); i > 0 {
		return i + 1
	}
	if i := strings.LastIndex(text[:room], "?==?"); i > 0 {
		return i + len("?=")
	}
	end := room
	for end > room-utf8.UTFMax && !utf8.RuneStart(text[end]) {
		end--
	}
	return end
}
