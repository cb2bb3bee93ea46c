package track

import (
	"bufio"
	"encoding/binary"
	"hash/crc32"
	"io"

	"github.com/postroad/postroad/node/mail"
)

// source tells the lines from which a closed file was made from other lines under the same name.
type source struct {
	Size int64
	CRC  uint32
}

// Write adds to the lines.
func (s *source) Write(b []byte) (int, error) {
	s.Size = s.Size + int64(len(b))
	s.CRC = crc32.Update(s.CRC, crc32.IEEETable, b)
	return len(b), nil
}

// A window is the lines among which the events of each message are brought together. Neighbours
// cost little, because they differ in few values.
const (
	windowEvents = 16 << 10
	windowOctets = 8 << 20
)

// packer turns lines into a closed file.
type packer struct {
	frames  *frameWriter
	block   block
	index   index
	extents []extent
	// rest is called after each block. Its error ends the work.
	rest func() error

	window []row
	next   []int          // for each row of the window, the next one of its message, or 0
	firsts []int          // the first row of each message
	lasts  map[string]int // the last row so far, by queue ID
	octets int

	event  mail.Event // of before
	before row
}

// pack writes the closed form of a file of lines. Lines that are no records are left out: a
// crash may leave half of one. The size of the file tells how much memory to reserve.
func pack(to io.Writer, from io.Reader, size int64, rest func() error) error {
	frames, err := newFrameWriter(to)
	if err != nil {
		return err
	}
	p := &packer{frames: frames, rest: rest, lasts: map[string]int{}, window: make([]row, 0, min(size/200, windowEvents))}
	p.index.runs = make([]run, 0, min(size/40, segmentRuns))
	var read source
	for lines := bufio.NewReaderSize(io.TeeReader(from, &read), 256<<10); err == nil; {
		var line string
		if line, err = lines.ReadString('\n'); err != nil && err != io.EOF {
			return err
		}
		p.gather(line)
		if err == io.EOF || len(p.window) >= windowEvents || p.octets >= windowOctets {
			if err := p.emptyWindow(); err != nil {
				return err
			}
		}
	}
	if err := p.endSegment(); err != nil {
		return err
	}
	return p.writeContents(read)
}

func (p *packer) gather(line string) {
	var r row
	if r.split(line) != nil {
		return
	}
	n := len(p.window)
	id := r.values[idField]
	if last, known := p.lasts[id]; known {
		p.next[last] = n
	} else {
		p.firsts = append(p.firsts, n)
	}
	p.window = append(p.window, r)
	p.next = append(p.next, 0)
	p.lasts[id] = n
	p.octets = p.octets + len(line)
}

func (p *packer) emptyWindow() error {
	for _, first := range p.firsts {
		for n, more := first, true; more; n, more = p.next[n], p.next[n] != 0 {
			if err := p.add(&p.window[n]); err != nil {
				return err
			}
		}
	}
	clear(p.lasts)
	p.window = p.window[:0]
	p.next = p.next[:0]
	p.firsts = p.firsts[:0]
	p.octets = 0
	return nil
}

func (p *packer) add(r *row) error {
	_ = r.update(&p.event, &p.before) // a row that this version cannot read is kept all the same
	p.before = *r
	eachKey(&p.event, p.index.add)
	p.index.events++
	p.block.add(r)
	switch {
	case p.index.full():
		return p.endSegment()
	case p.block.full():
		return p.endBlock()
	}
	return nil
}

func (p *packer) endBlock() error {
	if p.block.extent.Events == 0 {
		return nil
	}
	x, err := p.block.write(p.frames)
	if err != nil {
		return err
	}
	p.extents = append(p.extents, x)
	return p.rest()
}

func (p *packer) endSegment() error {
	if err := p.endBlock(); err != nil || p.index.events == 0 {
		return err
	}
	index, err := p.index.write(p.frames)
	p.extents = append(p.extents, index...)
	return err
}

// withHopKeys follows the source in the contents of a file whose index has connectors and TLS. Older versions pass over it.
const withHopKeys = 1

// writeContents ends the file with its table of contents, and the offset of that.
func (p *packer) writeContents(read source) error {
	head, err := binary.Append(nil, binary.LittleEndian, read)
	if err != nil {
		return err
	}
	extents, err := binary.Append(nil, binary.LittleEndian, p.extents)
	if err != nil {
		return err
	}
	x, err := p.frames.write(contentsFrame, append(head, withHopKeys), extents)
	if err != nil {
		return err
	}
	return binary.Write(p.frames.to, binary.LittleEndian, x.Offset)
}
