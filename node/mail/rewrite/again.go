package rewrite

import (
	"slices"

	"github.com/postroad/postroad/node/mail"
)

// Correction is what the present arrival rules make of a message that earlier rules have met.
type Correction struct {
	Result
	// Trail replaces that of the envelope.
	Trail string

	before []change // in the order of Result.Recipients
	traced bool     // before comes from a trail
	final  bool     // the recipients of the envelope have been resolved
}

// Again undoes the changes that the arrival rules made in a stored message, and applies the present
// rules in their place. m.Recipients are those of its envelope. ok is false if the changes cannot
// be undone.
func (s Set) Again(m Message) (c Correction, ok bool) {
	env := *m.Envelope
	t := trail{server: m.Server, sender: change{env.From, env.From}}
	c.traced = env.RewriteTrail != ""
	c.final = env.Resolved
	if c.traced {
		if t, ok = decodeTrail(env.RewriteTrail); !ok {
			return c, false
		}
		if m.Header, ok = t.restore(m.Header); !ok {
			return c, false
		}
	} else {
		for _, a := range m.Recipients {
			t.recipients = append(t.recipients, change{a, a})
		}
	}
	present := env.From
	env.From = t.sender.from
	m.Envelope = &env
	m.Sender = t.sender.from
	m.Server = t.server
	m.Recipients = nil
	for _, r := range t.recipients {
		m.Recipients = append(m.Recipients, r.from)
	}
	c.Result = s.Apply(Arrival, m)
	c.before = t.recipients
	c.Trail = c.Result.Trail(m)
	if c.Sender == t.sender.to {
		c.Sender = present // a milter may have changed it since
	}
	return c, true
}

// Instead returns the addresses that the rules now give in place of a recipient of the envelope.
// stays says that the recipient gets the message too.
func (c *Correction) Instead(r mail.Recipient) (others []mail.Recipient, stays bool) {
	// Arrival rules see the address that the client gave, never the members of a group.
	derived := c.final && r.Original != "" && r.Original != r.Address.Original()
	if derived && !c.traced {
		return nil, true
	}
	for i, was := range c.before {
		switch now := c.Recipients[i]; {
		case was.to != r.Address && (!derived || was.from.Original() != r.Original):
		case now == was.to:
			stays = true
		case !slices.ContainsFunc(others, func(o mail.Recipient) bool { return o.Address == now }):
			others = append(others, mail.Recipient{Address: now, Original: was.from.Original(), Notify: r.Notify, OriginalTo: was.from})
		}
	}
	return others, stays || len(others) == 0
}
