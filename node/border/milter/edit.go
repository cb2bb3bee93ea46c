package milter

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	gomilter "github.com/d--j/go-milter"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/draft"
	"github.com/postroad/postroad/node/mail/header"
)

// maxGrowth is how much larger than twice the message a replaced body may be.
const maxGrowth = 64 << 20

// Message is what filters judge and change.
type Message struct {
	From       mail.Address
	Recipients []mail.Recipient
	Draft      *draft.Draft
	// Above is how many fields stay above our Received field. Filters do not see that one, but it
	// counts where they insert. Negative: none is to come.
	Above int
	// Binary says that the body has no lines (BINARYMIME).
	Binary bool
	// Folder takes a large new body.
	Folder string
	// Check says why a recipient cannot be added; nil: any address can.
	Check func(mail.Address) error
}

// edit collects the changes of one filter, so that all are made or none.
type edit struct {
	c            *Config
	m            *Message
	leadingSpace bool // values come with what follows the colon

	fields     []*header.RawField            // from the top; nil is our Received field
	named      map[string][]*header.RawField // in the order in which the filter met them; "" is a deleted one
	from       mail.Address
	recipients []mail.Recipient
	wanted     map[string]bool // by the keys of recipients; false: removed
	body       newBody
	quarantine string
}

func newEdit(c *Config, m *Message, leadingSpace bool) *edit {
	return &edit{c: c, m: m, leadingSpace: leadingSpace, body: newBody{m: m, left: 2*m.Draft.Size() + maxGrowth, last: '\n'}}
}

// close gives up the body that the message does not have.
func (e *edit) close() {
	if e.body.to != nil {
		e.body.to.Close()
	}
}

func (e *edit) apply(changes []gomilter.ModifyAction) error {
	e.load()
	for _, c := range changes {
		if err := e.change(c); err != nil {
			return err
		}
	}
	if err := e.body.end(); err != nil {
		return err
	}
	e.store()
	return nil
}

func (e *edit) load() {
	e.named = map[string][]*header.RawField{}
	e.wanted = map[string]bool{}
	for _, f := range e.m.Draft.Header {
		e.insert(len(e.fields), f)
	}
	if e.m.Above >= 0 {
		e.fields = slices.Insert(e.fields, min(e.m.Above, len(e.fields)), nil)
	}
	e.from = e.m.From
	e.recipients = slices.Clone(e.m.Recipients)
	for _, r := range e.recipients {
		e.wanted[r.Address.Key()] = true
	}
}

func (e *edit) store() {
	m := e.m
	d := e.m.Draft
	d.Header = make(header.Fields, 0, len(e.fields))
	for i, f := range e.fields {
		if f == nil {
			m.Above = i
		} else {
			d.Header = append(d.Header, *f)
		}
	}
	m.From = e.from
	m.Recipients = slices.DeleteFunc(e.recipients, func(r mail.Recipient) bool { return !e.wanted[r.Address.Key()] })
	if e.body.to != nil {
		d.Body, e.body.to = e.body.to, d.Body
	}
}

func (e *edit) change(c gomilter.ModifyAction) (err error) {
	switch c.Type {
	case gomilter.ActionAddHeader, gomilter.ActionInsertHeader, gomilter.ActionChangeHeader:
		return e.changeHeader(c)
	case gomilter.ActionQuarantine:
		e.quarantine = cmp.Or(oneLine(c.Reason), "no reason given")
	case gomilter.ActionChangeFrom:
		e.from = (mail.Address{})
		if bare(c.From) != "" {
			if e.from, err = parseAddress(c.From, e.c.Sender); err != nil {
				return fmt.Errorf("it sets a bad sender: %w", err)
			}
		}
	case gomilter.ActionAddRcpt:
		if err := e.addRecipient(c.Rcpt, c.RcptArgs); err != nil {
			return fmt.Errorf("it adds a bad recipient: %w", err)
		}
	case gomilter.ActionDelRcpt:
		if a, err := e.parseRecipient(c.Rcpt); err == nil && e.wanted[a.Key()] {
			e.wanted[a.Key()] = false
		}
	}
	return nil
}

func bare(path string) string { return gomilter.RemoveAngle(strings.TrimSpace(path)) }

// parseAddress takes a name without a domain too, as Postfix and Sendmail do.
func parseAddress(path string, qualify func(name string) mail.Address) (mail.Address, error) {
	if a, err := mail.ParseAddress(bare(path) + "@localhost"); err == nil {
		return qualify(a.Local), nil
	}
	return mail.ParseAddress(bare(path))
}

