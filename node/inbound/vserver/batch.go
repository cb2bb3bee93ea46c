package vserver

import (
	"cmp"
	"io"

	"github.com/postroad/postroad/node/mail"
)

// This file hands accepted messages to the spool. Another node of the cluster may pipeline several whole transactions.
// Its messages are gathered in a batch and stored with one sync, and the protocol engine holds back their replies until
// Commit has succeeded.

// Batch gathers messages and stores them with one sync. Its errors are answered like those of a [Submitter].
type Batch interface {
	// Add takes a message as Submitter.Submit does. If held is true, the message is durable only after Commit.
	Add(s *mail.Submission, content io.Reader) (held bool, err error)
	// Commit stores all held messages, or none.
	Commit() error
	// Discard drops the messages that have not been committed.
	Discard()
}

// submit stores a message, or adds it to the batch if the client is a node. No batch is used while a protocol log is
// written, because that log would record the 250 before it is certain. A request of the mail API adds its own notes,
// which are stored together with the message.
func (s *session) submit(sub *mail.Submission, content io.Reader) (err error) {
	if q := s.conn.Request(); q != nil {
		sub.ID = cmp.Or(sub.ID, q.ID)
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

// Holds tells the protocol engine whether the last message waits in the batch, so that its reply must wait for Commit.
func (s *session) Holds() bool { return s.batched }

// Commit stores the batch. Its error is the reply to every message in the batch.
func (s *session) Commit() error {
	err := s.batch.Commit()
	s.endHeldTransfers(err == nil)
	if err != nil {
		return s.v.refuse(s.log, "smtp_message_refused", submitDenial(err))
	}
	return nil
}
