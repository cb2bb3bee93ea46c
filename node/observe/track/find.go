package track

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/node/mail"
)

// MaxScan bounds the octets that one Find reads, after decompression.
const MaxScan = 1 << 30

// MaxFound bounds the memory of the events that one Find returns, in octets.
const MaxFound = 16 << 20

// Found is the answer to a Query.
type Found struct {
	Events []mail.Event // oldest first
	// Partial: older files were not read, because MaxScan was reached.
	Partial bool
	// Full says that earlier events were left out, because MaxFound was reached before the limit.
	Full bool
	// Damaged has the paths of the files of which a part could not be read. Events may be missing.
	Damaged []string
}

// Find searches the files, newest first, after writing out what is in memory.
func (l *Log) Find(q Query) (Found, error) {
	// A closed log can still be read; a disk that takes nothing still gives.
	if err := l.Flush(); err != nil && !errors.Is(err, ErrClosed) {
		l.log.Warn("tracking_search_incomplete")
	}
	folder := &l.accepted.files
	if q.Refused {
		folder = &l.refused.files
	}
	return folder.find(q, MaxScan, l.log)
}

func (f *files) find(q Query, budget int64, log *zap.Logger) (Found, error) {
	s, err := newSearch(q, budget)
	if err != nil {
		return Found{}, err
	}
	defer s.frames.close()
	f.mu.Lock()
	all, err := list(f.dir)
	f.mu.Unlock()
	if err != nil {
		return Found{}, fmt.Errorf("tracking log: %w", err)
	}
	var found Found
	for i, x := range slices.Backward(all) {
		if s.cut || s.since > math.MinInt64 && x.day < dayOf(time.UnixMicro(s.since)) {
			break
		}
		if !q.Until.IsZero() && x.day > dayOf(q.Until) {
			continue
		}
		s.file, s.unindexed = i, false
		path, err := s.searchFile(x)
		if err != nil {
			found.Damaged = append(found.Damaged, path)
		}
		if err != nil || s.unindexed {
			log.Warn("tracking_file_damaged", zap.String("path", path), zap.Bool("events_lost", err != nil), zap.Error(cmp.Or(err, errDamaged)))
		}
		s.trim()
	}
	found.Partial = s.cut
	found.Full = s.full && len(s.hits) < s.limit
	found.Events = slices.Grow(found.Events, len(s.hits))
	for _, h := range s.hits {
		found.Events = append(found.Events, *h.event)
	}
	return found, nil
}

// search is one Find under way.
type search struct {
	*matcher
	// since and until are Unix times in microseconds. since rises once the limit is reached,
	// because earlier events would not be given.
	since, until int64
	limit        int
	hits         []hit
	size         int  // of the hits in memory
	full         bool // hits were dropped because of their size

	frames frameReader
	budget int64
	cut    bool // the budget is used up

	file      int  // the place of the file in hand among all
	unindexed bool // its index is damaged
}

// hit is an event with its place, which orders events of the same time.
type hit struct {
	event     *mail.Event
	at, place int64
	file      int
	size      int
}

func newSearch(q Query, budget int64) (*search, error) {
	m, err := newMatcher(q)
	s := &search{matcher: m, since: math.MinInt64, until: math.MaxInt64, limit: cmp.Or(max(q.Limit, 0), DefaultLimit), budget: budget}
	if !q.Since.IsZero() {
		s.since = q.Since.UnixMicro()
	}
	if !q.Until.IsZero() {
		s.until = q.Until.UnixMicro()
	}
	return s, err
}

func (s *search) within(at int64) bool { return s.since <= at && at < s.until }

// affords takes octets from the budget, and says whether the search may go on.
func (s *search) affords(octets int64) bool {
	s.budget -= octets
	s.cut = s.cut || s.budget < s.frames.read
	return !s.cut
}

func (s *search) keep(e mail.Event, place int64) {
	h := hit{&e, e.At.UnixMicro(), place, s.file, sizeOf(&e)}
	s.hits = append(s.hits, h)
	s.size = s.size + h.size
	if len(s.hits)/2 >= s.limit || s.size/2 >= MaxFound {
		s.trim()
	}
}

// sizeOf estimates the memory of an event in octets.
func sizeOf(e *mail.Event) int {
	const fixed, eachRecipient = 512, 16
	size := fixed + len(e.MessageID) + len(e.Sender) + len(e.Peer) + len(e.Detail) + len(e.Subject)
	for _, r := range e.Recipients {
		size += eachRecipient + len(r)
	}
	return size
}

// trim sorts the hits and keeps the latest.
func (s *search) trim() {
	slices.SortFunc(s.hits, func(a, b hit) int {
		return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.file, b.file), cmp.Compare(a.place, b.place))
	})
	n := 0
	for ; len(s.hits)-n > s.limit || s.size > MaxFound && n < len(s.hits)-1; n++ {
		s.full = s.full || len(s.hits)-n <= s.limit
		s.size -= s.hits[n].size
	}
	if n > 0 || len(s.hits) == s.limit {
		s.hits = slices.Delete(s.hits, 0, n)
		s.since = s.hits[0].at
	}
}

// searchFile returns the path under which it found the file.
func (s *search) searchFile(x file) (string, error) {
	f, err := os.Open(x.path)
	switch {
	case errors.Is(err, os.ErrNotExist) && !x.closed:
		return s.searchFile(x.asClosed()) // closed just now
	case errors.Is(err, os.ErrNotExist):
		return x.path, nil // expired just now
	case err != nil:
		return x.path, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return x.path, err
	}
	if x.closed {
		return x.path, s.searchClosed(io.NewSectionReader(f, 0, info.Size()))
	}
	return x.path, s.searchLines(f, info.Size())
}

// searchLines reads a file of lines in pieces from its end. Once the limit is reached, the time of
// a line is all that is read of it.
func (s *search) searchLines(f io.ReaderAt, size int64) error {
	const piece = 256 << 10
	var buf, carried []byte // carried is the end of a line that begins in an earlier piece
	for end := size; end > 0; {
		n := min(end, int64(max(piece, len(carried))))
		if !s.affords(n) {
			return nil
		}
		end -= n
		buf = append(slices.Grow(buf[:0], int(n))[:n], carried...)
		if _, err := f.ReadAt(buf[:n], end); err != nil {
			return err
		}
		whole := 0
		if end > 0 {
			whole = cmp.Or(bytes.IndexByte(buf, '\n')+1, len(buf))
		}
		carried = append(carried[:0], buf[:whole]...)
		place := end + int64(whole)
		for line := range bytes.Lines(buf[whole:]) {
			if at, ok := timeOf(line); ok && s.within(at) {
				if e, ok := s.match(line); ok {
					s.keep(e, place)
				}
			}
			place += int64(len(line))
		}
	}
	return nil
}
