package categorize

import (
	"cmp"

	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// leadsOut says whether an address belongs to the contact that has just led to it, so that the mail
// has to leave. In a domain that is ours alone only a relay recipient leads out: a catch-all that
// finds its own target again is a loop.
func (r *run) leadsOut(o *directoryv1.Object, a mail.Address) bool {
	if len(r.path) == 0 || o.GetRecipient().GetContact() == nil || r.path[len(r.path)-1].name != o.GetMetadata().GetName() {
		return false
	}
	ours, shared := r.conf.Domain(a.Domain)
	return !ours || shared || directory.IsRelayRecipient(o.GetRecipient())
}

// isTaggedTarget says whether an address is the target of a relay recipient with a tag. The tag
// goes on with the mail, because the system behind may file by it.
func (r *run) isTaggedTarget(o *directoryv1.Object, a mail.Address) bool {
	spec := o.GetRecipient()
	if !directory.IsRelayRecipient(spec) || directory.HasAddress(spec, a.String()) {
		return false
	}
	target := directory.AddressKey(spec.GetContact().GetTargetAddress())
	holder, _, _ := r.conf.Holder(a, func(key string) (*directoryv1.Object, bool, error) {
		if key == target {
			return o, true, nil
		}
		return nil, false, nil
	})
	return holder != nil
}

// relay sends the mail of a contact on to its own address, and makes its copies.
func (r *run) relay(o *directoryv1.Object, a mail.Address) error {
	name, c := o.GetMetadata().GetName(), o.GetRecipient().GetContact()
	if c.GetMailHost() == "" {
		r.tell("%s is the contact's own address outside: it is routed by address space", a)
	} else {
		r.tell("%s has its mailbox on %s: it is routed by the address space of that name", a, c.GetMailHost())
	}
	r.toForeign(a.Key(), mail.Target{Address: a}, onward(c, a))
	if len(c.GetCopyTo()) == 0 {
		return nil
	}
	// The node that resolved the message has made the copies. Relay recipients may copy to each other.
	copiedWhenResolved := r.env.Resolved && len(r.path) == 1
	if copiedWhenResolved || r.copied[name] {
		return nil
	}
	if r.copied == nil {
		r.copied = map[string]bool{}
	}
	r.copied[name] = true
	for _, to := range c.GetCopyTo() {
		r.tell("a copy of the mail for %s goes to %s", name, to)
		r.event(mail.EventRedirect, "contact "+name+" copies", to)
		if _, err := r.redirect(name, to, a); err != nil {
			return err
		}
	}
	return nil
}

// onward is the destination of a relay recipient's address.
func onward(c *directoryv1.Contact, a mail.Address) mail.Destination {
	return mail.Destination{Type: directory.TypeSMTP, Domain: mail.DomainKey(cmp.Or(c.GetMailHost(), a.Domain))}
}
