package recovery

import "time"

const (
	// A backup follows a change when etcd has been quiet for settle, and after patience in any case.
	settle   = 2 * time.Second
	patience = time.Minute
	daily    = 24 * time.Hour
	// retryAfter is the least pause after a failure.
	retryAfter = 10 * time.Second
	// restFactor lets backups of a large organisation take at most a tenth of the time.
	restFactor = 10
)

// schedule decides when a backup is due. The first one after a start, or after the first key, does not wait.
type schedule struct {
	seen, saved   int64     // the revisions of the last change that was seen, and of the last that is backed up
	unsaved, last time.Time // when the first and the last change since that backup were seen
	made, rested  time.Time
	failed        bool // the last attempt has failed
}

func (s *schedule) due(revision int64, now time.Time) bool {
	if revision != s.seen {
		if s.seen == s.saved {
			s.unsaved = now
		}
		s.seen, s.last = revision, now
	}
	settled := now.Sub(s.last) >= settle || now.Sub(s.unsaved) >= patience
	changed := s.seen != s.saved && (settled || s.made.IsZero())
	old := !s.made.IsZero() && now.Sub(s.made) >= daily
	return (changed || old) && !now.Before(s.rested)
}

// idle notes that there is nothing to back up before the next change.
func (s *schedule) idle() {
	s.saved = s.seen
	s.made = time.Time{}
}

// tried notes an attempt that began when due had returned true.
func (s *schedule) tried(began, ended time.Time, succeeded bool) {
	rest := restFactor * ended.Sub(began)
	switch {
	case succeeded:
		s.saved = s.seen
		s.made = began
	case s.failed:
		rest = max(rest, retryAfter)
	default: // a single failure may have spent all its time waiting for etcd
		rest = retryAfter
	}
	s.failed = !succeeded
	s.rested = ended.Add(max(rest, time.Second)) // names tell only seconds apart
}