func (e *edit) parseRecipient(path string) (mail.Address, error) {
	if strings.EqualFold(bare(path), "postmaster") {
		return mail.Address{Local: bare(path)}, nil
	}
	return parseAddress(path, e.c.Recipient)
}

func (e *edit) addRecipient(path, parameters string) (err error) {
	var r mail.Recipient
	if r.Address, err = e.parseRecipient(path); err != nil {
		return err
	}
	for p := range strings.FieldsSeq(parameters) {
		switch key, value, _ := strings.Cut(p, "="); strings.ToUpper(key) {
		case "NOTIFY":
			r.Notify, err = mail.ParseNotify(value)
		case "ORCPT":
			r.Original = value
			_, _, err = mail.ParseOriginal(value)
		}
		if err != nil {
			return err
		}
	}
	if _, known := e.wanted[r.Address.Key()]; !known {
		if e.m.Check != nil {
			err = e.m.Check(r.Address)
		}
		e.recipients = append(e.recipients, r)
	}
	e.wanted[r.Address.Key()] = true
	return err
}

func (e *edit) changeHeader(c gomilter.ModifyAction) error {
	if name, _, ok := header.Field([]byte(c.HeaderName + ":")); !ok || string(name) != c.HeaderName {
		return fmt.Errorf("it gives a header field the name %q", c.HeaderName)
	}
	field := e.field(c.HeaderName, c.HeaderValue)
	at := len(e.fields)
	index := int(min(c.HeaderIndex, 1<<30))
	switch c.Type {
	case gomilter.ActionInsertHeader:
		at = min(at, index)
	case gomilter.ActionChangeHeader:
		switch old := e.find(c.HeaderName, index); {
		case old != nil && c.HeaderValue == "":
			i := slices.Index(e.fields, old)
			*old = ""
			e.fields = slices.Delete(e.fields, i, i+1)
			return nil
		case old != nil:
			*old = field
			return nil
		case c.HeaderValue == "":
			return nil
		}
	}
	e.insert(at, field)
	return nil
}

func (e *edit) insert(at int, f header.RawField) {
	name := strings.ToLower(f.Name())
	e.fields = slices.Insert(e.fields, at, &f)
	e.named[name] = append(e.named[name], &f)
}

// find is the nth field of a name, from 1, as the filter saw them: OpenDKIM deletes forged results
// as 1, 2, 3. A filter that names a deleted one again counts as Postfix does, without those.
func (e *edit) find(name string, n int) *header.RawField {
	all := e.named[strings.ToLower(name)]
	if n <= len(all) && *all[n-1] != "" {
		return all[n-1]
	}
	for _, f := range all {
		if *f != "" {
			if n--; n == 0 {
				return f
			}
		}
	}
	return nil
}

// field writes exactly one field, whatever line ends the value has.
func (e *edit) field(name, value string) header.RawField {
	if !e.leadingSpace {
		value = " " + value
	}
	var b strings.Builder
	b.WriteString(name + ":")
	for i, line := range strings.Split(value, "\n") {
		line = strings.ReplaceAll(strings.TrimSuffix(line, "\r"), "\r", " ")
		if i > 0 && strings.Trim(line, " \t") == "" {
			continue
		}
		if i > 0 && line[0] != ' ' && line[0] != '\t' {
			b.WriteByte('\t')
		}
		b.WriteString(line + "\r\n")
	}
	return header.RawField(b.String())
}

// newBody takes a replaced body. Filters end lines as they like, and the next host takes only CRLF
// and no NUL.
type newBody struct {
	m       *Message
	to      *draft.Body // nil: none has come
	left    int64
	last    byte
	scratch []byte
}

func (b *newBody) Write(p []byte) (int, error) {
	if b.left -= int64(len(p)); b.left < 0 {
		return 0, errors.New("the body that it sends is too large")
	}
	if b.to == nil {
		b.to = draft.NewBody(b.m.Folder)
	}
	out := p
	if !b.m.Binary {
		out = b.scratch[:0]
		for _, c := range p {
			switch {
			case c == 0:
				continue
			case c == '\r', c == '\n' && b.last != '\r':
				out = append(out, '\r', '\n')
			case c != '\n':
				out = append(out, c)
			}
			b.last = c
		}
		b.scratch = out
	}
	if _, err := b.to.Write(out); err != nil {
		return 0, localError{err}
	}
	return len(p), nil
}

// end completes the last line.
func (b *newBody) end() (err error) {
	if b.last != '\n' {
		_, err = b.Write([]byte{'\n'})
	}
	return err
}
