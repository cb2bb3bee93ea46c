package report

import (
	"cmp"
	"slices"
	"strings"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/header"
	"github.com/postroad/postroad/node/mail/rewrite"
	"github.com/postroad/postroad/node/outbound/dsn"
	"github.com/postroad/postroad/store/directory"
)

// copiedField marks a bounce of which the administrator in reportsTo has a copy. Its recipient may be a device without a
// mailbox, so nobody is told if it fails. Like originalField, it counts only with Envelope.System.
const copiedField = "X-Postroad-Copied-To"

func markCopied(text []byte) []byte {
	return append([]byte(copiedField+": administrator\r\n"), text...)
}

// hasMark reports whether a message is a report of our own with this header field.
func hasMark(env *mail.Envelope, content mail.Content, field string) bool {
	if !env.System || !env.From.IsZero() {
		return false
	}
	fields, err := header.Of(content)
	return err == nil && len(fields.Values(field)) > 0
}

// originalSender returns the envelope sender that the client gave. It is zero if a rule has replaced it without a trail.
func originalSender(env *mail.Envelope) mail.Address {
	if env.RewriteTrail == "" && env.ReportsTo.IsZero() {
		return env.From
	}
	sender, _ := rewrite.OriginalSender(env)
	return sender
}

// preferAuthor gives the reports for reportsTo to the original sender, if that is in our domains and may have a mailbox of
// its own. The address in reportsTo then gets a copy.
func (r *Writer) preferAuthor(env *mail.Envelope, a addressee, content mail.Content) addressee {
	if !a.named {
		return a
	}
	conf, sender := r.Directory(), originalSender(env)
	if ours, _ := conf.Domain(sender.Domain); !ours || !env.Ours() || r.lacksMailbox(conf, sender) {
		return a
	}
	if env.Account == "" && cameFromOutside(conf, env, content) { // The sender may be forged.
		return a
	}
	own, _ := r.mailboxes(sender)
	named, _ := r.mailboxes(a.to)
	for key := range named {
		if own[key] {
			return a
		}
	}
	return addressee{to: sender, copyTo: a.to}
}

// lacksMailbox reports whether mail to an address is known to fail, or to end in a catch-all mailbox.
func (r *Writer) lacksMailbox(conf *directory.Configuration, a mail.Address) bool {
	if r.Routes == nil || r.Lookup == nil {
		return false
	}
	if holder, _, err := conf.Holder(a, r.Lookup); holder != nil || err != nil {
		return false
	}
	targets, known := r.Routes.Targets(a)
	return known && !slices.ContainsFunc(targets, func(t mail.Target) bool { return t.Address.Key() == a.Key() })
}

// limitReturn decides how much of the message a bounce returns. The postmaster reads in an undeliverable bounce why its message
// has failed, so that one keeps its reasons.
func (r *Writer) limitReturn(conf *directory.Configuration, in *dsn.Input, env *mail.Envelope, a addressee) {
	allowed := r.maySeeText(conf, env, a)
	if env.System && a.to.IsZero() {
		if reasons, ok := dsn.WithoutText(in.Original); ok {
			in.Original, in.Complete, allowed = reasons, true, true
		}
	}
	in.HeaderOnly = !allowed || conf.Organization().Spec.GetReturnHeadersOnly() ||
		r.mayLeaveTenant(conf, env, in.Recipients, cmp.Or(a.to, in.Postmaster))
}

// maySeeText reports whether the addressee of a bounce gets the text of the message. Whoever gets it in the sender's place
// sees only the header.
func (r *Writer) maySeeText(conf *directory.Configuration, env *mail.Envelope, a addressee) bool {
	sender := originalSender(env)
	switch {
	case a.to.IsZero(): // the postmaster
		return false
	case !env.Author.IsZero(): // The owner of a list is the sender of its copies.
		return true
	case a.named:
		return a.to.Key() == sender.Key()
	case !a.copyTo.IsZero():
		return !r.isAliasOfAdministrator(conf, env, a.to)
	}
	// A rule that changes only the domain leaves the mail with the same person.
	return sender.IsZero() || strings.EqualFold(a.to.Local, sender.Local)
}

// isAliasOfAdministrator reports whether an address leads to an administrator, and is not that person's own. Many people may
// use a device that has such a sender.
func (r *Writer) isAliasOfAdministrator(conf *directory.Configuration, env *mail.Envelope, a mail.Address) bool {
	reached, known := r.mailboxes(a)
	return (len(reached) > 1 || !known) && r.reachesAdministrator(conf, env, a)
}
