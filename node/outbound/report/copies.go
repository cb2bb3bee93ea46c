package report

import (
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/outbound/dsn"
	"github.com/postroad/postroad/store/directory"
)

// withCopies returns a report, and its copies for the addresses in reportsTo and ndrCopyTo. See isTrustedSender for trusted.
func (r *Writer) withCopies(conf *directory.Configuration, in dsn.Input, report draft, reportsTo mail.Address, trusted bool) []draft {
	env := in.Envelope
	var copies []draft
	// The limit counts by the administrator, who gets the copies of many senders.
	if in.Kind <= dsn.Delay && !reportsTo.IsZero() && !r.exceeds(bounceCopy, env.ID, copyLimits(conf), reportsTo, sourceOf(env)) {
		copies = append(copies, copyOf(in, report.envelope, reportsTo, true))
	}
	switch {
	case in.Kind == dsn.Delay && (len(copies) > 0 || !env.Ours()):
		report.text = markDelayNotice(report.text)
	case len(copies) > 0:
		report.text = markCopied(report.text)
	}
	all := append([]draft{report}, copies...)
	to, due := r.ndrCopyTo(conf, env, all)
	if in.Kind != dsn.Failure || !due {
		return all
	}
	if trusted && r.exceeds(bounceCopy, env.ID, copyLimits(conf), report.envelope.Recipients[0].Address, sourceOf(env)) {
		return all
	}
	return append(all, copyOf(in, report.envelope, to, false))
}

// ndrCopyTo returns the address that gets a copy of each bounce, and whether a copy is due besides these reports.
func (r *Writer) ndrCopyTo(conf *directory.Configuration, failed *mail.Envelope, reports []draft) (_ mail.Address, due bool) {
	to, err := mail.ParseAddress(conf.Undeliverable(r.Server, failed.VirtualServer).NDRCopyTo)
	same := func(t mail.Recipient) bool { return t.Address.Key() == to.Key() }
	wouldLoop := failed.System && slices.ContainsFunc(failed.Recipients, same) // each refused copy would cause the next
	return to, err == nil && !wouldLoop && !slices.ContainsFunc(reports, func(d draft) bool { return same(d.envelope.Recipients[0]) })
}

// copyOf writes a report again for an administrator, who sees all technical details but only the header of the message.
func copyOf(in dsn.Input, report mail.Envelope, to mail.Address, named bool) draft {
	in.Copy, in.Named, in.HeaderOnly, in.Untrusted = true, named, true, false
	text, written, _ := dsn.Report(in)
	report.ID, report.Origin = mail.ID{}, mail.ID{}
	report.Visited, report.Local = nil, true
	report.Body, report.UTF8 = written.Body, written.UTF8
	report.Recipients = []mail.Recipient{{Address: to, Notify: mail.NotifyNever}}
	return draft{report, text}
}
