package top

import (
	"encoding/binary"
	"hash/crc32"
	"sync"
)

// The tables of a period, in the order of the API's TopTableKind.
const (
	senders = iota
	accounts
	clients
	domains
	connectors
	errorCodes
	rateLimits
	oldDevices
	applications
	sites
	noTLS
	tables
)

// The room of a table in a file, and in the sum of the files that an answer reads.
const (
	fileRoom   = 4096
	answerRoom = 32768
)

// totals are the exact counts of all mail.
type totals struct {
	counts
	delivered, sent int64
}

func (t *totals) add(d *totals) {
	t.counts.add(&d.counts)
	t.delivered += d.delivered
	t.sent += d.sent
}

// period has the counts of some stretch of time.
type period struct {
	room   int
	totals totals
	tables [tables]ranking
	// from is the Unix time in milliseconds from which the file of a day has the counts. Only its first frame says so.
	from int64
	// skip marks the tables that read passes over.
	skip [tables]bool
}

// A file is a sequence of frames whose counts add up. A frame is the length and the CRC-32 of its
// content, the totals, each table behind its length, and from. All numbers in the content are varints.
// The frames of 0.9.0 end after oldDevices, so anything new goes at the end.
const frameHead = 8

// frame encodes the period.
func (p *period) frame() []byte {
	b := appendCounts(make([]byte, frameHead), &p.totals.counts)
	b = binary.AppendVarint(binary.AppendVarint(b, p.totals.delivered), p.totals.sent)
	var table []byte
	for i := range p.tables {
		table = p.tables[i].appendTo(table[:0])
		b = append(binary.AppendVarint(b, int64(len(table))), table...)
	}
	return seal(binary.AppendVarint(b, p.from))
}

func (r *ranking) appendTo(b []byte) []byte {
	b = appendCounts(b, &r.floor)
	for name, x := range r.rows {
		b = append(binary.AppendVarint(b, int64(len(name))), name...)
		b = appendCounts(appendCounts(b, &x.sure), &x.lead)
	}
	return b
}

// seal fills in the head of a frame.
func seal(b []byte) []byte {
	binary.BigEndian.PutUint32(b, uint32(len(b)-frameHead))
	binary.BigEndian.PutUint32(b[4:], crc32.ChecksumIEEE(b[frameHead:]))
	return b
}

func appendCounts(b []byte, c *counts) []byte {
	for _, n := range c {
		b = binary.AppendVarint(b, n)
	}
	return b
}

// largeTable is the size in bytes from which a table is worth reading beside the others.
const largeTable = 32 << 10

// read adds the frames of a file to the period and returns their totals. It stops at a frame that
// is damaged or that a crash cut short.
func (p *period) read(file []byte) (sum totals) {
	for len(file) >= frameHead {
		size := binary.BigEndian.Uint32(file)
		rest := file[frameHead:]
		if uint64(size) > uint64(len(rest)) || crc32.ChecksumIEEE(rest[:size]) != binary.BigEndian.Uint32(file[4:]) {
			break
		}
		content := reader(rest[:size])
		sum.add(&totals{content.counts(), content.number(), content.number()})
		var large sync.WaitGroup
		for i := range p.tables {
			switch table := content.part(); {
			case p.skip[i]:
			case len(table) > largeTable:
				large.Go(func() { p.tables[i].read(table, p.room) })
			default:
				p.tables[i].read(table, p.room)
			}
		}
		large.Wait()
		p.from = max(p.from, content.number())
		file = rest[size:]
	}
	p.totals.add(&sum)
	return sum
}

func (r *ranking) read(table reader, room int) {
	floor := table.counts()
	r.floor.add(&floor)
	for len(table) > 0 {
		name := table.part()
		d := row{table.counts(), table.counts()}
		if to := r.rows[string(name)]; to != nil { // spares a year millions of strings
			to.add(&d)
		} else {
			r.add(string(name), &d, room)
		}
	}
}

// reader is the unread rest of a frame. It yields zeros at its end.
type reader []byte

func (r *reader) number() int64 {
	v, n := binary.Varint(*r)
	if n <= 0 {
		*r = nil
		return 0
	}
	*r = (*r)[n:]
	return v
}

func (r *reader) counts() (c counts) {
	for i := range c {
		c[i] = r.number()
	}
	return c
}

func (r *reader) part() (part reader) {
	n := max(r.number(), 0)
	n = min(n, int64(len(*r)))
	part, *r = (*r)[:n], (*r)[n:]
	return part
}
