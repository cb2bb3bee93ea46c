package deliver

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/postroad/postroad/node/mail"
)

// flushSteps adds the noted expectations to the FIFO, and then writes the group of commands. In this
// order, no reply can arrive before its expectation.
func (s *session) flushSteps(b []byte) bool {
	s.scratch = b
	s.mu.Lock()
	if s.failed != nil {
		s.mu.Unlock()
		return false
	}
	s.pending = append(s.pending, s.steps...)
	s.mu.Unlock()
	s.steps = s.steps[:0]
	s.peer.tap.Commands(b)
	_, err := s.peer.out.Write(b)
	return s.wrote(err)
}

// send writes one command whose reply is e.
func (s *session) send(b []byte, e expectation) bool {
	s.steps = s.steps[:0]
	s.step(e.f, e.step, e.target, int64(len(b)))
	return s.flushSteps(b)
}

// exchange sends a group and waits for all its replies.
func (s *session) exchange(b []byte) bool {
	return s.flushSteps(b) && s.flush() && s.await(func() bool { return len(s.pending) == 0 })
}

func (s *session) flush() bool { return s.wrote(s.peer.out.Flush()) }

// lastWords is how long replies are still read after a write has failed.
const lastWords = time.Second

// wrote reports whether a write succeeded, and ends the session if not. The reader first gets time for the
// replies that have arrived, because a peer often says why it closes.
func (s *session) wrote(err error) bool {
	if err == nil {
		return true
	}
	s.mu.Lock()
	s.draining = true
	_ = s.peer.wire.SetReadDeadline(time.Now().Add(lastWords))
	s.mu.Unlock()
	s.await(func() bool { return s.gone })
	s.mu.Lock()
	gone := s.gone
	s.mu.Unlock()
	if !gone {
		s.fail(lost(err, "what was being sent"))
	}
	return false
}

// errTorn says that the stored content is shorter or longer than its recorded size.
var errTorn = errors.New("the content's length is not its size")

// streamed is the size above which the spool may notice damage only while the content is being sent.
// Earlier messages are flushed before such content, so that they do not fail with it.
const streamed = 256 << 10

// copyExact writes the content as one BDAT chunk of exactly the announced size. Any other length leaves
// the peer in the middle of the chunk, and ends the connection.
func (s *session) copyExact(f *flight, rc io.Reader) bool {
	s.peer.tap.Content(f.size - f.offset)
	s.contentBegins(f)
	w := &counter{w: s.peer.out, left: f.size - f.offset}
	_, err := io.Copy(w, rc)
	if err == nil && w.left == 0 {
		s.contentEnds(f)
	}
	if err == nil && w.left > 0 {
		err = fmt.Errorf("%w: %d octets are missing of %d", errTorn, w.left, f.size)
	}
	// The peer has received the earlier messages. Without waiting for their replies, they would be sent
	// twice.
	if err != nil && w.failed == nil && f.size > streamed {
		s.await(func() bool { return len(s.flights) <= 1 })
	}
	return s.copied(f, w.failed, err)
}

// copyContent writes the content after DATA. A read error ends the connection, because a final dot would
// make the peer accept half a message.
func (s *session) copyContent(f *flight, d *dotWriter, rc io.Reader) bool {
	s.peer.tap.Content(f.size)
	s.contentBegins(f)
	w := &counter{w: d, left: -1}
	_, err := io.Copy(w, rc)
	return s.copied(f, w.failed, err)
}

// copied ends the session after a failed copy. A write error is the connection's fault, and any other
// error is that of the stored content.
func (s *session) copied(f *flight, write, err error) bool {
	switch {
	case write != nil:
		return s.wrote(write)
	case err != nil:
		s.mu.Lock()
		s.settle(f, unreadable(err))
		s.ours = true
		s.mu.Unlock()
		s.fail(mail.Defer(mail.StatusDropped, "the connection was given up, since the content of another message cannot be read"))
		return false
	}
	return true
}

// counter passes at most left octets on, if left is not negative, and keeps the
// writer's error apart from the reader's.
type counter struct {
	w      io.Writer
	left   int64
	failed error
}

func (c *counter) Write(b []byte) (int, error) {
	if c.left >= 0 {
		if int64(len(b)) > c.left {
			return 0, fmt.Errorf("%w: it is longer", errTorn)
		}
		c.left -= int64(len(b))
	}
	n, err := c.w.Write(b)
	if err != nil {
		c.failed = err
	}
	return n, err
}
