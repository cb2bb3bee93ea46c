package failed

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	"github.com/postroad/postroad/node/mail"
)

// Taker stores one message for good. record has its envelope and the recipients that failed, and at is the time of the failure.
type Taker = func(record []byte, at time.Time, size int64, content io.Reader) error

// HandOver gives each message to take, and deletes it once take has succeeded. A message that cannot be read stays, and
// holds no other up. The first error of take ends the work.
func (s *Store) HandOver(ctx context.Context, take Taker) (given int, err error) {
	ids, err := s.IDs(mail.ID{})
	if err != nil {
		return 0, err
	}
	var unreadable error
	for id := range ids {
		var refusal error
		err := s.Take(id, func(m *Message) ([]mail.Target, error) {
			err := m.giveTo(func(record []byte, at time.Time, size int64, content io.Reader) error {
				refusal = take(record, at, size, content)
				return refusal
			})
			return m.Targets, err
		})
		switch {
		case refusal != nil:
			return given, refusal
		case err == nil:
			given++
		case !errors.Is(err, fs.ErrNotExist):
			unreadable = err
		}
		if ctx.Err() != nil {
			return given, ctx.Err()
		}
	}
	return given, unreadable
}

func (m *Message) giveTo(take Taker) error {
	record, err := m.encode()
	if err != nil {
		return err
	}
	content, err := os.Open(m.path)
	if err != nil {
		return err
	}
	defer content.Close()
	info, err := content.Stat()
	if err != nil {
		return err
	}
	return take(record, m.Failed, info.Size(), content)
}

// Inherit is the [Taker] for the messages of another Store. It deletes no message to make room, because the other Store
// can keep what does not fit. A message that is given twice is kept once.
func (s *Store) Inherit(record []byte, at time.Time, size int64, content io.Reader) error {
	m := new(Message)
	if err := errors.Join(m.decode(record), s.load()); err != nil {
		return err
	}
	if size < 0 || !s.hasRoom(size) {
		return errors.New("there is no room for more failed mail; free disk space, or raise failedMail.maxDiskPercent of the Organization")
	}
	if now := time.Now(); at.After(now) { // the clock of the other node must not keep the message for longer
		at = now
	}
	return s.add(m, &arriving{io.LimitedReader{R: content, N: size}, size}, at)
}

func (s *Store) hasRoom(size int64) bool {
	limits := s.limits()
	s.mu.Lock()
	defer s.mu.Unlock()
	room := limits.room(s.bytes) - s.bytes
	return len(s.index) < MaxMessages && size <= room && charge(size) <= room
}

// arriving is content that can be read once. Reading fails if the content ends before its size.
type arriving struct {
	rest io.LimitedReader
	size int64
}

func (a *arriving) Size() int64                  { return a.size }
func (a *arriving) Open() (io.ReadCloser, error) { return io.NopCloser(a), nil }

func (a *arriving) Read(p []byte) (int, error) {
	n, err := a.rest.Read(p)
	if err == io.EOF && a.rest.N > 0 {
		err = fmt.Errorf("the last %d bytes of the message have not arrived", a.rest.N)
	}
	return n, err
}
