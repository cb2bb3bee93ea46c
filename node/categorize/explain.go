package categorize

import (
	"fmt"
	"strings"

	"github.com/postroad/postroad/node/mail"
)

// Explanation is how one address is resolved, for `route explain`.
type Explanation struct {
	// Lines are the steps in words, in order: "alice@example.test is mailbox
	// alice on server paris-1".
	Lines []string
	// Messages are the message itself, and then the copy for each list.
	Messages []Message
	// Restricted: it matters who the sender is.
	Restricted bool
}

// Message is an envelope with what becomes of its recipients.
type Message struct {
	Envelope *mail.Envelope
	Result
}

// Question describes the message that an explanation is for.
type Question struct {
	// Envelope has at most one recipient, which tells what the address was before rewriting.
	Envelope mail.Envelope
	// Anybody: the sender is not given. It is one who may write to all, and whom no list of a
	// connector names.
	Anybody bool
	// Trusted: the client is not given. It is taken to be one that may use a reserved connector.
	Trusted bool
}

// Explain resolves one address as Resolve would, and says why. The address may
// be of any type, "X400:c=us;...". The error is Resolve's, or says that the
// address cannot be read; Lines has the steps up to it.
func (c *Categorizer) Explain(address string, q Question) (x Explanation, err error) {
	env, given := &q.Envelope, q.Envelope.Recipients
	env.Recipients = make([]mail.Recipient, 1)
	copy(env.Recipients, given)
	r := newRun(c, env)
	r.say = func(format string, args ...any) { x.Lines = append(x.Lines, fmt.Sprintf(format, args...)) }
	r.anybody, r.trusted = q.Anybody, q.Trusted
	if err := r.begin(); err != nil {
		return x, err
	}
	if most := r.author.limits.GetMaxSendSize(); most > 0 {
		r.tell("the sender may send messages of up to %d bytes", most)
	}
	if most := r.author.maxRecipients(r.conf); most > 0 {
		r.tell("the sender may write to %d recipients at a time", most)
	}
	if err := r.explained(address); err != nil {
		return x, err
	}
	if err := r.finish(); err != nil {
		return x, err
	}
	r.Shared = r.shared()
	x.Restricted = r.restricted || r.author.limits != nil
	x.Messages = []Message{{env, r.Result}}
	for _, list := range r.Copies {
		if q.Anybody {
			list.Author = mail.Address{Local: "anybody", Domain: "invalid"} // a copy is known by having an author
		}
		again := newRun(c, list)
		again.anybody, again.trusted = q.Anybody, q.Trusted
		if err := again.resolve(); err != nil {
			return x, err
		}
		x.Messages = append(x.Messages, Message{list, again.Result})
	}
	return x, nil
}

func (r *run) explained(address string) error {
	if typ, _ := mail.AddressType(address); typ != "SMTP" {
		return r.typed(address)
	}
	a, err := mail.ParseAddress(trimType(address))
	if strings.EqualFold(address, "postmaster") { // as RCPT takes it
		a = mail.Address{Local: address}
		err = nil
	}
	if err != nil {
		return err
	}
	r.env.Recipients[0].Address = a
	return r.recipient(0)
}

// typed resolves an address of another type than SMTP, which no RCPT holds but
// a recipient may have.
func (r *run) typed(address string) error {
	o, found, err := r.c.dir.Lookup(strings.ToLower(address))
	if err != nil {
		return err
	}
	if found {
		_, err = r.object(o, primary(o))
		return err
	}
	_, err = r.redirect(address, address, mail.Address{})
	return err
}
