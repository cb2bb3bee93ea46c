package submit

import (
	"io"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/spool"
)

// Batch gathers messages and accepts them with one sync. It belongs to one goroutine.
type Batch struct {
	t         *Submitter
	incoming  []spool.Incoming
	envelopes []*mail.Envelope
}

// NewBatch begins an empty batch. It can be used again after Commit and Discard.
func (t *Submitter) NewBatch() *Batch { return &Batch{t: t} }

// Add is [Submitter.Submit] without the accepting, if held is true. A message that has to be split
// is accepted at once.
func (b *Batch) Add(s *mail.Submission, content io.Reader) (held bool, err error) {
	if ready, waiting := b.t.divide(s.Envelope.Recipients); len(ready) > 0 && len(waiting) > 0 {
		return false, b.t.split(s, content, ready, waiting)
	}
	in, err := b.t.Prepare(s, content)
	if err != nil {
		return false, err
	}
	b.incoming = append(b.incoming, in)
	b.envelopes = append(b.envelopes, s.Envelope)
	return true, nil
}

// Commit accepts and announces all held messages, or none of them.
func (b *Batch) Commit() error {
	defer b.Discard()
	if err := b.t.c.Store.Accept(b.incoming...); err != nil {
		return storage(err)
	}
	for _, e := range b.envelopes {
		b.t.Announce(e)
	}
	return nil
}

// Discard drops the held messages.
func (b *Batch) Discard() {
	for _, in := range b.incoming {
		in.Body.Discard()
	}
	b.incoming, b.envelopes = nil, nil
}
