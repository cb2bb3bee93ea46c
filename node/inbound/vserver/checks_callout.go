package vserver

import (
	"cmp"
	"errors"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/access"
	"github.com/postroad/postroad/node/mail/rewrite"
)

// This file verifies addresses by a callout, which asks the next mail server whether it would take mail for them, like
// Postfix's reject_unverified_recipient. A check is an entry of a virtual server's setting checks, a checkRun is one
// transaction on its way through them, and a finding is a check's result.

// testByCallout verifies an address in the form that rewrite rules will give it. It returns the zero finding if the
// next server accepts the address, and a rejection if that server refuses it. Without a clear answer, the mail is
// deferred unless a later check refuses it. p is the part of the dialogue that the reply blames, and code is its
// enhanced status.
func (run *checkRun) testByCallout(chk *check, p dialoguePart, a mail.Address, code mail.Status) finding {
	s := run.s
	if s.v.deps.Callout == nil || a.IsZero() {
		return finding{}
	}
	conf := s.v.deps.Directory.Config()
	given := a
	if set := s.arrivalRules(conf); set != nil {
		a = set.Apply(rewrite.Arrival, s.beforeContent(conf, s.env, a)).Recipients[0]
	}
	o := s.v.deps.Callout(s.conn.Context(), a)
	switch o.Result {
	case mail.Delivered:
		return finding{}
	case mail.Failed:
		if a != given { // The reply may name the new address, which may be private.
			o.Text = "the next server has refused it"
		}
		return p.refusal(450, code, "undeliverable address: "+cmp.Or(chk.reply, o.Text))
	}
	// Only the log gets the cause, which would tell a stranger about the hosts inside.
	f := p.refusal(450, code, "unverified address: "+cmp.Or(chk.reply, "Address verification in progress"))
	f.Verb = access.DeferIfPermit
	f.cause = errors.New(o.Text)
	return f
}
