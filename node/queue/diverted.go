package queue

import (
	"slices"
	"time"

	"github.com/postroad/postroad/node/border/mailrule"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/spool"
)

// A rule may remove recipients from a message without a bounce. It either discards their mail or sends it to another
// address. The redirected mail is a new message with the same origin, and is written in the same transaction that removes
// the old recipients.

// diversion is the recipients of one message that one rule has discarded or redirected.
type diversion struct {
	action  *Action
	targets []mail.Target
	copy    mail.ID // the ID of the redirected message, or zero
}

// divert adds a target to the diversion of its rule.
func (p *Plan) divert(o *Action, t mail.Target) {
	i := slices.IndexFunc(p.diverted, func(d diversion) bool { return d.action == o })
	if i < 0 {
		i = len(p.diverted)
		p.diverted = append(p.diverted, diversion{action: o})
	}
	p.diverted[i].targets = append(p.diverted[i].targets, t)
}

// line returns the ledger line for the diverted recipients.
func (d *diversion) line() spool.Line {
	if d.action.Address.IsZero() {
		return spool.Deleted
	}
	return spool.Redirected
}

// postings returns the ledger postings for a plan. queued is the number of targets that enter a queue.
func (p *Plan) postings(env *mail.Envelope, queued int) []spool.Posting {
	for _, d := range p.diverted {
		queued += len(d.targets)
	}
	list := planned(env, queued, p.Failed)
	for _, d := range p.diverted {
		list = post(list, d.line(), len(d.targets))
	}
	return list
}

// redirections builds the redirected messages. An address gets at most one, and none if it remains a target of the original message.
func (c *Config) redirections(env *mail.Envelope, list []diversion, stay []mail.Target) (copies []spool.Incoming, err error) {
	for i := range list {
		d := &list[i]
		to := d.action.Address
		if to.IsZero() || slices.ContainsFunc(stay, func(t mail.Target) bool { return t.Address.Key() == to.Key() }) {
			continue
		}
		if k := slices.IndexFunc(list, func(o diversion) bool { return o.action.Address.Key() == to.Key() }); k < i {
			d.copy = list[k].copy
			continue
		}
		var in spool.Incoming
		protected, err := c.forRedirect(env, list, to)
		if err == nil {
			in, err = c.Copy(mailrule.Redirection(protected, d.targets[0], to), &content{store: c.Store, id: spool.ID(env.ID), size: env.Size})
		}
		if err != nil {
			discard(copies)
			return nil, err
		}
		d.copy = mail.ID(in.ID)
		copies = append(copies, in)
	}
	return copies, nil
}

// event returns the tracking event for the diversion.
func (d *diversion) event(env *mail.Envelope, now time.Time) mail.Event {
	e := eventOf(env, mail.EventFail, mail.SourceRule, now)
	for _, t := range d.targets {
		e.Recipients = append(e.Recipients, addressOf(t))
	}
	if to := d.action.Address; to.IsZero() {
		e.Status = mail.StatusNoPermission.String()
		e.Detail = d.action.words("discarded")
	} else {
		e.Kind = mail.EventRedirect
		e.Linked = d.copy
		e.Detail = d.action.words("to " + to.String())
	}
	return e
}

// diverted completes s for queued recipients that a rule discards or redirects.
func (se *settler) diverted(s *settled, w *opened, o *Action) (_ *settled, err error) {
	list := []diversion{{action: o, targets: w.targets}}
	env := w.msg.env
	if w.tag.Exempt {
		env = se.c.thawed(env)
	}
	if s.commit.Reports, err = se.c.redirections(env, list, nil); err != nil {
		return nil, err
	}
	s.commit.Ends = post(nil, list[0].line(), len(w.mine))
	s.events = []mail.Event{list[0].event(w.msg.env, se.c.Now())}
	return s, nil
}
