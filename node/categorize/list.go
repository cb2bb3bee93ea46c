package categorize

import (
	"slices"

	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// list is a group whose members get a copy of the message from its owner (RFC 5321 section
// 3.9.2). Lists are expanded last, so that who is also written to in person gets the sender's own.
type list struct {
	name  string
	group *directoryv1.DistributionGroup
	owner mail.Address
	as    mail.Target // the list as a recipient of the message
	again bool        // it was met before

	targets, failed int // where its own begin in the result
}

// postpone notes a group for later if it is a list. Mail without a sender stays without one, or a
// report could cause the next; and a copy makes no copies.
func (r *run) postpone(name string, g *directoryv1.DistributionGroup, a mail.Address) (bool, error) {
	if !g.GetReportToOwner() || r.glance {
		return false, nil
	}
	nullSender := r.env.Null() && !r.anybody
	isCopy := !r.env.Author.IsZero()
	if nullSender || isCopy {
		return false, nil
	}
	o, _, err := r.c.dir.RecipientByName(g.GetOwner())
	if err != nil {
		return false, err
	}
	owner, ok := directory.ReplyAddress(o)
	if !ok {
		r.tell("list %s has no owner with an address: reports go to the sender", name)
		return false, nil
	}
	if !r.postponed[name] {
		// One that leads to nobody is dealt with here, as any such group is.
		p := r.probe()
		if err := p.members(name, g, a); err != nil || !p.arrived() {
			return false, err
		}
	}
	l := &list{name: name, group: g, owner: owner, again: r.postponed[name]}
	l.as = mail.Target{Address: a, Original: r.original(a), Recipient: r.index, Notify: r.env.Recipients[r.index].Notify}
	if r.postponed == nil {
		r.postponed = map[string]bool{}
	}
	r.postponed[name] = true
	r.results++
	r.lists = append(r.lists, l)
	return true, nil
}

// probe begins a glance at where the same message would go, apart from all that r has met.
func (r *run) probe() *run {
	who := *r.author
	who.limits = nil
	return &run{c: r.c, env: r.env, conf: r.conf, author: &who, index: r.index, glance: true}
}

// arrived says whether any way has ended otherwise than in a loop.
func (r *run) arrived() bool {
	return len(r.Targets) > 0 || slices.ContainsFunc(r.Failed, func(f Failure) bool { return f.Outcome.Status != mail.StatusForwardingLoop })
}

// expandLists adds the members of all lists to the result, and of the lists among those.
func (r *run) expandLists() error {
	addressed := len(r.lists)
	for i := 0; i < len(r.lists); i++ {
		l := r.lists[i]
		l.targets, l.failed = len(r.Targets), len(r.Failed)
		if !l.again {
			r.index = l.as.Recipient
			r.path = r.path[:0]
			r.tell("%s is a list: its members get the message from its owner %s, who gets the reports", l.name, l.owner)
			if err := r.members(l.name, l.group, l.as.Address); err != nil {
				return err
			}
		}
		// The sender hears nothing of what is behind a list.
		if i < addressed && l.as.Notify.WantsSuccess() {
			r.Listed = append(r.Listed, l.as)
		}
	}
	return nil
}

// copyLists moves the members of each list out of the result into a copy. Those who have failed
// go with it and fail again there, which tells the owner.
func (r *run) copyLists() error {
	for _, l := range slices.Backward(r.lists) {
		var to []mail.Recipient
		for _, t := range r.Targets[l.targets:] {
			to = append(to, r.env.RecipientFor(t))
		}
		for _, f := range r.Failed[l.failed:] {
			if f.Outcome.Status == mail.StatusForwardingLoop && !f.tooDeep {
				p := r.probe()
				if _, err := p.address(f.Address); err != nil {
					return err
				} else if p.arrived() {
					continue // the loop has a way out, and those behind it have the message
				}
			}
			to = append(to, r.env.RecipientFor(f.Target()))
		}
		r.Targets, r.Failed = r.Targets[:l.targets], r.Failed[:l.failed]
		if len(to) > 0 {
			r.Copies = append(r.Copies, copyOf(r.env, l.owner, to))
		}
	}
	slices.Reverse(r.Copies)
	return nil
}

// copyOf is the envelope of a list's copy. To reach the list was final delivery, so nothing that
// the sender asked to hear goes on (RFC 3461 section 5.2.7.1).
func copyOf(env *mail.Envelope, owner mail.Address, to []mail.Recipient) *mail.Envelope {
	e := *env
	e.From = owner
	e.Author = env.From
	e.Recipients = to
	e.Resolved = true
	e.Return = ""
	e.EnvelopeID = ""
	e.DeliverBy = mail.DeliverBy{}
	e.Notified = false
	e.Entry = env.Source()
	e.FromNode = mail.GUID{}
	e.ClientHost = ""
	e.ClientName = ""
	return &e
}
