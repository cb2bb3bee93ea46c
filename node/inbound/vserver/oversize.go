package vserver

import (
	"cmp"
	"io"

	"github.com/postroad/postroad/node/mail"
)

// oversizeGuard refuses a message at its end if it is too large for the way of every recipient.
// Printers declare no SIZE, so RCPT could not tell. If one recipient can get the message, it is
// accepted, because SMTP has a single reply for all of them.
type oversizeGuard struct {
	content    io.Reader
	precheck   Precheck
	recipients []mail.Address // as the rewrite rules will have them
	size       int64
}

// wrap returns the content of a transaction, which ends with the refusal if there is one.
func (g *oversizeGuard) wrap(content io.Reader, f Precheck) io.Reader {
	if f == nil {
		return content
	}
	g.content, g.precheck, g.size = content, f, 0
	return g
}

func (g *oversizeGuard) Read(p []byte) (int, error) {
	n, err := g.content.Read(p)
	if g.size += int64(n); err == io.EOF {
		err = cmp.Or(g.refusal(), io.EOF)
	}
	return n, err
}

// WriteTo implements io.WriterTo, so that the content goes from the receive buffer to the spool without a copy.
func (g *oversizeGuard) WriteTo(w io.Writer) (int64, error) {
	n, err := io.Copy(w, g.content)
	if g.size += n; err != nil {
		return n, err
	}
	return n, g.refusal()
}

// refusal judges the size of the whole content.
func (g *oversizeGuard) refusal() (err error) {
	if g.size <= mail.SizeAlwaysTaken {
		return nil
	}
	for _, to := range g.recipients {
		o := g.precheck.Oversize(to, g.size)
		if o == nil {
			return nil
		}
		err = bySetting(settingPrecheck, denyByPrecheck(*o))
	}
	return err
}
