package categorize

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// refuses judges the message by the restrictions of a recipient, and fails it there if it may
// not pass.
func (r *run) refuses(o *directory.Object, a mail.Address) (bool, error) {
	rules, name := o.GetRecipient().GetRestrictions(), o.GetMetadata().GetName()
	if rules == nil {
		return false, nil
	}
	r.describe(name, rules)
	status, why, err := r.objection(rules, o.GetRecipient().GetGroup() != nil)
	if why == "" {
		return false, err
	}
	if r.glance && !r.inGroup() {
		a = r.env.Recipients[r.index].Address // where it forwards to is not the client's business
	}
	if r.refused[name] && r.inGroup() {
		r.results++ // one report, however many groups have it
		return true, nil
	}
	if r.refused == nil {
		r.refused = map[string]bool{}
	}
	r.refused[name] = true
	r.fail(r.index, a, mail.Fail(status, fmt.Sprintf("%s %s.", a, why)))
	return true, nil
}

// objection is why a recipient does not take the message; "" if it does.
func (r *run) objection(rules *directoryv1.RecipientRestrictions, group bool) (_ mail.Status, why string, _ error) {
	env := r.env
	addressed := !group && len(r.path) == 0
	handedOn := !env.FromNode.IsZero() || env.Scanned
	switch most := rules.GetMaxReceiveSize(); {
	case addressed && env.Resolved && handedOn:
		return mail.Status{}, "", nil // the node before has judged
	case env.System && env.Local, env.System && !group && !r.inGroup():
		// A report reaches a person always. To a group it is no more than the mail that it is
		// about: anybody can write under the address of a closed one.
		return mail.Status{}, "", nil
	case most > 0 && env.SentSize > most && !env.System:
		return mail.StatusTooLarge, fmt.Sprintf("takes messages of up to %d bytes, and this one has %d", most, env.SentSize), nil
	case r.anybody, addressed && r.isPostmaster(env.Recipients[r.index].Address): // RFC 5321 section 4.5.1
		return mail.Status{}, "", nil
	case rules.GetAuthenticatedSendersOnly() && !env.Authenticated():
		return mail.StatusNoPermission, "takes mail only from senders who have signed in", nil
	}
	if ok, err := r.admitted(rules); ok || err != nil {
		return mail.Status{}, "", err
	}
	return mail.StatusNoPermission, "takes no mail from this sender", nil
}

func (r *run) admitted(rules *directoryv1.RecipientRestrictions) (bool, error) {
	if rejected, err := r.listed(rules.GetRejectFrom()); rejected || err != nil {
		return false, err
	}
	if len(rules.GetAcceptFrom()) == 0 {
		return true, nil
	}
	return r.listed(rules.GetAcceptFrom())
}

// listed says whether a sender list names the author. An entry that cannot be read names nobody.
func (r *run) listed(list []string) (bool, error) {
	for _, text := range list {
		e, err := directory.ParseSender(text)
		if err != nil {
			continue
		}
		found := covers(e, r.author.key) || r.author.untagged != "" && covers(e, r.author.untagged)
		if e.Kind == directory.SenderRecipient && r.author.recipient != "" {
			names, err := r.c.above(r.author.recipient)
			if err != nil {
				return false, err
			}
			found = names[e.Value]
		}
		if found {
			r.tell("the entry %s names the sender", text)
			return true, nil
		}
	}
	return false, nil
}

func (r *run) describe(name string, rules *directoryv1.RecipientRestrictions) {
	if r.say == nil {
		return
	}
	before := r.restricted
	tell := func(holds bool, rule string) {
		if holds {
			r.restricted = true
			r.tell("%s takes %s", name, rule)
		}
	}
	tell(rules.GetAuthenticatedSendersOnly(), "mail only from authenticated senders")
	tell(len(rules.GetAcceptFrom()) > 0, "mail only from "+strings.Join(rules.GetAcceptFrom(), ", "))
	tell(len(rules.GetRejectFrom()) > 0, "no mail from "+strings.Join(rules.GetRejectFrom(), ", "))
	if r.anybody && r.restricted && !before {
		r.tell("without --sender, an allowed sender is assumed")
	}
	if most := rules.GetMaxReceiveSize(); most > 0 {
		r.tell("%s takes messages of up to %d bytes", name, most)
	}
}

// limit refuses a message as a whole that is more than its sender may send. That is the business
// of the node that resolves it: later ones see a part of the recipients only, and reports have
// to arrive.
func (r *run) limit() {
	if r.env.System || r.env.Resolved {
		return
	}
	if most := r.author.limits.GetMaxSendSize(); most > 0 && r.env.SentSize > most {
		r.failAll(mail.StatusTooLarge, fmt.Sprintf("The sender may send messages of up to %d bytes, and this one has %d.", most, r.env.SentSize))
		return
	}
	own := r.author.maxRecipients(r.conf)
	most := cmp.Or(own, directory.MaxRecipients(r.conf.Organization().Spec))
	n := len(r.Targets) + len(r.refused)
	switch {
	case n <= most, r.glance:
	case own > 0:
		r.failAll(mail.StatusTooMany,
			fmt.Sprintf("The message has %d recipients when its distribution groups are expanded; its sender is allowed %d.", n, most))
	case r.env.FromNode.IsZero() || len(r.groups) > 0: // any node has counted what it hands over
		r.failAll(mail.StatusTooMany,
			fmt.Sprintf("The message has %d recipients when its distribution groups are expanded; the organisation allows %d.", n, most))
	}
}

func (r *run) failAll(s mail.Status, why string) {
	r.Targets = nil
	r.Failed = nil
	r.Expanded = nil
	r.Listed = nil
	r.lists = nil
	for i := range r.env.Recipients {
		r.fail(i, r.env.Recipients[i].Address, mail.Fail(s, why))
	}
}
