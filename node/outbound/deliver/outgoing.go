package deliver

import (
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/header"
)

// Outgoing is the copy of a message that one host gets.
type Outgoing struct {
	From mail.Address
	// Targets are those of the transaction, in their order.
	Targets []mail.Target
	Content mail.Content
	// Mailbox is the author as whom the connector's sender policy permits sending. It is zero if there is none.
	Mailbox mail.Address
	// Report is the envelope of our own report, if that has replaced the message in Content.
	Report *mail.Envelope
}

// depart rewrites the addresses of the copy for an outside host: first by SRS or the masquerade, then by
// the rewrite rules.
func (p *plan) depart(t *mail.Transaction, set *Settings) (err error) {
	env := t.Envelope
	if set.ReversePath != nil {
		p.from = set.ReversePath(t)
	}
	if p.from == env.From && set.Masquerade.hides(env.From) { // unless SRS has replaced the sender
		p.from.Domain = set.Masquerade.Domain
		if p.content, err = set.Masquerade.apply(p.content); err != nil {
			return err
		}
	}
	if set.Rewrite == nil {
		return nil
	}
	out, err := set.Rewrite(env, Outgoing{From: p.from, Targets: p.targets, Content: p.content})
	p.from = out.From
	p.mailbox = out.Mailbox
	p.targets = out.Targets
	p.content = out.Content
	p.report = out.Report
	return err
}

// markProtected puts the [mail.ProtectedField] first in the header. A node learns the same from the passport.
func (p *plan) markProtected(env *mail.Envelope, to *receiver) error {
	if to.set.Protected == nil || to.node {
		return nil
	}
	value := to.set.Protected(env)
	if value == "" {
		return nil
	}
	fields, err := header.Of(p.content)
	if err == nil {
		p.content, err = header.Replace(p.content, slices.Insert(fields, 0, header.RawField(mail.ProtectedField+": "+value+"\r\n")))
	}
	return err
}
