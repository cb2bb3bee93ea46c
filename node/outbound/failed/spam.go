package failed

import (
	"slices"
	"time"

	"github.com/postroad/postroad/node/mail"
)

// SummaryBesidesSpam is like [Store.Summary] without the suspected spam, which it counts apart. After a restart it reads only
// the newest records, and the others do not count as spam until they are read.
func (s *Store) SummaryBesidesSpam() (sum Summary, spam int, err error) {
	err = s.load()
	s.readNewest()
	s.mu.Lock()
	defer s.mu.Unlock()
	var oldest, latest entry
	for _, e := range s.index {
		if e.spam {
			spam++
			continue
		}
		sum.Messages++
		if sum.Messages == 1 || byFailure(e, oldest) < 0 {
			oldest = e
		}
		if byFailure(e, latest) > 0 {
			latest = e
		}
	}
	sum.Latest, sum.Oldest, sum.Lost = latest.id, time.UnixMilli(oldest.failed), s.lost
	return sum, spam, err
}

func (s *Store) readNewest() {
	n := 0
	for range s.besidesSpam {
		if n++; n > newestRead {
			return
		}
	}
}

// besidesSpam yields the entries that are no suspected spam, the newest first. It reads each record once at most.
func (s *Store) besidesSpam(yield func(entry) bool) {
	if s.load() != nil { // Summary reports the error
		return
	}
	for e, ok := s.olderBesidesSpam(nil); ok; e, ok = s.olderBesidesSpam(&e) {
		if !e.read {
			e.traits = s.readTraits(e.id)
		}
		if !e.spam && !yield(e) {
			return
		}
	}
}

// olderBesidesSpam returns the entry before another that is not known to be spam. With nil it returns the last such entry.
func (s *Store) olderBesidesSpam(than *entry) (entry, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	end := len(s.index)
	if than != nil {
		end, _ = s.find(than.id)
	}
	for _, e := range slices.Backward(s.index[:end]) {
		if !e.spam {
			return e, true
		}
	}
	return entry{}, false
}

// readTraits reads a record, and notes the answer in the index. A record that cannot be read is neither spam nor mistyped.
func (s *Store) readTraits(id mail.ID) traits {
	defer s.lock(id)()
	m, err := s.Load(id)
	if err != nil {
		return traits{}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if i, found := s.find(id); found {
		s.index[i].traits = traitsOf(m)
	}
	return traitsOf(m)
}
