package vserver

import (
	"cmp"
	"io"

	"github.com/postroad/postroad/node/mail"
)

// oversizeGuard is a reader of a message's content that ends with a refusal, in place of io.EOF, if the message is too
// large to reach any of its recipients. Printers declare no SIZE, so RCPT could not tell. If one recipient can get the
// message, it is accepted, because SMTP has a single reply for all of them.
type oversizeGuard struct {
	content io.Reader
	// precheck knows the size limits on the way to each recipient.
	precheck Precheck
	// recipients are the accepted recipients, as rewrite rules will leave them.
	recipients []mail.Address
	// size counts the octets that were read.
	size int64
	// grown says that the content has fields that we have added, because a scanner returns it.
	grown bool
}

// wrap returns the guard as the reader of content, or content itself if the transaction has no precheck.
func (g *oversizeGuard) wrap(content io.Reader, f Precheck) io.Reader {
	if f == nil {
		return content
	}
	g.content = content
	g.precheck = f
	g.size = 0
	return g
}

// Read implements io.Reader.
func (g *oversizeGuard) Read(p []byte) (int, error) {
	n, err := g.content.Read(p)
	g.size += int64(n)
	if err == io.EOF {
		err = cmp.Or(g.refusal(), io.EOF)
	}
	return n, err
}

// WriteTo implements io.WriterTo, so that the content goes from the receive buffer to the spool without a copy.
func (g *oversizeGuard) WriteTo(w io.Writer) (int64, error) {
	n, err := io.Copy(w, g.content)
	g.size += n
	if err != nil {
		return n, err
	}
	return n, g.refusal()
}

// refusal is called at the end of the content. It returns nil if some recipient can get a message of this size, and
// otherwise the refusal for the last recipient.
func (g *oversizeGuard) refusal() (err error) {
	size := g.size
	if g.grown { // The queue judges a message that is too large by less than this room.
		size -= mail.WithRoomToGrow(size) - size
	}
	for _, to := range g.recipients {
		o := g.precheck.Oversize(to, size)
		if o == nil {
			return nil
		}
		err = bySetting(settingPrecheck, denyByPrecheck(*o))
	}
	return err
}
