package vserver

import (
	"cmp"
	"io"

	"github.com/postroad/postroad/node/mail"
)

// Batch gathers messages and stores them with one sync. Its errors are answered like those of a [Submitter].
type Batch interface {
	// Add is Submit. If held is true, the message is durable only after Commit.
	Add(s *mail.Submission, content io.Reader) (held bool, err error)
	// Commit stores all held messages, or none.
	Commit() error
	Discard()
}

// submit stores a message, or holds it for Commit if it is from a node: only nodes pipeline whole
// transactions. A protocol log would record the 250 before it is certain.
func (s *session) submit(sub *mail.Submission, content io.Reader) (err error) {
	if q := s.conn.Request(); q != nil {
		sub.ID = cmp.Or(sub.ID, newID())
		sub.Notes = append(sub.Notes, q.Notes(sub.ID)...)
	}
	if !s.client.isNode || s.v.deps.NewBatch == nil || s.v.protocolLog.Load() != nil {
		return s.v.deps.Submitter.Submit(sub, content)
	}
	if s.batch == nil {
		s.batch = s.v.deps.NewBatch()
	}
	s.batched, err = s.batch.Add(sub, content)
	return err
}

func (s *session) Holds() bool { return s.batched }

func (s *session) Commit() error {
	if err := s.batch.Commit(); err != nil {
		return s.v.refuse(s.log, "smtp_message_refused", submitDenial(err))
	}
	return nil
}
