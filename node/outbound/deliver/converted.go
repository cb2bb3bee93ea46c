package deliver

import (
	"errors"
	"io"
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/recode"
)

// converted is a message that is re-encoded while it is read, for a host that lacks 8BITMIME, BINARYMIME
// or SMTPUTF8.
type converted struct {
	mail.Content
	plan *recode.Plan
}

func (c converted) Open() (io.ReadCloser, error) {
	rc, err := c.Content.Open()
	if err != nil {
		return nil, err
	}
	return struct {
		io.Reader
		io.Closer
	}{c.plan.Reader(rc), rc}, nil
}

func (c converted) Size() int64 { return c.plan.Size }

func cannotConvert(form recode.Form) string {
	return "the next host takes " + form.String() + " content only, and the content "
}

// convert brings the content into a form that the peer takes (RFC 6152 section
// 3, RFC 3030 section 3), or refuses the transaction. It returns an error only
// when the content cannot be read.
func (p *plan) convert(form recode.Form) error {
	r, err := recode.Survey(p.content.Open, form)
	var no *recode.Refusal
	switch {
	case errors.As(err, &no):
		p.refuse(statusConversion, cannotConvert(form)+no.Reason)
		return nil
	case err != nil:
		return err
	}
	if r.Changed {
		p.content, p.recoded = converted{p.content, r}, r
	}
	return nil
}

// unpack replaces winmail.dat by ordinary attachments if the domain of any target asks for that. The
// targets of a transaction share one copy, and Outlook reads ordinary attachments too.
func (p *plan) unpack(set *Settings) error {
	if set.UnpackTNEF == nil || !slices.ContainsFunc(p.targets, func(to mail.Target) bool { return set.UnpackTNEF(to.Address.Domain) }) {
		return nil
	}
	u, err := recode.Unpack(p.content)
	if err != nil {
		return err
	}
	if u.Parts > 0 {
		p.content, p.unpacked, p.remark = u, true, "winmail.dat was unpacked"
	}
	if u.Kept != "" {
		p.remark = "winmail.dat was not unpacked: " + u.Kept
	}
	return nil
}
