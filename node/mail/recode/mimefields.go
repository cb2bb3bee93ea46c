package recode

import (
	"cmp"
	"io"
	"slices"
	"strings"

	"github.com/postroad/postroad/internal/lazyregexp"
	"github.com/postroad/postroad/node/mail/header"
)

// MIMEFields calls each with the lines that Postfix shows to mime_header_checks: all header fields of the parts, and
// the fields of MIME in the message and in attached messages. A message beyond the bounds of this package is an error.
func MIMEFields(message io.Reader, each func(line string)) error {
	return walkLax(message, &fieldCollector{each: each})
}

// walkLax gives h a whole message, including the parts behind a malformed Content-Type.
func walkLax(message io.Reader, h handler) error {
	w := newWalker(message, h, false)
	for w.lax = true; ; {
		if err := w.step(); err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
	}
}

// IsMIMEField says whether MIME defines a header field (RFC 2045 and 2183).
func IsMIMEField(name string) bool {
	return slices.Contains([]string{"mime-version", "content-type", "content-transfer-encoding", "content-disposition", "content-description", "content-id"},
		strings.ToLower(name))
}

type fieldCollector struct {
	each func(string)
	size int
}

func (c *fieldCollector) header(e *entity) error {
	for raw := range fields(e.raw) {
		if f := header.RawField(raw); !e.top || IsMIMEField(f.Name()) {
			c.each(f.Line())
			c.size += len(raw)
		}
	}
	if c.size > maxHeader {
		return refuse("the headers of the message's parts are too long")
	}
	return nil
}

func (*fieldCollector) body([]byte, bool) error   { return nil }
func (*fieldCollector) end(bool) error            { return nil }
func (*fieldCollector) frame([]byte) error        { return nil }
func (*fieldCollector) filler([]byte, bool) error { return nil }

var anyBoundary = lazyregexp.New(`(?is)^content-type\s*:\s*multipart/.*?\bboundary\s*=\s*(?:"([^"]+)"|([^\s;]+))`)

// guessBoundary keeps a malformed Content-Type from hiding attachments.
func (e *entity) guessBoundary() {
	for f := range fields(e.raw) {
		if m := anyBoundary().FindSubmatch(f); m != nil {
			e.kind = multipart
			e.boundary = cmp.Or(string(m[1]), string(m[2]))
			return
		}
	}
}
