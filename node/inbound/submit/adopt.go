package submit

import (
	"fmt"
	"io"
	"strings"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/spool"
)

// Adopt is Prepare for a message that another node has accepted, and this one takes over. It has
// had its 250, so no limit refuses it. Its content gets a Received field with a comment, and
// without this node's mark: if it passes here later, that is no return.
func (t *Submitter) Adopt(e *mail.Envelope, by, comment string, content io.Reader) (spool.Incoming, error) {
	if n := len(e.Visited); n > 0 && e.Visited[n-1] != t.group() {
		e.Visited = nil // no route has led here, and the best from here may lead through those
	}
	t.name(e, mail.ID{})
	e.Hops = e.Hops + 1
	e.Returns = 0
	e.TakenOver = true
	trace := fmt.Sprintf("Received: by %s id %s\r\n\t(%s);\r\n\t%s\r\n", by, e.ID, commentText(comment), e.Received.Format(dateTime))
	body := t.c.Store.NewBody()
	_, err := io.WriteString(body, trace)
	if err == nil {
		_, err = io.Copy(body, content)
	}
	if err != nil {
		body.Discard()
		return spool.Incoming{}, err
	}
	return incoming(e, body), nil
}

// maxComment keeps its line well below 998 octets.
const maxComment = 500

// commentText leaves ctext and spaces (RFC 5322 section 3.2.2), and no semicolon, at which
// readers look for the date.
func commentText(s string) string {
	s = strings.Map(func(r rune) rune {
		if r < ' ' || r > '~' || strings.ContainsRune(`()\;`, r) {
			return '_'
		}
		return r
	}, s)
	return s[:min(len(s), maxComment)]
}
