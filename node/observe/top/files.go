package top

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/postroad/postroad/store/daily"
	"github.com/postroad/postroad/store/safefile"
)

// series is the files of all minutes, of all hours or of all days.
type series struct {
	grain
	dir     string
	layout  string        // of the file names, in UTC
	history *daily.Folder // only for days

	open        string // the path that was last appended to
	size, dense int    // of that file now, and when it was last replaced by its sum
}

// A file is replaced by its sum when it has grown by so many bytes: while it is in use, and when
// its time is over.
const (
	slackInUse = 512 << 10
	slackAtEnd = 16 << 10
)

func (s *series) path(t time.Time) string { return filepath.Join(s.dir, t.UTC().Format(s.layout)) }

// load returns the file for a time. A time without mail has no file.
func (s *series) load(t time.Time) ([]byte, error) {
	b, err := os.ReadFile(s.path(t))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return b, err
}

// append adds a frame to the file for a time.
func (s *series) append(frame []byte, now time.Time) (err error) {
	defer func() {
		if err != nil {
			s.open = "" // the file may end in half a frame
		}
	}()
	var left error
	if path := s.path(now); path != s.open {
		left = errors.Join(s.leave(now), os.MkdirAll(s.dir, 0o700), s.expire(now))
		// Frames behind one that a crash cut short would never be read.
		s.open = path
		if err := s.compact(now); err != nil {
			return err
		}
	}
	f, err := os.OpenFile(s.open, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(frame)
	err = errors.Join(err, f.Close())
	if s.size += len(frame); err == nil && s.size > 2*s.dense+slackInUse {
		err = s.compact(now)
	}
	return errors.Join(err, left)
}

// leave makes the open file small, because nothing more may be added to it.
func (s *series) leave(now time.Time) error {
	if s.open != "" && s.size > s.dense+slackAtEnd {
		return s.compact(now)
	}
	return nil
}

// compact replaces the open file by the sum of its frames. The file of a day is also created here, which syncs its
// first frame and its name.
func (s *series) compact(now time.Time) error {
	s.size, s.dense = 0, 0
	b, err := os.ReadFile(s.open)
	isNew := errors.Is(err, fs.ErrNotExist)
	if err != nil && !isNew {
		return err
	}
	sum := period{room: fileRoom}
	switch {
	case s.history == nil && isNew:
		return nil
	case s.history == nil:
		sum.read(b)
	case isNew:
		sum.from = s.countsBegin(now)
	default:
		sum.room = answerRoom // fitDay is the tighter bound
		sum.read(b)
		sum.fitDay()
		sum.from = cmp.Or(sum.from, now.UnixMilli()) // a damaged file has lost the earlier counts
	}
	b = sum.frame()
	s.size, s.dense = len(b), len(b)
	return safefile.Write(s.open, b, 0o600)
}

// expire removes the files that no answer needs, and those that a wrong clock put far into the
// future. Days are worth more, and their folder doubts the clock.
func (s *series) expire(now time.Time) error {
	if s.history != nil {
		return s.history.Expire(now)
	}
	entries, err := os.ReadDir(s.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		t, other := time.Parse(s.layout, strings.TrimSuffix(e.Name(), safefile.Suffix))
		if other == nil && now.Sub(t).Abs() > s.reach+s.step {
			err = errors.Join(err, os.Remove(filepath.Join(s.dir, e.Name())))
		}
	}
	return err
}
