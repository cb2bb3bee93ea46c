package deliver

import "github.com/postroad/postroad/node/mail"

// Outgoing is the copy of a message that one host gets.
type Outgoing struct {
	From mail.Address
	// Targets are those of the transaction, in their order.
	Targets []mail.Target
	Content mail.Content
	// Mailbox is the author as whom the connector's sender policy permits sending. It is zero if there is none.
	Mailbox mail.Address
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
	return err
}
