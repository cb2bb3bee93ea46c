package vserver

import (
	"bytes"
	"io"
	"slices"

	"github.com/postroad/postroad/node/border/authenticate"
	"github.com/postroad/postroad/node/mail/header"
)

// This file removes Authentication-Results fields that falsely claim to be ours (RFC 8601 section 5) from mail that is
// not checked here. Most mail of users passes this way, so the body streams on to the spool.

// withoutForgedResults reads the header of content at once, and returns a reader of the message without such fields.
// A message that has none stays octet for octet.
func withoutForgedResults(content io.Reader, authservID string) (io.Reader, error) {
	var consumed bytes.Buffer
	source := &struct{ io.Reader }{io.TeeReader(content, &consumed)}
	fields, body, err := header.Read(source)
	if err != nil {
		return nil, draftDenial(err)
	}
	kept := authenticate.RemoveForged(slices.Clone(fields), authservID)
	if slices.Equal(kept, fields) {
		return rewritten{bytes.NewReader(consumed.Bytes()), content}, nil
	}
	source.Reader = content // body goes on reading from source, and must not be collected in memory.
	return rewritten{bytes.NewReader(append(kept.Bytes(), "\r\n"...)), body}, nil
}
