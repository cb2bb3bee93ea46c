package vserver

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"syscall"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/draft"
	"github.com/postroad/postroad/node/mail/header"
)

// contentStep judges a whole message, and may change it and its envelope. An error refuses it.
type contentStep func(*mail.Submission, *draft.Draft) error

// runContentSteps holds the whole message until all steps have seen it. The caller closes the draft.
func (s *session) runContentSteps(steps []contentStep, sub *mail.Submission, content io.Reader) (*draft.Draft, error) {
	d, err := draft.Read(content, s.v.deps.Data)
	if err != nil {
		return nil, draftDenial(err)
	}
	if d.Header.Size() > header.MaxSize {
		d.Close()
		return nil, draftDenial(header.ErrTooLarge)
	}
	for _, step := range steps {
		if err := step(sub, d); err != nil {
			d.Close()
			return nil, err
		}
	}
	return d, nil
}

// draftDenial gives an error of draft.Read the reply that the Submitter has for the same trouble.
// Errors of the content stay as they are: the engine knows their replies.
func draftDenial(err error) error {
	var d *denial
	switch {
	case errors.Is(err, header.ErrTooLarge):
		d = deny(reasonContent, 552, mail.StatusTooLarge, "Message header is larger than %d octets", header.MaxSize)
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		d = deny(reasonContent, 452, mail.StatusSystemFull, "Insufficient system storage")
	case errors.As(err, new(*fs.PathError)):
		d = deny(reasonContent, 451, mail.Status{Class: 4, Subject: 3}, "Message could not be stored, try again later")
	default:
		return err
	}
	d.cause = err
	return d
}

// applyDirectoryNames puts primary addresses and display names into a message that is held for checks.
func (s *session) applyDirectoryNames(_ *mail.Submission, d *draft.Draft) (err error) {
	if r := s.rules(); s.usesPrimary || r.displayNames.appliesTo(s.client, s.trusted) {
		d.Header, _, err = header.Read(s.withDirectoryNames(r, bytes.NewReader(append(d.Header.Bytes(), "\r\n"...))))
	}
	return err
}
