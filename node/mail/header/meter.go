package header

import (
	"bytes"
	"io"
)

const (
	// SmallSize is the largest header whose memory is not counted. Hardly any honest one is larger.
	SmallSize = 64 << 10
	// growth is how many times its size a header takes as fields, decoded values and addresses.
	growth = 16
)

// Meter asks for the memory that a large header needs once it is parsed, before the header reaches
// its reader. It may watch several readers of one message in turn, and asks only for the largest.
type Meter struct {
	reserve func(octets int64) error
	covered int // the octets of header that are paid for
}

// NewMeter makes a meter. An error of reserve becomes that of the reader.
func NewMeter(reserve func(octets int64) error) *Meter { return &Meter{reserve, SmallSize} }

// Watch returns a reader of the same message.
func (m *Meter) Watch(message io.Reader) io.Reader { return &metered{meter: m, message: message} }

func (m *Meter) cover(size int) error {
	if size <= m.covered {
		return nil
	}
	size += SmallSize // so that it need not ask at each read
	if err := m.reserve(growth * int64(size-m.covered)); err != nil {
		return err
	}
	m.covered = size
	return nil
}

type metered struct {
	meter   *Meter
	message io.Reader
	size    int  // of the header so far
	text    bool // the present line is not empty
	over    bool // the header has ended, or is longer than Read takes
	err     error
}

func (r *metered) Read(p []byte) (int, error) {
	if r.err != nil {
		return 0, r.err
	}
	n, err := r.message.Read(p)
	for rest := p[:n]; len(rest) > 0 && !r.over; {
		line, after, ends := bytes.Cut(rest, []byte("\n"))
		r.size += len(rest) - len(after)
		r.text = r.text || len(line) > 0 && string(line) != "\r"
		r.over = ends && !r.text || r.size > 2*MaxSize
		r.text = r.text && !ends
		rest = after
	}
	if r.err = r.meter.cover(r.size); r.err != nil {
		return 0, r.err
	}
	return n, err
}
