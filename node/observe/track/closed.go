package track

import (
	"bytes"
	"encoding/binary"
	"io"
	"slices"
)

// segment is some blocks and the pages of their index.
type segment struct {
	blocks, pages []extent
	events        int
	indexesHops   bool // see [withHopKeys]
}

// readContents reads the table of contents of a closed file.
func (r *frameReader) readContents(f *io.SectionReader) (from source, segments []segment, err error) {
	var tail [8]byte
	end := f.Size() - int64(len(tail))
	if _, err := f.ReadAt(tail[:], end); err != nil {
		return from, nil, errDamaged
	}
	offset := int64(binary.LittleEndian.Uint64(tail[:]))
	columns, err := r.columns(f, contentsFrame, extent{Offset: offset, Size: uint32(end - offset)})
	if err != nil || len(columns) != 2 {
		return from, nil, errDamaged
	}
	all := make([]extent, len(columns[1])/binary.Size(extent{}))
	used, err := binary.Decode(columns[0], binary.LittleEndian, &from)
	if err != nil {
		return from, nil, errDamaged
	}
	indexesHops := bytes.HasPrefix(columns[0][used:], []byte{withHopKeys})
	if _, err := binary.Decode(columns[1], binary.LittleEndian, all); err != nil {
		return from, nil, errDamaged
	}
	for len(all) > 0 {
		n := slices.IndexFunc(all, func(x extent) bool { return x.Events == 0 })
		if n < 0 || len(all) < n+pages {
			return from, nil, errDamaged
		}
		s := segment{blocks: all[:n], pages: all[n : n+pages], indexesHops: indexesHops}
		for _, b := range s.blocks {
			s.events += int(min(b.Events, 1<<startBits+1))
			if s.events > 1<<startBits {
				return from, nil, errDamaged
			}
		}
		segments = append(segments, s)
		all = all[n+pages:]
	}
	return from, segments, nil
}

// searchClosed searches a closed file. It goes on after damage, and then returns an error.
func (s *search) searchClosed(f *io.SectionReader) error {
	_, segments, err := s.frames.readContents(f)
	if err != nil {
		s.salvage(f)
		return err
	}
	for _, seg := range slices.Backward(segments) {
		if !slices.ContainsFunc(seg.blocks, s.inTime) {
			continue
		}
		set, unreadable := s.candidates(f, seg)
		if unreadable != nil {
			s.unindexed = true // the blocks have all that the index has
		}
		mayMatch := func(first, end int) bool { return set == nil || set.hasAny(first, end) }
		end := seg.events
		for _, b := range slices.Backward(seg.blocks) {
			first := end - int(b.Events)
			if s.inTime(b) && mayMatch(first, end) && s.affords(0) {
				if failed := s.searchBlock(f, b, func(n int) bool { return set == nil || set.has(first+n) }); failed != nil {
					err = failed
				}
			}
			end = first
		}
	}
	return err
}

func (s *search) inTime(b extent) bool { return b.Last >= s.since && b.First < s.until }

// candidates are the events that have a key of each term. nil stands for all events.
func (s *search) candidates(f io.ReaderAt, seg segment) (all eventSet, err error) {
	for _, keys := range s.termsFor(seg) {
		set := make(eventSet, (seg.events+63)/64)
		for len(keys) > 0 {
			page := keys[0].page()
			n := 1
			for n < len(keys) && keys[n].page() == page {
				n++
			}
			columns, err := s.frames.columns(f, pageFrame, seg.pages[page])
			if err == nil {
				err = markPage(columns, keys[:n], set)
			}
			if err != nil {
				return all, err
			}
			keys = keys[n:]
		}
		for i := range all {
			set[i] &= all[i]
		}
		if all = set; !all.hasAny(0, seg.events) {
			break
		}
	}
	return all, nil
}

func (s *search) searchBlock(f io.ReaderAt, b extent, candidate func(n int) bool) error {
	columns, err := s.frames.columns(f, blockFrame, b)
	if err != nil || len(s.terms) == 0 && s.lacksAWord(columns) {
		return err
	}
	return readBlock(columns, func(n int, at int64) bool { return s.within(at) && candidate(n) }, func(n int, r *row) {
		if e, err := r.event(); err == nil && s.fits(&e) {
			s.keep(e, b.Offset*blockEvents+int64(n))
		}
	})
}

// salvage searches the blocks that can be found without the table of contents.
func (s *search) salvage(f *io.SectionReader) {
	const step = 1 << 20
	buf := make([]byte, min(step, f.Size())+int64(headerSize))
	for offset := int64(0); offset < f.Size(); offset += step {
		n, _ := f.ReadAt(buf, offset) // what cannot be read is lost, and the file is reported anyway
		for at := 0; ; at++ {
			i := bytes.Index(buf[at:n], []byte(magic))
			if at += i; i < 0 || at >= step {
				break
			}
			b := extent{Offset: offset + int64(at), Size: frameSize(buf[at:n], blockFrame)}
			// Each event is read, which costs as much as lines of ten times the size.
			if b.Size > 0 && b.Offset+int64(b.Size) <= f.Size() && s.affords(10*int64(b.Size)) {
				_ = s.searchBlock(f, b, func(int) bool { return true })
			}
		}
	}
}
