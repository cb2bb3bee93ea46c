package people

import (
	"cmp"
	"slices"
	"strings"

	"github.com/postroad/postroad/internal/syntax"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// target is where the mail goes if the entry certainly has no mailbox. A routing address that is
// the entry's own, or a user of its mail host, may be how sendmail is told of one: see elsewhere.
func (r *reading) target(own []string) string {
	routed := syntax.BareAddress(r.text(routingAddress))
	_, host, _ := strings.Cut(routed, "@")
	if host == "" || strings.EqualFold(host, r.text(homeServer)) || containsFold(own, routed) {
		routed = ""
	}
	return cmp.Or(syntax.BareAddress(r.text(targetAddress)), routed)
}

// elsewhere is the contact that a mailbox becomes if its routing address or its mail host is not
// ours, which only the import can tell. A host without a dot is taken for one of ours.
func (r *reading) elsewhere() *directoryv1.Contact {
	c := &directoryv1.Contact{}
	if routed := syntax.BareAddress(r.text(routingAddress)); strings.Contains(routed, "@") {
		c.TargetAddress = routed
	}
	if from, host := r.first(homeServer); fold(from.name) == "mailhost" && strings.Contains(host, ".") {
		c.MailHost = host
	}
	if c.TargetAddress+c.MailHost == "" {
		return nil
	}
	return c
}

func (r *reading) mailbox() *directoryv1.Mailbox {
	box := &directoryv1.Mailbox{HomeServer: serverIn(r.text(homeServer))}
	from, _ := r.first(forwardTo)
	qmail := fold(from.name) == "mailforwardingaddress"
	modes := r.all(deliverAndForward)
	switch to := r.references(forwardTo); {
	case len(to) == 0:
		// A routing address without a domain is a user of the same system.
		if user := syntax.BareAddress(r.text(routingAddress)); !strings.Contains(user, "@") {
			box.ForwardTo = user
		}
	case qmail && containsFold(modes, "noforward"):
	default:
		box.ForwardTo = to[0]
		if qmail {
			// qmail-ldap keeps a copy unless deliveryMode says otherwise.
			box.DeliverAndForward = !containsFold(modes, "nolocal")
		} else {
			box.DeliverAndForward = r.flag(deliverAndForward)
		}
		if len(to) > 1 {
			r.note("forwardTo: %q is left out: a mailbox forwards to one address; forward to a group", to[1])
		}
	}
	return box
}

func containsFold(list []string, s string) bool {
	return slices.ContainsFunc(list, func(v string) bool { return strings.EqualFold(v, s) })
}
