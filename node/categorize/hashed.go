package categorize

import (
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/directory"
)

// hashed resolves a recipient of whom this server has only the hash. All such recipients of a
// message go inside together, for only who sees them all can give a member of two groups one copy.
// What a server inside has resolved goes on its way, or it would go back there.
func (r *run) hashed(o *directory.Object, a mail.Address) error {
	switch spec := o.GetRecipient(); {
	case r.fromInside() && spec.GetMailbox() != nil:
		home, ok := r.conf.Server(spec.GetMailbox().GetHomeServer())
		if !ok || home.Spec.GetHashedRecipients() {
			return incomplete(mail.StatusMoved, "%s: its home server %q is not in the directory or has hashedRecipients", a, spec.GetMailbox().GetHomeServer())
		}
		r.add(mail.Target{Address: a}, mail.Destination{Place: mail.PlaceServer, Server: home.GUID})
	case r.fromInside() && spec.GetContact() != nil:
		r.toForeign(a.Key(), mail.Target{Address: a}, onward(spec.GetContact(), a))
	default:
		r.tell("%s is known here by its hash alone: the nearest server inside resolves it", a)
		// A server of 0.8.0 would send mail for the postmaster of a virtual server outside.
		if written := r.env.Recipients[r.index].Address; written.Domain != "" && !r.conf.IsListenerPostmaster(written) {
			a = written // postmaster is exempt from the restrictions of whoever that is
		}
		r.add(mail.Target{Address: a}, mail.Destination{Place: mail.PlaceServer})
	}
	return nil
}

// fromInside says whether a server with the details has resolved the message. Earlier versions do
// that without saying so.
func (r *run) fromInside() bool {
	from, ok := r.conf.ServerByGUID(r.env.FromNode)
	return r.env.Resolved || ok && !from.Spec.GetHashedRecipients()
}

// withoutDetails amends the result on a server with hashedRecipients. Recipients outside go inside
// as well if a group of the message may have them, or a connector asks which groups the sender is in.
func (r *run) withoutDetails() error {
	if self, _ := r.conf.ServerByGUID(r.c.self); !self.Spec.GetHashedRecipients() {
		return nil
	}
	unsure := false
	if lists, from := r.conf.SenderLists(), r.env.SentBy(); lists.Recipients() && !from.IsZero() {
		o, _, err := r.conf.Holder(from, r.c.dir.Lookup)
		if err != nil {
			return err
		}
		if unsure = directory.IsHashed(o); unsure {
			ids := append(r.Result.Sender.IDs(), r.conf.PresumedSender(r.env.Connector)...)
			r.Result.Sender = mail.NewSender(needed(lists.Lists, ids))
		}
	}
	if r.fromInside() || !unsure && !slices.ContainsFunc(r.Targets, func(t mail.Target) bool { return t.Destination.Inside() }) {
		return nil
	}
	for i := range r.Targets {
		if t := &r.Targets[i]; t.Destination.Type == directory.TypeSMTP {
			r.tell("connectors ask which groups the sender is in: the nearest server inside chooses the route to %s", t.Address)
			t.Destination = mail.Destination{Place: mail.PlaceServer}
		}
	}
	return nil
}
