// Package oneshot sends one message without the spool and the queues. Nothing is stored, so nothing is retried, rerouted or bounced.
package oneshot

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"time"

	"github.com/postroad/postroad/node/mail"
)

// Send offers a transaction to serve, which is the life of one connection. It returns an outcome for each target, or the reason
// why the connection has not taken the transaction.
func Send(t *mail.Transaction, serve func(mail.Feed) error) ([]mail.Outcome, error) {
	f := &feed{next: t, done: make(chan []mail.Outcome, 1)}
	err := serve(f)
	if len(f.done) == 0 {
		return nil, cmp.Or(err, errors.New("the connection ended before the message was sent"))
	}
	return <-f.done, nil
}

// Content is a message in memory.
type Content []byte

// Open returns a reader of the message.
func (c Content) Open() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(c)), nil }

// Size returns the length of the message.
func (c Content) Size() int64 { return int64(len(c)) }

type feed struct {
	next *mail.Transaction
	done chan []mail.Outcome
}

func (f *feed) Next() (t *mail.Transaction) {
	t = f.next
	f.next = nil
	return t
}

func (f *feed) Wait(time.Duration) bool                           { return f.next != nil }
func (f *feed) Done(_ *mail.Transaction, outcomes []mail.Outcome) { f.done <- outcomes }
