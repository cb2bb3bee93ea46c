package queue

import (
	"io"
	"strings"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/header"
	"github.com/postroad/postroad/store/spool"
)

// details answers a filter's questions about a message beyond its envelope. All rules and recipients of the message share
// one, within one goroutine. It reads the disk, so it must not be used under the dispatcher's lock.
type details struct {
	c  *Config
	id mail.ID
	// content is set for a message that is not in the spool.
	content io.Reader
	// quick makes a header search give up with errSlow after quickSteps.
	quick bool
	steps int

	matcher *header.Matcher // nil until the header was asked for
	err     error           // why the header could not be read
}

func (d *details) JudgeHeader(c filter.Compare) filter.Verdict {
	if d == nil {
		return filter.Unknown
	}
	if d.matcher == nil && d.err == nil {
		d.err = d.read()
	}
	if d.err != nil {
		return filter.Unknown
	}
	if d.steps += d.matcher.Steps(c); d.quick && d.steps > quickSteps {
		d.err = errSlow
		return filter.Unknown
	}
	return d.matcher.Judge(c)
}

func (d *details) read() error {
	content := d.content
	if content == nil {
		body, err := d.c.Store.OpenBody(spool.ID(d.id))
		if err != nil {
			return err
		}
		defer body.Close()
		content = body
	}
	fields, _, err := header.Read(content)
	d.matcher = header.NewMatcher(fields)
	return err
}

// source returns a filter field about the origin of a message. A value that an older node has dropped is unknown, not empty.
// Otherwise "virtualserver != X" would send mail to a scanner again and again.
func (d *details) source(f filter.Field, e *mail.Envelope) ([]string, bool) {
	from := e.Source()
	known := from != mail.Source{} || e.Local || e.System
	switch {
	case f == filter.Client:
		return []string{from.Client}, known
	case f == filter.Submitter:
		return []string{e.Submitter()}, known || e.Authenticated()
	case f == filter.Authentication:
		return append(strings.Fields(e.Authentication), e.Authentication), known
	case d == nil || d.c.VirtualServer == nil:
		return nil, false
	}
	return []string{d.c.VirtualServer(from.VirtualServer)}, known
}

// addressees returns the filter field addressee. A lookup that fails counts like a header that cannot
// be read, so that a new message does not slip past a rule.
func (d *details) addressees(recipients []string) (values []string, known bool) {
	if d == nil || d.c.Addressee == nil {
		return nil, false
	}
	for _, text := range recipients {
		a, err := mail.ParseAddress(text)
		if err != nil { // an address of another type than SMTP
			values = append(values, text)
			continue
		}
		more, err := d.c.Addressee(a)
		if err != nil {
			d.err = err
			return nil, false
		}
		values = append(values, more...)
	}
	return values, true
}
