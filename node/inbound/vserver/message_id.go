package vserver

import (
	"bytes"
	"cmp"
	"io"
	"strings"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/header"
)

// noteMessageID puts the Message-ID into the envelope of a message that will not be stored, because tracking and
// webhooks find a message by it. It looks only at the beginning of the content, and returns a reader of the whole
// content.
func (s *session) noteMessageID(content io.Reader) (io.Reader, error) {
	start, err := io.ReadAll(io.LimitReader(content, header.SmallSize))
	if err != nil {
		return nil, err
	}
	if fields, _, err := header.Read(bytes.NewReader(start)); err == nil {
		s.env.MessageID = messageIDOf(fields)
	}
	return io.MultiReader(bytes.NewReader(start), content), nil
}

// messageIDOf returns the first Message-ID of a header without its angle brackets, or "". The sender has chosen that
// text, so it is cut to the length of a line and made safe to print.
func messageIDOf(h header.Fields) string {
	id, _, _ := strings.Cut(strings.TrimPrefix(cmp.Or(h.Values("Message-ID")...), "<"), ">")
	return string(mail.Visible([]byte(id[:min(len(id), 998)])))
}
