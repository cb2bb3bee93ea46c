package deliver

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/node/mail"
)

// Each message to another node has an ID, by which that node knows it again after a lost reply. A long transfer also asks the node to
// keep what has arrived, and goes on from there over a new connection. smtpd/checkpoint.go has the protocol.

const (
	// fruitlessTries is how many connections in a row may break before the node has more of a message.
	fruitlessTries = 3
	// untriedFor is the age up to which no node can have a part of a message that is worth a round trip.
	untriedFor = time.Second
)

// interruption is the state of a delivery whose long transfer has broken off.
type interruption struct {
	outcome mail.Outcome
	offset  int64 // from which the transfer last went on
	tries   int   // connections since that offset has grown
	losses  int   // how often it has fallen, because the node had lost its part
}

func (i *interruption) goesOnAt(offset int64) {
	if offset > i.offset {
		i.tries = 0
	} else if offset < i.offset {
		i.losses++
	}
	i.offset = offset
}

// appendTransferID names this node's stored copy of a message, and the exit that was chosen for it. Mail that turns back or is sent
// again is another copy. The ID needs no memory, so it also holds after a restart of this node.
func (s *session) appendTransferID(b []byte, f *flight) []byte {
	env := f.d.t.Envelope
	name := append(append(make([]byte, 0, 64), env.ID[:]...), s.peer.hop.Travel[:]...)
	name = binary.BigEndian.AppendUint64(name, uint64(env.Received.UnixMilli()))
	sum := sha256.Sum256(binary.BigEndian.AppendUint64(name, uint64(f.size)))
	return base64.RawURLEncoding.AppendEncode(append(b, " XTRANSID="...), sum[:18])
}

func (p *peer) takesCheckpoints() bool { return p.node && p.ext.checkpoint }

// appendCheckpoint adds to a group of commands what lets a long transfer go on after a break. If the node may have a part already, the group
// is sent, and the part is skipped in content. It returns the group that BDAT must end, and false if no content is to follow.
func (s *session) appendCheckpoint(b []byte, f *flight, content io.Reader) ([]byte, bool) {
	b = append(b, "XCHECKPOINT\r\n"...)
	s.step(f, stepCheckpoint, 0, int64(len(b)))
	s.mu.Lock()
	first := f.d.interrupted == nil
	s.mu.Unlock()
	if first && time.Since(f.d.t.Envelope.Received).Abs() < untriedFor {
		return b, true
	}
	if !s.wantsContent(f, b) {
		return nil, false
	}
	s.mu.Lock()
	f.offset = f.kept
	if i := f.d.interrupted; i != nil {
		i.goesOnAt(f.offset)
	}
	s.mu.Unlock()
	b = s.scratch[:0]
	if f.kept == 0 {
		return b, true
	}
	digest, err := digestOf(f.plan.content)
	if err == nil {
		_, err = io.CopyN(io.Discard, content, f.kept)
	}
	if !s.copied(f, nil, err) {
		return nil, false
	}
	s.agent.log.Info("transfer_resumed", zap.Stringer("id", f.d.t.Envelope.ID), zap.String("next_hop", s.peer.hop.Name),
		zap.Int64("offset", f.offset), zap.Int64("size", f.size))
	b = fmt.Appendf(b, "XCHECKPOINT %d %x\r\n", f.offset, digest)
	s.step(f, stepResume, 0, int64(len(b)))
	return b, true
}

func digestOf(c mail.Content) ([]byte, error) {
	r, err := c.Open()
	if err != nil {
		return nil, err
	}
	defer func() { _ = r.Close() }()
	h := sha256.New()
	_, err = io.Copy(h, r)
	return h.Sum(nil), err
}

// takeCheckpoint reads the offset from the reply to XCHECKPOINT. After any other reply, all of the content is sent. mu is held.
func takeCheckpoint(f *flight, r *reply) {
	if n, err := strconv.ParseInt(firstWord(r), 10, 64); r.code == 250 && err == nil && n > 0 && n <= f.size {
		f.kept = n
	}
}

// goesOnAfter reports whether the mail in flight is carried over to a new connection, because a long transfer can go on there. A
// node that has gone silent is left to the scheduler. mu is held.
func (s *session) goesOnAfter(err error, o mail.Outcome) bool {
	if s.failed != nil || len(s.unconfirmed) > 0 || len(s.flights) == 0 || !s.flights[0].resumable {
		return false
	}
	if o.Status != mail.StatusDropped || errors.Is(err, os.ErrDeadlineExceeded) {
		return false
	}
	f := s.flights[0]
	if f.d.interrupted == nil {
		f.d.interrupted = &interruption{offset: f.offset}
	}
	i := f.d.interrupted
	i.tries++
	if max(i.tries, i.losses) > fruitlessTries {
		return false
	}
	i.outcome = o
	i.outcome.Remote, i.outcome.Unanswered = s.peer.remote, f.end != 0
	s.agent.log.Info("connection_lost", zap.String("next_hop", s.peer.hop.Name), zap.String("remote", s.peer.remote),
		zap.Int("transactions", s.taken), zap.Int("finished", s.finished), zap.String("reason", o.Text))
	return true
}

// outcomeWithout returns the outcome of a carried delivery for which no connection has opened. The break counts against a message that
// the node had no part of, because that message may be what brings the node down.
func (d *delivery) outcomeWithout(connection mail.Outcome) mail.Outcome {
	if i := d.interrupted; i != nil && i.offset == 0 {
		return i.outcome
	}
	return connection
}
