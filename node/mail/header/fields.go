package header

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"strings"
)

// MaxSize bounds a header in octets: more than any honest message has.
const MaxSize = 1 << 20

// ErrTooLarge is a header beyond all bounds.
var ErrTooLarge = errors.New("the header of the message is too large")

// RawField is a field as it stands in a message: name, colon, value with its folds, and CRLF.
type RawField string

// Name is as it was written.
func (f RawField) Name() string {
	name, _, _ := strings.Cut(string(f), ":")
	return strings.TrimRight(name, " \t")
}

// Is compares the name, in whatever case.
func (f RawField) Is(name string) bool { return strings.EqualFold(f.Name(), name) }

// Value is all between the colon and the last line end.
func (f RawField) Value() string {
	_, value, _ := strings.Cut(string(f), ":")
	return strings.TrimSuffix(value, "\r\n")
}

// Unfolded is the value in one line, without blanks around it.
func (f RawField) Unfolded() string {
	return strings.Trim(strings.ReplaceAll(f.Value(), "\r\n", ""), " \t")
}

// Fields is a header, from the top.
type Fields []RawField

// Values gives the unfolded values of all fields of a name.
func (h Fields) Values(name string) (values []string) {
	for _, f := range h {
		if f.Is(name) {
			values = append(values, f.Unfolded())
		}
	}
	return values
}

// Size is the length of Bytes.
func (h Fields) Size() (n int) {
	for _, f := range h {
		n += len(f)
	}
	return n
}

// Bytes is the header without the empty line.
func (h Fields) Bytes() []byte {
	b := make([]byte, 0, h.Size()+len("\r\n"))
	for _, f := range h {
		b = append(b, f...)
	}
	return b
}

// Read takes the header of a message and gives the body, which begins behind the empty line.
// Stray lines are mended as acceptance does it, so no field hides behind one. A header may
// have grown to twice [MaxSize] since it was accepted.
func Read(message io.Reader) (fields Fields, body io.Reader, err error) {
	r := bufio.NewReaderSize(message, LookAhead) // which is message itself, if that is such a reader
	var mender Mender
	text, starts := make([]byte, 0, 1024), make([]int, 0, 32)
	for body == nil {
		at := len(text)
		if text, err = appendLine(text, r); err != nil {
			return nil, nil, err
		}
		line := text[at:]
		if len(line) == 0 || string(line) == "\r\n" || string(line) == "\n" {
			text = text[:at]
			body = r
			break
		}
		if _, _, ok := Field(line); !ok && (at == 0 || !folded(line)) {
			next, err := r.Peek(LookAhead)
			if err != nil && err != io.EOF {
				return nil, nil, err
			}
			prefix, goesOn := mender.Mend(line, at == 0, next)
			if !goesOn {
				text = text[:at]
				body = io.MultiReader(bytes.NewReader(line), r)
				break
			}
			text = append(text[:at], prefix+string(line)...)
		}
		if len(text) > 2*MaxSize {
			return nil, nil, ErrTooLarge
		}
		if !folded(text[at:]) {
			starts = append(starts, at)
		}
		if text[len(text)-1] != '\n' {
			text = append(text, "\r\n"...)
		}
	}
	all := RawField(text)
	fields = make(Fields, len(starts))
	for i := len(starts) - 1; i >= 0; i-- {
		all, fields[i] = all[:starts[i]], all[starts[i]:]
	}
	return fields, body, nil
}

func folded(line []byte) bool { return line[0] == ' ' || line[0] == '\t' }

// appendLine appends the next line, or as much of it as makes a header too large.
func appendLine(text []byte, r *bufio.Reader) ([]byte, error) {
	for {
		piece, err := r.ReadSlice('\n')
		text = append(text, piece...)
		switch {
		case err == nil, err == io.EOF, err == bufio.ErrBufferFull && len(text) > 2*MaxSize:
			return text, nil
		case err != bufio.ErrBufferFull:
			return nil, err
		}
	}
}

// Line is the whole field on one line, as Postfix's header checks see it.
func (f RawField) Line() string { return f.Name() + ": " + f.Unfolded() }
